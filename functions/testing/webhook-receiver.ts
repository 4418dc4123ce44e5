import { createServer, type IncomingHttpHeaders } from "node:http";
import { text } from "node:stream/consumers";
import { type Alert, AlertMessage } from "#model/contract/status/alerts.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";

/** The example secret of the Standard Webhooks libraries. */
export const WEBHOOK_SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
export const LOOPBACK: readonly string[] = ["127.0.0.1"];

interface Received {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly status: number | null;
}

export class WebhookReceiver {
  readonly requests: Received[] = [];
  /** Null: never responds. */
  status: number | null = 204;
  headers: Record<string, string> = {};
  port = 0;
  readonly #server = createServer((request, response) => {
    void text(request).then((body) => {
      const { status } = this;
      this.requests.push({ path: request.url ?? "", headers: request.headers, body, status });
      if (status !== null)
        response.writeHead(status, { ...this.headers, location: `${this.url}/moved` }).end();
    });
  });

  static async start(): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    receiver.port = await listenOnLoopback(receiver.#server);
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** The bodies of the accepted requests. */
  get messages(): readonly AlertMessage[] {
    return this.requests
      .filter(({ status }) => status === 204)
      .map(({ body }) => AlertMessage.parse(JSON.parse(body)));
  }

  get alerts(): readonly Alert[] {
    return this.messages.flatMap(({ alerts }) => alerts);
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
