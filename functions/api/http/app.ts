/**
 * The HTTP application. It validates each request's host, origin, size, caller and role before the
 * handler runs, and converts failures into responses. The host supplies the routes, the
 * authenticator and the listeners.
 */
import { type Context, Hono } from "hono";
import { type ApiError, type ApiFailure, ERROR_STATUS, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type Logger, type Random, StoreError, StoreFull } from "../../state/ports.ts";
import type { Audit } from "./audited.ts";
import { actorOf, type Caller, mayUse } from "./caller.ts";
import { readBody } from "./read-body.ts";
import { RefusalLog } from "./refusal-log.ts";
import type { Route } from "./route.ts";

export interface IncomingCall {
  readonly method: string;
  /** Path and query as sent. */
  readonly path: string;
  /** Lazy, so that the body of an unauthorized request is never read. */
  readonly body: () => Promise<Result<Uint8Array, ApiFailure>>;
  readonly header: (name: string) => string | undefined;
}
export interface AppOptions {
  readonly routes: readonly Route[];
  /** A failure ends the request. The anonymous caller, `nobody`, may use routes of role `none`. */
  readonly authenticate: (call: IncomingCall) => Promise<Result<Caller, ApiFailure>>;
  /** Validates the host and origin before the body is read. */
  readonly validateHeaders: (call: Omit<IncomingCall, "body">) => ApiFailure | null;
  /** Added to every response. */
  readonly headers: (header: IncomingCall["header"]) => Readonly<Record<string, string>>;
  /** Null on the agent listener. */
  readonly audit: Audit | null;
  readonly addressOf: (c: Context) => string;
  /** Serves the console's files for GET requests that match no route. */
  readonly files?: (c: Context) => Promise<Response>;
  readonly random: Random;
  readonly logger: Logger;
}

/** `Retry-After` of a 429 whose cause has no known end. */
const RETRY_AFTER_MS = 5_000;

/** Logs a refusal and returns its response. */
type Refuse = (c: Context, refusal: ApiFailure, trace?: RequestTrace) => Response;
/** `actor` is set once the caller is authenticated. */
type RequestTrace = { readonly requestId: string; actor?: string };

/** Builds the application. Routes are matched in the order of the table. */
export function buildApp(options: AppOptions): Hono {
  const app = new Hono();
  const refusals = new RefusalLog(options.logger);
  const refuse: Refuse = (c, refusal, trace = { requestId: options.random.id("req") }) => {
    const { method, path } = c.req;
    refusals.add({ ...trace, method, path, address: options.addressOf(c) }, refusal);
    return errorResponse(refusal, trace.requestId);
  };
  app.use(async (c, next) => {
    await next();
    for (const [name, value] of Object.entries(options.headers((header) => c.req.header(header)))) {
      if (!c.res.headers.has(name)) c.res.headers.set(name, value);
    }
  });
  app.use(async (c, next) => {
    const refusal = options.validateHeaders(headOf(c));
    if (refusal !== null) return refuse(c, refusal);
    return await next();
  });
  for (const route of options.routes) {
    app.on(route.method, route.path, (c) => serveRoute(c, route, options, refuse));
  }
  app.all("/v1/*", (c) => refuse(c, failure("notFound", "no such route")));
  const { files } = options;
  if (files !== undefined) {
    app.get("*", async (c) => {
      const response = await files(c);
      // Only logged: a browser gets the plain-text response.
      if (response.status === 401) refuse(c, WRONG_URL_SECRET);
      return response;
    });
  }
  app.onError((error) => {
    const requestId = options.random.id("req");
    // The cause stays in the log: an error text may hold what the caller must not see.
    options.logger.log("E", `${requestId}: ${error.stack ?? error.message}`);
    return errorResponse(INTERNAL, requestId);
  });
  // A route added outside the table would be unauthenticated and undocumented, so make that throw.
  Object.freeze(app.routes);
  return app;
}

const WRONG_URL_SECRET: ApiFailure = {
  ...failure("notSignedIn", "invalid secret in the URL"),
  logNote: "sign-in failed",
};

const INTERNAL = failure(
  "internal",
  "internal error in the control plane",
  "search the control plane's log for the request id",
);

const storeFailure = ({ outcome }: StoreError): ApiFailure =>
  outcome === "notApplied"
    ? failure("unavailable", "the store is unavailable: nothing was changed", "try again")
    : failure(
        "unavailable",
        "the outcome of the request is unknown",
        "check the current state before retrying",
      );

async function serveRoute(
  c: Context,
  route: Route,
  options: AppOptions,
  refuse: Refuse,
): Promise<Response> {
  const requestId = options.random.id("req");
  try {
    const trace: RequestTrace = { requestId };
    const response = await authorizeAndRun(c, route, options, trace);
    return response.ok ? response.value : refuse(c, response.error, trace);
  } catch (thrown) {
    const text = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
    options.logger.log("E", `${requestId} ${route.method} ${route.path}: ${text}`);
    if (thrown instanceof StoreFull) {
      return errorResponse(failure("unavailable", thrown.message, "free space on it"), requestId);
    }
    return errorResponse(thrown instanceof StoreError ? storeFailure(thrown) : INTERNAL, requestId);
  }
}

async function authorizeAndRun(
  c: Context,
  route: Route,
  options: AppOptions,
  trace: RequestTrace,
): Promise<Result<Response, ApiFailure>> {
  const head = headOf(c);
  let reading: ReturnType<typeof readBody> | null = null;
  const read = () => {
    reading ??= readBody(c.req.raw, route.bytesMax);
    return reading;
  };
  const caller = await options.authenticate({ ...head, body: read });
  if (!caller.ok) return caller;
  if (caller.value.kind !== "nobody") trace.actor = actorOf(caller.value);
  const params = c.req.param();
  if (!mayUse(caller.value, route, params["c"] ?? null))
    return err(notAllowed(caller.value, route));
  const body = await read();
  if (!body.ok) return body;
  const response = await route.run({
    params,
    query: c.req.query(),
    bytes: body.value,
    contentType: head.header("content-type") ?? "",
    caller: caller.value,
    address: options.addressOf(c),
    audit: options.audit,
    requestId: trace.requestId,
    header: head.header,
    signal: c.req.raw.signal,
  });
  if (!response.ok) return response;
  if (!response.value.headers.has("cache-control")) {
    response.value.headers.set("cache-control", "no-store");
  }
  return ok(response.value);
}

function notAllowed(caller: Caller, route: Route): ApiFailure {
  if (caller.kind === "nobody") {
    return failure(
      "notSignedIn",
      "authentication required",
      "sign in to the console, or use an API key",
    );
  }
  const where = route.scope === "everywhere" ? " for every cluster" : "";
  return failure(
    "forbidden",
    `permission denied: requires the role ${route.role}${where}`,
    "ask an admin to grant the role",
  );
}

function headOf(c: Context): Omit<IncomingCall, "body"> {
  const url = c.req.raw.url;
  // The signature covers the raw request target, not the router's normalized path.
  const path = url.slice(url.indexOf("/", url.indexOf("//") + 2));
  return { method: c.req.method, path, header: (name) => c.req.header(name) };
}

function errorResponse(refusal: ApiFailure, requestId: string): Response {
  const { code, message, remedy = "", cause, serverTimeMs, details, fields = [] } = refusal;
  const body: ApiError = {
    code,
    message,
    remedy,
    requestId,
    ...(cause === undefined ? {} : { cause }),
    ...(serverTimeMs === undefined ? {} : { serverTimeMs }),
    ...(details === undefined ? {} : { details: [...details] }),
    ...(fields.length === 0 ? {} : { fields: [...fields] }),
  };
  const status = ERROR_STATUS[code];
  const headers = new Headers({ "content-type": "application/json", "cache-control": "no-store" });
  if (status === 429) {
    const seconds = Math.ceil((refusal.retryAfterMs ?? RETRY_AFTER_MS) / 1000);
    headers.set("retry-after", `${Math.max(1, seconds)}`);
  }
  return new Response(JSON.stringify(body), { status, headers });
}
