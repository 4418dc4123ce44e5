import type { IncomingMessage } from "node:http";
import { type Agent, request } from "node:https";
import { createSecureContext } from "node:tls";
import { CONTROL_PLANE_DNS_NAME } from "#model/contract/access/enrolment.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { hostNames } from "../../platform/host-names.ts";
import { routeText } from "./proxy-agent.ts";
import { VerifyingAgent } from "./verifying-agent.ts";

/** Connections kept: two long polls, a report, and votes of several modules at once. */
const SOCKETS_MAX = 8;
/** An idle connection is kept for this long; the next vote then needs no handshake. */
const KEEP_ALIVE_MS = 30_000;

/** `path` includes the query string, exactly as on the request line. */
export type Call = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** Covers the whole request, up to the last byte of the response. */
  readonly timeoutMs: number;
  readonly responseBytesMax: number;
  readonly signal?: AbortSignal | undefined;
};

/** A complete response, with any status. */
export type HttpResponse = {
  readonly status: number;
  readonly contentType: string;
  readonly body: Buffer;
};

/** No complete response arrived, so the request may or may not have had an effect. */
export type TransportFailure = {
  readonly kind: "unreachable" | "timeout" | "aborted" | "answerTooLong" | "brokenAnswer";
  readonly detail: string;
  /** The server had closed the keep-alive connection, so an immediate retry is likely to work. */
  readonly wasStaleConnection: boolean;
};

/**
 * HTTPS to the control plane, with a pinned CA and name, keep-alive and no redirects. Without
 * `caPem` the public CAs verify the URL's host. Use that only for a URL that the cluster's CA has
 * signed (enrolment/public-endpoint.ts).
 */
export class HttpsCaller {
  #base: URL;
  #agent: Agent;

  constructor(baseUrl: string, caPem: string | null) {
    this.#base = new URL(baseUrl);
    this.#agent = createAgent(caPem);
  }

  /** Trusts these CAs from the next connection on. */
  setCa(caPem: string): void {
    const old = this.#agent;
    this.#agent = createAgent(caPem);
    // Only idle connections are closed, so that requests in flight can finish.
    for (const sockets of Object.values(old.freeSockets)) {
      for (const socket of sockets ?? []) socket.destroy();
    }
  }

  /** Later calls go to another control plane. Calls under way fail. */
  moveTo(baseUrl: string, caPem: string | null): void {
    this.#agent.destroy();
    this.#base = new URL(baseUrl);
    this.#agent = createAgent(caPem);
  }

  get agent(): Agent {
    return this.#agent;
  }

  close(): void {
    this.#agent.destroy();
  }

  call(call: Call): Promise<Result<HttpResponse, TransportFailure>> {
    const { promise, resolve } = Promise.withResolvers<Result<HttpResponse, TransportFailure>>();
    const deadline = AbortSignal.timeout(call.timeoutMs);
    const signal = call.signal === undefined ? deadline : AbortSignal.any([deadline, call.signal]);
    const outgoing = request(
      new URL(call.path, this.#base),
      { method: call.method, headers: call.headers, agent: this.#agent, signal },
      (incoming) => {
        readResponse(incoming, call.responseBytesMax).then(
          (response) => resolve(response),
          (cause: unknown) => fail(cause),
        );
      },
    );
    const fail = (cause: unknown): void => {
      const message = cause instanceof Error ? cause.message : String(cause);
      const detail = deadline.aborted ? `no response from ${routeText(this.#base)}` : message;
      const isReset = cause instanceof Error && "code" in cause && cause.code === "ECONNRESET";
      const wasStaleConnection = isReset && outgoing.reusedSocket;
      const kind = deadline.aborted ? "timeout" : signal.aborted ? "aborted" : "unreachable";
      resolve(err({ kind, detail, wasStaleConnection }));
    };
    outgoing.on("error", fail);
    outgoing.end(call.body ?? undefined);
    return promise;
  }
}

async function readResponse(
  incoming: IncomingMessage,
  bytesMax: number,
): Promise<Result<HttpResponse, TransportFailure>> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  const failWith = (
    kind: TransportFailure["kind"],
    detail: string,
  ): Result<never, TransportFailure> => {
    incoming.destroy();
    return err({ kind, detail, wasStaleConnection: false });
  };
  for await (const chunk of incoming) {
    if (!(chunk instanceof Buffer)) return failWith("brokenAnswer", "unexpected response data");
    bytes += chunk.length;
    if (bytes > bytesMax)
      return failWith("answerTooLong", `the response exceeds ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  if (!incoming.complete)
    return failWith("brokenAnswer", "the connection closed during the response");
  const body = Buffer.concat(chunks);
  const contentType = incoming.headers["content-type"] ?? "";
  return ok({ status: incoming.statusCode ?? 0, contentType, body });
}

/** The certificate is checked against a fixed name, because the address can change. */
export const pinnedTlsOptions = (caPem: string) => ({
  ca: caPem,
  servername: CONTROL_PLANE_DNS_NAME,
});

function createAgent(caPem: string | null): Agent {
  const minVersion = "TLSv1.2";
  return new VerifyingAgent(caPem, {
    ...(caPem === null ? {} : pinnedTlsOptions(caPem)),
    // Without it, every connection would parse the CA again.
    ...(caPem === null ? {} : { secureContext: createSecureContext({ ca: caPem, minVersion }) }),
    keepAlive: true,
    keepAliveMsecs: KEEP_ALIVE_MS,
    maxSockets: SOCKETS_MAX,
    minVersion,
    lookup: hostNames.lookup,
  });
}
