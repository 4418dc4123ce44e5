/**
 * Joins a route's declaration (model/contract/routes) with its audit entry and handler.
 * Every endpoint is therefore documented, validated and authorized.
 */

import * as z from "zod/mini";
import type { Permission } from "#model/contract/access/permissions.ts";
import { ClusterName, Id, ModuleName, NodeName } from "#model/contract/common.ts";
import { type ApiFailure, malformedRequest } from "#model/contract/errors.ts";
import { RESUME_HEADER } from "#model/contract/routes/resume.ts";
import {
  type Method,
  Nothing,
  type ParamsOf,
  type QueryOf,
  type RouteDeclaration,
} from "#model/contract/routes/route.ts";
import { schemaFailure } from "#model/contract/schema-failure.ts";
import { assert } from "#model/shared/assert.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type Audit, audited, type ChangeContract, clusterOf } from "./audited.ts";
import {
  type BodyOf,
  bodyBytesMax,
  describeBody,
  describeResponse,
  parseBody,
  type ResultOf,
  type ToJsonSchema,
  writeResponse,
} from "./bodies.ts";
import { type Caller, mayCall } from "./caller.ts";
import { invalidPath } from "./invalid-path.ts";
import { redactedResponse } from "./redacted-response.ts";
import {
  isStrict,
  unknownFields,
  unknownFieldsFailure,
  warnOfUnknownFields,
} from "./unknown-fields.ts";

export { actorOf, asNode, type Caller, mayCall } from "./caller.ts";

/** A handler's validated input. The path's `c`, `m` and `n` name a cluster, module and node. */
interface Call<P, Q, B> {
  readonly params: P;
  readonly query: Q;
  readonly body: B;
  readonly caller: Caller;
  readonly address: string;
  readonly requestId: string;
  readonly header: (name: string) => string | undefined;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
  /** Set if the client repeats the request while a node works on it. */
  readonly resumeKey?: string | undefined;
}

interface Handler<P, Q, B, A> {
  readonly summary: string;
  /** Defines the audit entry; null if the route is not audited. */
  readonly change?: ChangeContract<P, Q, B, A> | null;
  /** The handler's result has no secret for this caller. By default, only admins get JSON unredacted. */
  readonly isRedacted?: true;
  readonly responseHeaders?: Readonly<Record<string, string>>;
  readonly handle: (call: Call<P, Q, B>) => Promise<Result<A, ApiFailure>>;
}
type HandlerOf<R extends RouteDeclaration, A> = Handler<ParamsOf<R>, QueryOf<R>, BodyOf<R>, A>;

/** A response body with the headers that depend on the request. */
interface WithHeaders<T> {
  readonly value: T;
  readonly cookies?: readonly string[];
  readonly headers?: Readonly<Record<string, string>>;
}

interface RawCall extends Omit<Call<unknown, unknown, unknown>, "body"> {
  readonly bytes: Uint8Array;
  readonly contentType: string;
  readonly audit: Audit | null;
}
/** A type-erased route, as used by the application and the OpenAPI document. */
export interface Route extends Permission {
  readonly method: Method;
  readonly path: string;
  readonly summary: string;
  readonly bytesMax: number;
  readonly describe: (toJson: ToJsonSchema) => RouteDescription;
  readonly run: (call: RawCall) => Promise<Result<Response, ApiFailure>>;
}
interface RouteDescription {
  readonly params: object;
  readonly query: object;
  readonly idempotencyKey: "required" | "optional" | null;
  readonly isResumable: boolean;
  readonly body: object | null;
  readonly response: { readonly status: number; readonly content: object };
}

export const route = <R extends RouteDeclaration>(
  declaration: R,
  handler: NoInfer<HandlerOf<R, ResultOf<R>>>,
): Route => buildRoute(declaration, handler, (value) => ({ value }));

/** For a handler that sets cookies or other headers. */
export const routeWithHeaders = <R extends RouteDeclaration>(
  declaration: R,
  handler: NoInfer<HandlerOf<R, WithHeaders<ResultOf<R>>>>,
): Route => buildRoute(declaration, handler, (result) => result);

function paramsSchema({ path, id = Id }: RouteDeclaration): z.ZodMiniType {
  const schemas = Object.entries({ c: ClusterName, m: ModuleName, n: NodeName, id });
  const names = path.split("/").filter((part) => part.startsWith(":"));
  const used = schemas.filter(([name]) => names.includes(`:${name}`));
  assert(used.length === names.length, `${path}: a parameter has no schema`);
  return z.object(Object.fromEntries(used));
}

function buildRoute<R extends RouteDeclaration, A>(
  declaration: R,
  handler: HandlerOf<R, A>,
  withHeaders: (result: A) => WithHeaders<unknown>,
): Route {
  const { method, path, role, scope, query = Nothing, status = 200 } = declaration;
  const { summary, change } = handler;
  const params = paramsSchema(declaration);
  const isAuditOptional = method === "GET" || role === "node";
  assert(
    isAuditOptional || change !== undefined,
    `${method} ${path}: the route must define its audit entry`,
  );
  const needsRedaction =
    (role === "viewer" || role === "operator") &&
    typeof declaration.response !== "string" &&
    !handler.isRedacted;
  return {
    method,
    path,
    role,
    scope,
    summary,
    bytesMax: bodyBytesMax(declaration),
    describe: (toJson) => ({
      params: toJson(params, "input"),
      query: toJson(query, "input"),
      idempotencyKey: declaration.idempotencyKey ?? null,
      isResumable: declaration.isResumable === true,
      body: describeBody(declaration, toJson),
      response: { status, content: describeResponse(declaration, toJson) },
    }),
    async run({ bytes, contentType, audit, ...call }) {
      // A malformed path parameter is reported as 404, not 400.
      const checkedParams = params.safeParse(call.params);
      if (!checkedParams.success) return err(invalidPath(checkedParams.error, call.params));
      const checkedQuery = query.safeParse(call.query);
      if (!checkedQuery.success) {
        return err(schemaFailure("query", checkedQuery.error));
      }
      const parsedBody = parseBody(declaration, bytes, contentType);
      if (!parsedBody.ok) return parsedBody;
      const { value: body, sent } = parsedBody.value;
      // Agents of other releases are expected to send unknown fields.
      const unknown =
        role === "node"
          ? []
          : [
              ...unknownFields(call.query, checkedQuery.data, "query"),
              ...(sent === undefined ? [] : unknownFields(sent, body, "body")),
            ];
      if (unknown.length > 0 && isStrict(call.header("prefer"))) {
        return err(unknownFieldsFailure(unknown));
      }
      const resumeKey = declaration.isResumable && call.header(RESUME_HEADER);
      if (!z.optional(Id).safeParse(resumeKey).success)
        return err(malformedRequest("invalid Resume-Key: use 1 to 80 letters and digits"));
      // The declaration's schemas have just validated the types that the handler expects.
      const checked = {
        ...call,
        params: checkedParams.data,
        query: checkedQuery.data,
        body,
        resumeKey,
      } as Call<ParamsOf<R>, QueryOf<R>, BodyOf<R>>;
      const handled = await audited(audit, change ?? null, checked, () => handler.handle(checked));
      if (!handled.ok) return handled;
      const { value, cookies = [], headers } = withHeaders(handled.value);
      const isRestricted = needsRedaction && !mayCall(call.caller, "admin", clusterOf(call.params));
      const response = writeResponse(declaration, isRestricted ? redactedResponse(value) : value, {
        ...handler.responseHeaders,
        ...headers,
      });
      for (const cookie of cookies) response.headers.append("set-cookie", cookie);
      return ok(warnOfUnknownFields(response, unknown));
    },
  };
}
