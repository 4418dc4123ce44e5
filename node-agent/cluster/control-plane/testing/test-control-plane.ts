import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import { CONTROL_PLANE_DNS_NAME } from "#model/contract/access/enrolment.ts";
import { closeServer, listenOnLoopback } from "#model/testing/loopback.ts";
import type { TestAuthority } from "../../identity/testing/test-authority.ts";

export type Received = {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
};

/** Tests replace the server's handler as they go. */
export type Handler = (received: Received, response: ServerResponse) => void;

/** An HTTPS server with a certificate of the test's CA. It records every request. */
export async function startTestControlPlane(
  authority: TestAuthority,
  handler: Handler,
  options: { readonly name?: string; readonly showsCa?: boolean } = {},
) {
  const { name = CONTROL_PLANE_DNS_NAME, showsCa = true } = options;
  const { keyPem, certificatePem, caPem } = await authority.issue({
    names: [{ type: "dns", value: name }],
  });
  const cert = showsCa ? `${certificatePem}\n${caPem}` : certificatePem;
  const received: Received[] = [];
  const control = { handler, received, connections: 0 };
  const server = createServer({ key: keyPem, cert }, (incoming, response) => {
    const chunks: Buffer[] = [];
    incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
    incoming.on("end", () => {
      const { method = "", url: path = "", headers } = incoming;
      const request = { method, path, headers, body: Buffer.concat(chunks).toString("utf8") };
      control.received.push(request);
      control.handler(request, response);
    });
  });
  server.on("secureConnection", () => {
    control.connections += 1;
  });
  const port = await listenOnLoopback(server);
  return Object.assign(control, {
    https: server,
    url: `https://127.0.0.1:${port}`,
    close: () => closeServer(server),
  });
}

export function respondWithJson(response: ServerResponse, status: number, value: unknown): void {
  response.writeHead(status, { "content-type": "application/json" });
  response.end(JSON.stringify(value));
}
