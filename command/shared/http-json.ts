import {
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestOptions,
} from "node:http";
import { request as httpsRequest } from "node:https";
import type * as z from "zod/mini";
import { ApiError } from "#model/contract/errors.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { CliError, EXIT, fromApiError, GatewayError } from "./exit.ts";
import { pause } from "./pause.ts";
import { retryDelayMs } from "./retry.ts";
import { connectionTo, offerConnection } from "./tls-connection.ts";

const RESPONSE_BYTES_MAX = 64 * 1_048_576;
const SELF_SIGNED = ["DEPTH_ZERO_SELF_SIGNED_CERT", "SELF_SIGNED_CERT_IN_CHAIN"];

/** Where requests go: a control plane, or an agent's unix socket. */
export type Endpoint =
  | {
      readonly kind: "http";
      readonly url: string;
      readonly secret: string;
      readonly ca?: string | undefined;
    }
  | { readonly kind: "socket"; readonly path: string };

export type HttpRequest = {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  /** Gets the server's own response, but not a gateway's error, before its status is evaluated. */
  readonly onAnswer?: (response: HttpResponse) => Promise<void>;
};

/** Validates the response against `schema`. Throws on any failure. */
export async function callJson<T>(
  endpoint: Endpoint,
  request: HttpRequest,
  schema: z.ZodMiniType<T>,
): Promise<T> {
  return parseResponse(endpoint, (await callHttp(endpoint, request)).body, schema);
}

export function parseResponse<T>(endpoint: Endpoint, body: Buffer, schema: z.ZodMiniType<T>): T {
  const parsed = schema.safeParse(parseJson(String(body)));
  if (parsed.success) return parsed.data;
  throw new CliError(
    EXIT.failed,
    `unexpected response format from ${nameOf(endpoint)}: check the address and that its version matches this CLI`,
  );
}

export type HttpResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
};

/** Retries transient errors, and throws unless the final status is 2xx. */
export async function callHttp(
  endpoint: Endpoint,
  request: HttpRequest,
  retries = 0,
): Promise<HttpResponse> {
  const response = await exchange(endpoint, request);
  const { status, body } = response;
  if (status >= 200 && status < 300) {
    await request.onAnswer?.(response);
    return response;
  }
  const error = ApiError.safeParse(parseJson(String(body)));
  if (error.success) await request.onAnswer?.(response);
  const delayMs = retryDelayMs({
    method: request.method,
    path: request.path,
    status,
    isApiError: error.success,
    retryAfter: response.headers["retry-after"],
    retries,
  });
  if (delayMs !== null && endpoint.kind === "http") {
    await pause(delayMs, request.signal ?? new AbortController().signal);
    return callHttp(endpoint, request, retries + 1);
  }
  if (error.success) throw fromApiError(error.data);
  if (status === 408 || status === 504) {
    const message = `${nameOf(endpoint)} timed out (HTTP ${status})`;
    throw new GatewayError(EXIT.failed, message, timeoutRemedy(request));
  }
  const advice =
    status === 429
      ? "it is overloaded; repeat the command, and on AWS check the Lambda concurrency quota"
      : "check the address and the server's log";
  const Failure = [429, 502, 503].includes(status) ? GatewayError : CliError;
  throw new Failure(EXIT.failed, `${nameOf(endpoint)} returned HTTP ${status}: ${advice}`);
}

const timeoutRemedy = ({ method }: HttpRequest, forReads = "repeat the command"): string =>
  method === "GET"
    ? forReads
    : "the request may have been applied: check its result before you repeat it";

const nameOf = (endpoint: Endpoint): string =>
  endpoint.kind === "http" ? endpoint.url : `the agent at ${endpoint.path}`;

function optionsOf(endpoint: Endpoint, { method, headers = {} }: HttpRequest): RequestOptions {
  if (endpoint.kind === "socket") return { method, headers, socketPath: endpoint.path };
  return { method, headers: { ...headers, authorization: `Bearer ${endpoint.secret}` } };
}

/** Only a GET reuses a connection, because only a GET can be repeated if the server has closed it. */
function exchange(
  endpoint: Endpoint,
  request: HttpRequest,
  mayReuse = request.method === "GET",
): Promise<HttpResponse> {
  const { promise, resolve, reject } = Promise.withResolvers<HttpResponse>();
  const base = endpoint.kind === "http" ? endpoint.url : "http://localhost";
  const isTls = endpoint.kind === "http" && base.startsWith("https:");
  const connection = isTls ? connectionTo(endpoint, mayReuse) : undefined;
  const send = isTls ? httpsRequest : httpRequest;
  const deadline = AbortSignal.timeout(request.timeoutMs);
  const signal =
    request.signal === undefined ? deadline : AbortSignal.any([deadline, request.signal]);
  const onError = (cause: NodeJS.ErrnoException): void => {
    const isTimeout =
      signal.reason instanceof DOMException && signal.reason.name === "TimeoutError";
    const isInterrupted = signal.aborted && !isTimeout;
    const isAbsent = endpoint.kind === "socket" && cause.code === "ENOENT";
    const failure = isAbsent ? "is not running on this host" : `is unreachable: ${cause.message}`;
    const reason = isTimeout ? "timed out" : failure;
    const remedy = SELF_SIGNED.includes(cause.code ?? "")
      ? "run mirrorfarm login URL --ca FINGERPRINT, or set NODE_EXTRA_CA_CERTS to the CA certificate"
      : endpoint.kind === "http"
        ? "check the URL and network, or use --local on a node to reach its agent directly"
        : "run this on a node; there, check that the agent is running and that --state is its state directory";
    reject(
      isInterrupted
        ? new CliError(EXIT.interrupted, "interrupted")
        : new CliError(
            EXIT.unreachable,
            `${nameOf(endpoint)} ${reason}`,
            isTimeout ? timeoutRemedy(request, remedy) : remedy,
          ),
    );
  };
  const outgoing = send(new URL(request.path, base), {
    ...optionsOf(endpoint, request),
    agent: connection?.agent,
    signal,
  });
  outgoing.on("response", (incoming) => {
    readBody(incoming).then(
      (body) => {
        if (connection !== undefined) offerConnection(connection);
        resolve({ status: incoming.statusCode ?? 0, headers: incoming.headers, body });
      },
      (cause: unknown) => onError(cause instanceof Error ? cause : new Error(String(cause))),
    );
  });
  outgoing.on("error", (cause) => {
    const isStale = isTls && outgoing.reusedSocket && !signal.aborted;
    if (isStale) resolve(exchange(endpoint, request, false));
    else onError(cause);
  });
  outgoing.end(request.body);
  return promise;
}

async function readBody(incoming: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of incoming) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > RESPONSE_BYTES_MAX)
      throw new Error(`response exceeds ${RESPONSE_BYTES_MAX} bytes`);
  }
  return Buffer.concat(chunks);
}
