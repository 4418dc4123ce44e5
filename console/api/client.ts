/**
 * The console's API client. It makes same-origin requests with the session cookie, validates
 * responses against the contract, and returns failures as values.
 */

import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import { ApiError, type FieldError } from "#model/contract/errors.ts";
import { operationApi } from "#model/contract/routes/operation.ts";
import {
  type ApiRequest,
  buildRequest,
  type InputArgument,
  type ResponseOf,
  type RouteInput,
  responseSchema,
} from "#model/contract/routes/request.ts";
import { RESUME_HEADER, RESUME_PAUSE_MS } from "#model/contract/routes/resume.ts";
import type { JsonRoute } from "#model/contract/routes/route.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { REQUEST_MS_MAX, RESUME_MS_MAX } from "#model/shared/time-limits.ts";
import { withoutOptions } from "./advice.ts";

export type ApiProblem =
  /** No complete response arrived. Without a `cause`, the control plane or the network is down. */
  | { readonly kind: "unreachable"; readonly cause?: "timeout" | "overload" }
  | { readonly kind: "signedOut" }
  /** An error response. `message` and `remedy` are shown to the user. */
  | {
      readonly kind: "refused";
      readonly status: number;
      readonly code: string;
      readonly cause?: string | undefined;
      readonly message: string;
      readonly remedy: string;
      readonly requestId: string;
      readonly fields: readonly FieldError[];
    }
  /** The response violates the contract: it comes from another version, or from a proxy. */
  | { readonly kind: "malformed" };

type Outcome<R extends JsonRoute> = Result<ResponseOf<R>, ApiProblem>;

export type Fetch = (path: string, init?: RequestInit) => Promise<Response>;

/** Pages repeat their reads, and show meanwhile that the control plane does not respond. */
const READ_MS_MAX = 15_000;

export class ApiClient {
  readonly #fetch: Fetch;

  constructor(fetcher: Fetch) {
    this.#fetch = fetcher;
  }

  /** Calls a route. On a mutation, a 401 keeps its message, so that sign-in errors can be shown. */
  call<R extends JsonRoute>(route: R, ...input: InputArgument<RouteInput<R>>): Promise<Outcome<R>> {
    return this.send(route, buildRequest(route, ...input));
  }

  /** Like `call`, for a request that is already built. */
  send<R extends JsonRoute>(
    route: R,
    { method, path, body }: ApiRequest,
    headers: Readonly<Record<string, string>> = {},
    onProgress?: (text: string) => void,
  ): Promise<Outcome<R>> {
    const json = {
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    };
    const init = { method, ...(body === undefined ? {} : json) };
    return route.isResumable
      ? this.#resume(route, path, init, onProgress)
      : this.#request(route, path, init);
  }

  async #resume<R extends JsonRoute>(
    route: R,
    path: string,
    init: RequestInit & { readonly headers?: Readonly<Record<string, string>> },
    onProgress?: (text: string) => void,
  ): Promise<Outcome<R>> {
    const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
    const headers = { ...init.headers, [RESUME_HEADER]: key };
    for (const endMs = performance.now() + RESUME_MS_MAX; ;) {
      const outcome = await this.#request(route, path, { ...init, headers });
      if (outcome.ok || outcome.error.kind !== "refused") return outcome;
      if (outcome.error.code !== "inProgress" || performance.now() > endMs) return outcome;
      onProgress?.(outcome.error.message);
      await new Promise((resolve) => setTimeout(resolve, RESUME_PAUSE_MS));
    }
  }

  sendBytes<R extends JsonRoute & { readonly body: readonly string[] }>(
    route: R,
    input: RouteInput<R>,
    body: Blob,
    timeoutMs?: number,
  ): Promise<Outcome<R>> {
    const { method, path } = buildRequest(route, input);
    const headers = { "content-type": route.body[0] ?? "" };
    return this.#request(route, path, { method, headers, body }, timeoutMs);
  }

  /** Starts an operation. A retry with the same key returns the same operation. */
  command(
    clusterId: string,
    moduleId: string,
    request: CommandRequest,
    idempotencyKey: string,
  ): Promise<Result<Operation, ApiProblem>> {
    const built = buildRequest(operationApi.start, { c: clusterId, m: moduleId, body: request });
    return this.send(operationApi.start, built, { "idempotency-key": idempotencyKey });
  }

  /** Opens a stream; its body is not read here. */
  async stream(path: string, signal: AbortSignal): Promise<Result<Response, ApiProblem>> {
    try {
      const headers = { accept: "text/event-stream" };
      const response = await this.#fetch(path, { headers, signal, cache: "no-store" });
      if (response.ok) return ok(response);
      return err(await problemOf(response));
    } catch (error) {
      return err(transferProblem(error));
    }
  }

  async #request<R extends JsonRoute>(
    route: R,
    path: string,
    init: RequestInit,
    timeoutMs = init.method === "GET" && !route.isResumable ? READ_MS_MAX : REQUEST_MS_MAX,
  ): Promise<Outcome<R>> {
    let text: string;
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await this.#fetch(path, { ...init, signal, cache: "no-store" });
      if (!response.ok) return err(await problemOf(response, init.method === "GET"));
      text = await response.text();
    } catch (error) {
      return err(transferProblem(error));
    }
    const checked = responseSchema(route).safeParse(parseJson(text));
    return checked.success ? ok(checked.data) : err({ kind: "malformed" });
  }
}

/** For an exception from `fetch` or from reading a body. Chromium aborts a late body with AbortError. */
export const transferProblem = (error: unknown): ApiProblem =>
  error instanceof DOMException && ["TimeoutError", "AbortError"].includes(error.name)
    ? { kind: "unreachable", cause: "timeout" }
    : { kind: "unreachable" };

/** For an error from a proxy or from a cloud's gateway. */
function gatewayProblem(status: number): ApiProblem {
  if (status === 408 || status === 504) return { kind: "unreachable", cause: "timeout" };
  if (status === 429) return { kind: "unreachable", cause: "overload" };
  return { kind: status >= 500 ? "unreachable" : "malformed" };
}

/** Rejects if the body cannot be read. */
async function problemOf(response: Response, isRead = true): Promise<ApiProblem> {
  if (response.status === 401 && isRead) return { kind: "signedOut" };
  const body = ApiError.safeParse(parseJson(await response.text()));
  if (!body.success) return gatewayProblem(response.status);
  const { code, cause, message, remedy, requestId, fields = [] } = body.data;
  const [first] = fields;
  const isOfSchema = first !== undefined && cause === "schema";
  return {
    kind: "refused",
    status: response.status,
    code,
    cause,
    message: isOfSchema ? `the value of ${first.field} was refused: ${first.message}` : message,
    remedy: withoutOptions(remedy),
    requestId,
    fields: fields.map((error) => ({
      ...error,
      message: withoutOptions(error.message) || message,
    })),
  };
}

export function describeProblem(problem: ApiProblem): string {
  switch (problem.kind) {
    case "unreachable":
      if (problem.cause === "timeout")
        return "The control plane did not respond in time. If you requested a change, it may still have been applied.";
      if (problem.cause === "overload")
        return "The control plane is overloaded. Try again shortly.";
      return "The control plane is unreachable. Services keep running while their nodes can reach each other.";
    case "signedOut":
      return "Your session has expired. Reload the page to sign in.";
    case "refused":
      return sentence(problem.message);
    case "malformed":
      return "Unexpected response from the control plane. Reload the page.";
  }
}

/** A text of the control plane or a node can begin with a name, so it is never capitalized. */
export const sentence = (text: string): string =>
  `${/^[A-Z]/.test(text) ? "" : "Error: "}${text}${/[.!?]$/.test(text) ? "" : "."}`;

/** 128 random bits. `crypto.randomUUID` is unavailable over plain HTTP. */
export function newIdempotencyKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return `console-${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}
