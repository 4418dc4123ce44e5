/** `GET /openapi.json`: the route table, as OpenAPI 3.1 (which takes JSON Schema as it is). */

import * as z from "zod/mini";
import type { RouteRole, RouteScope } from "#model/contract/access/permissions.ts";
import { Id } from "#model/contract/common.ts";
import { ApiError, ERROR_STATUS } from "#model/contract/errors.ts";
import { declareRoute } from "#model/contract/routes/route.ts";
import { ok } from "#model/shared/result.ts";
import type { ApiDeps } from "./api-deps.ts";
import type { ToJsonSchema } from "./bodies.ts";
import { NamedSchemas } from "./named-schemas.ts";
import { type Route, route } from "./route.ts";

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly "x-role": RouteRole;
  readonly "x-scope": RouteScope;
  readonly security: readonly object[];
  readonly parameters: readonly object[];
  readonly requestBody?: object;
  readonly responses: Readonly<Record<string, object>>;
}
interface OpenApi {
  readonly openapi: "3.1.0";
  readonly info: { readonly title: string; readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: object;
}

/** Describes exactly the routes that are served: both are made from the same table. */
function describeRoutes(routes: readonly Route[], version: string, cookieName: string): OpenApi {
  const schemas = new NamedSchemas();
  const paths: Record<string, Record<string, Operation>> = {};
  for (const entry of routes) {
    const path = entry.path.replace(/:([A-Za-z]+)/g, "{$1}");
    const operations = paths[path] ?? {};
    operations[entry.method.toLowerCase()] = describe(entry, schemas.toJson);
    paths[path] = operations;
  }
  return {
    openapi: "3.1.0",
    info: { title: "Mirrorfarm control plane", version },
    paths,
    components: {
      schemas: { ...schemas.used(), Error: z.toJSONSchema(ApiError) },
      securitySchemes: {
        secret: { type: "http", scheme: "bearer" },
        session: { type: "apiKey", in: "cookie", name: cookieName },
        nodeSignature: { type: "apiKey", in: "header", name: "mirrorfarm-signature" },
      },
    },
  };
}

const idempotencyHeader = (required: boolean, toJson: ToJsonSchema): object => ({
  name: "Idempotency-Key",
  in: "header",
  required,
  description: "Unique for each request. A retry with the same key returns the first result.",
  schema: toJson(Id, "input"),
});

const resumeHeader = (toJson: ToJsonSchema): object => ({
  name: "Resume-Key",
  in: "header",
  required: false,
  description: "Unique for each request. After the error inProgress, repeat it with the same key.",
  schema: toJson(Id, "input"),
});

function describe(entry: Route, toJson: ToJsonSchema): Operation {
  const { params, query, idempotencyKey, isResumable, body, response } = entry.describe(toJson);
  return {
    operationId: `${entry.method.toLowerCase()}${entry.path.replace(/[^A-Za-z0-9]+/g, "_")}`,
    summary: entry.summary,
    "x-role": entry.role,
    "x-scope": entry.scope,
    security: securityOf(entry.role),
    parameters: [
      ...parameters(params, "path"),
      ...parameters(query, "query"),
      ...(idempotencyKey === null
        ? []
        : [idempotencyHeader(idempotencyKey === "required", toJson)]),
      ...(isResumable ? [resumeHeader(toJson)] : []),
    ],
    ...(body === null ? {} : { requestBody: body }),
    responses: {
      [response.status]: { description: "Done", content: response.content },
      default: {
        description: `Refused (${[...new Set(Object.values(ERROR_STATUS))].sort().join(", ")})`,
        content: { "application/json": { schema: { $ref: "#/components/schemas/Error" } } },
      },
    },
  };
}

function securityOf(role: RouteRole): readonly object[] {
  if (role === "none") return [];
  return role === "node" ? [{ nodeSignature: [] }] : [{ secret: [] }, { session: [] }];
}

const ObjectSchema = z.object({
  properties: z.optional(z.record(z.string(), z.unknown())),
  required: z.optional(z.array(z.string())),
});

function parameters(schema: object, location: "path" | "query"): object[] {
  const { properties = {}, required = [] } = ObjectSchema.parse(schema);
  return Object.entries(properties).map(([name, property]) => ({
    name,
    in: location,
    required: location === "path" || required.includes(name),
    schema: property,
  }));
}

const DOCUMENT = declareRoute("GET", "/openapi.json", {
  role: "none",
  response: z.looseObject({}),
});

/** `allRoutes` is lazy because it includes this route. */
export function openapiRoute(
  allRoutes: () => readonly Route[],
  { version, cookies }: Pick<ApiDeps, "version" | "cookies">,
): Route {
  return route(DOCUMENT, {
    summary: "Returns this OpenAPI document.",
    handle: async ({ header }) =>
      ok({ ...describeRoutes(allRoutes(), version, cookies.name(header, "session")) }),
  });
}
