/**
 * The loopback HTTP server of an emulated cloud. It decodes each request, injects any planned
 * fault, applies rate limits and runs the call. A {@link CloudApi} supplies the protocol and state.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type Fault, Faults } from "./faults.ts";
import type { CloudTime } from "./time.ts";
import { type Rate, TokenBuckets } from "./token-bucket.ts";

const BODY_BYTES_MAX = 1024 * 1024;

export interface RawRequest {
  readonly method: string;
  /** Path with query. */
  readonly url: string;
  readonly headers: IncomingMessage["headers"];
  readonly body: string;
}
export interface RawResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface DecodedCall {
  /** The name in the API description. */
  readonly operation: string;
  readonly input: unknown;
  /** Null: not throttled. */
  readonly rate: Rate | null;
  /** The token bucket to use. Defaults to one per operation. */
  readonly bucket?: string;
}

/** Why a call is refused before it is run. */
export type Refusal = "throttled" | "serverError" | "forbidden" | "expired";

export interface CloudApi {
  /** Throws {@link Violation} if the request does not match the API description. */
  decode(request: RawRequest): DecodedCall;
  /** Returns null if the call is authorized. */
  refusalOf(call: DecodedCall): Refusal | null;
  refuse(call: DecodedCall, reason: Refusal): RawResponse;
  /**
   * A read returns the state from `lagMs` ago. With `willFail`, the long-running operation that the
   * call starts fails. A long poll returns a promise.
   */
  run(call: DecodedCall, lagMs: number, willFail: boolean): RawResponse | Promise<RawResponse>;
}

/** A request or response that contradicts the official API description. */
export class Violation extends Error {
  override readonly name = "Violation";
}

export interface RecordedCall {
  readonly operation: string;
  readonly input: unknown;
  readonly fault: Fault["kind"] | null;
}

export class CloudServer {
  readonly faults = new Faults();
  /** Every call that arrived, in order. */
  readonly calls: RecordedCall[] = [];
  /** Invalid requests and responses. Tests assert that there are none. */
  readonly violations: string[] = [];
  readonly #api: CloudApi;
  readonly #time: CloudTime;
  readonly #buckets: TokenBuckets;
  readonly #server: Server;
  readonly #delayed = new Set<() => void>();
  /** `http://127.0.0.1:PORT`. */
  endpoint = "";

  private constructor(api: CloudApi, time: CloudTime) {
    this.#api = api;
    this.#time = time;
    this.#buckets = new TokenBuckets(time);
    this.#server = createServer((request, response) => {
      this.#handle(request, response).catch((thrown) => {
        // The client aborted the upload.
        if (request.readableAborted) return;
        this.violations.push(String(thrown));
        response.writeHead(400, { "content-type": "text/plain" }).end(String(thrown));
      });
    });
  }

  static async start(api: CloudApi, time: CloudTime): Promise<CloudServer> {
    const cloud = new CloudServer(api, time);
    await new Promise<void>((resolve) => cloud.#server.listen(0, "127.0.0.1", resolve));
    const bound = cloud.#server.address();
    const port = typeof bound === "object" && bound !== null ? bound.port : 0;
    cloud.endpoint = `http://127.0.0.1:${port}`;
    return cloud;
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  /** Runs all calls that a `landLate` fault has delayed. Returns false if there were none. */
  landNow(): boolean {
    const delayed = [...this.#delayed];
    for (const runDelayed of delayed) runDelayed();
    return delayed.length > 0;
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url = "", headers } = request;
    const call = this.#api.decode({ method, url, headers, body: await bodyOf(request) });
    const fault = this.faults.consume(call.operation, call.input);
    const { operation, input } = call;
    this.calls.push({ operation, input, fault: fault?.kind ?? null });
    const { kind, delayMs = 0 } = fault ?? { kind: null };
    if (kind === "hang") return;
    if (kind === "reset") return void response.destroy();
    if (kind === "landLate") {
      const runDelayed = () => {
        if (this.#delayed.delete(runDelayed)) void this.#executeDelayed(call);
      };
      this.#delayed.add(runDelayed);
      this.#time.after(delayMs, runDelayed);
      return;
    }
    const result =
      kind === "throttled" || kind === "serverError" || kind === "forbidden" || kind === "expired"
        ? this.#api.refuse(call, kind)
        : await this.#execute(call, kind === "stale" ? delayMs : 0, kind === "failLater");
    if (kind === "loseReply") return void response.destroy();
    response.writeHead(result.status, result.headers).end(result.body);
  }

  async #executeDelayed(call: DecodedCall): Promise<void> {
    try {
      await this.#execute(call, 0, false);
    } catch (thrown) {
      this.violations.push(String(thrown));
    }
  }

  async #execute(call: DecodedCall, lagMs: number, willFail: boolean): Promise<RawResponse> {
    const { operation, rate, bucket } = call;
    const isThrottled = rate !== null && !this.#buckets.take(bucket ?? operation, rate);
    const refusal = isThrottled ? "throttled" : this.#api.refusalOf(call);
    if (refusal !== null) return this.#api.refuse(call, refusal);
    return await this.#api.run(call, lagMs, willFail);
  }
}

export async function bodyOf(request: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of request.setEncoding("utf8")) {
    text += String(chunk);
    if (text.length > BODY_BYTES_MAX) throw new Violation("the body is too large");
  }
  return text;
}
