/** Parses, serializes and documents the bodies that a route declares. */
import type * as z from "zod/mini";
import { type ApiFailure, failure, malformedRequest } from "#model/contract/errors.ts";
import type { RouteDeclaration } from "#model/contract/routes/route.ts";
import { schemaFailure } from "#model/contract/schema-failure.ts";
import { assert } from "#model/shared/assert.ts";
import { isNestedTooDeeply, JSON_DEPTH_MAX } from "#model/shared/json-depth.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

/** Injected, so that hosts without the OpenAPI route need not load the converter. */
export type ToJsonSchema = (schema: z.ZodMiniType, io: "input" | "output") => object;

type RawBody = Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array>;

export type BodyOf<R> = R extends { readonly body: infer Body }
  ? Body extends z.ZodMiniType
    ? z.output<Body>
    : Uint8Array
  : null;
export type ResultOf<R extends RouteDeclaration> = R["response"] extends string
  ? RawBody
  : z.output<R["response"]>;

const JSON_BODY_BYTES_MAX = 262_144;
const BINARY = { schema: { type: "string", format: "binary" } };

/** Zero for a route without a body, which therefore rejects any. */
export const bodyBytesMax = (route: RouteDeclaration): number =>
  route.body === undefined ? 0 : (route.bodyBytesMax ?? JSON_BODY_BYTES_MAX);

export function describeBody({ body }: RouteDeclaration, toJson: ToJsonSchema): object | null {
  if (body === undefined) return null;
  const content =
    "safeParse" in body
      ? { "application/json": { schema: toJson(body, "input") } }
      : Object.fromEntries(body.map((type) => [type, BINARY]));
  return { required: true, content };
}

export const describeResponse = ({ response }: RouteDeclaration, toJson: ToJsonSchema): object =>
  typeof response === "string"
    ? { [response]: BINARY }
    : { "application/json": { schema: toJson(response, "output") } };

/** `sent` is the JSON as it arrived, before the schema dropped unknown fields from `value`. */
export function parseBody(
  { body }: RouteDeclaration,
  bytes: Uint8Array,
  contentType: string,
): Result<{ readonly value: unknown; readonly sent?: unknown }, ApiFailure> {
  if (body === undefined) return ok({ value: null });
  const types = "safeParse" in body ? ["application/json"] : body;
  if (!types.includes(mediaType(contentType))) {
    return err(failure("wrongType", `Content-Type must be ${types.join(" or ")}`));
  }
  if (!("safeParse" in body)) return ok({ value: bytes });
  const parsed = parseJson(bytes);
  if (!parsed.ok) return parsed;
  if (isNestedTooDeeply(parsed.value)) {
    return err(malformedRequest(`body: JSON is nested more than ${JSON_DEPTH_MAX} levels deep`));
  }
  const checked = body.safeParse(parsed.value);
  if (checked.success) return ok({ value: checked.data, sent: parsed.value });
  return err(schemaFailure("body", checked.error));
}

/** JSON is serialized through the schema, so undeclared fields cannot leak. */
export function writeResponse(
  { response, status = 200 }: RouteDeclaration,
  value: unknown,
  headers: Readonly<Record<string, string>>,
): Response {
  if (typeof response !== "string") {
    const init = { status, headers: { "content-type": "application/json", ...headers } };
    return new Response(JSON.stringify(response.parse(value)), init);
  }
  assert(isRawBody(value), `a handler returned no bytes for ${response}`);
  return new Response(value, { status, headers: { "content-type": response, ...headers } });
}

const isRawBody = (value: unknown): value is RawBody =>
  value instanceof Uint8Array || value instanceof ReadableStream;

function parseJson(bytes: Uint8Array): Result<unknown, ApiFailure> {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return ok(JSON.parse(text));
  } catch {
    return err(malformedRequest("the request body is not valid UTF-8 JSON"));
  }
}

const mediaType = (contentType: string): string =>
  contentType.split(";", 1)[0]?.trim().toLowerCase() ?? "";
