/**
 * Fields that a schema dropped from a request. They stay accepted, because a newer client may send
 * more, but a misspelt option must not pass unnoticed: the response names them in `Warning`
 * headers, as the Kubernetes API does, and `Prefer: handling=strict` (RFC 7240) refuses the request.
 */
import { type ApiFailure, malformedRequest } from "#model/contract/errors.ts";

const FIELDS_MAX = 10;
const PATH_LENGTH_MAX = 100;

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null;

/** Paths that are in `sent` but not in `accepted`, such as `body.nodes.0.adress`. */
export function unknownFields(sent: unknown, accepted: unknown, path: string): readonly string[] {
  if (!isObject(sent) || !isObject(accepted)) return [];
  return Object.entries(sent)
    .flatMap(([key, value]) =>
      Object.hasOwn(accepted, key)
        ? unknownFields(value, accepted[key], `${path}.${key}`)
        : [`${path}.${key}`],
    )
    .slice(0, FIELDS_MAX);
}

/** Safe within a quoted header value. */
const printable = (path: string): string =>
  path.slice(0, PATH_LENGTH_MAX).replace(/[^\w.:@-]/g, "?");

export const isStrict = (prefer: string | undefined): boolean =>
  /(?:^|,)\s*handling\s*=\s*"?strict\b/i.test(prefer ?? "");

export const unknownFieldsFailure = (paths: readonly string[]): ApiFailure =>
  malformedRequest(
    `unknown fields: ${paths.map(printable).join(", ")}`,
    "correct or remove them; GET /openapi.json lists the allowed fields",
  );

export function warnOfUnknownFields(response: Response, paths: readonly string[]): Response {
  for (const path of paths) {
    response.headers.append("warning", `299 - "unknown field ${printable(path)} was ignored"`);
  }
  return response;
}
