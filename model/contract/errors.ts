/**
 * The API's error format and HTTP statuses. `message` and `remedy` are for users, `code` is for
 * programs, and `requestId` locates the log entry.
 */
import * as z from "zod/mini";
import { Id, Sentence, truncatedText, UnixMs } from "./common.ts";

/** Code to HTTP status. A code is never reused for another meaning. */
export const ERROR_STATUS = {
  badRequest: 400,
  badModule: 422,
  notSignedIn: 401,
  badSignature: 401,
  keyRevoked: 401,
  /** The request's timestamp is out of range, or predates the server's start. */
  clockSkew: 401,
  replayed: 401,
  badToken: 401,
  forbidden: 403,
  hostRefused: 403,
  originRefused: 403,
  notFound: 404,
  methodNotAllowed: 405,
  /** The epoch or version that the caller saw is no longer the current one. */
  stale: 409,
  conflict: 409,
  /** Another machine is already running as this node. */
  secondMachine: 409,
  /** Caller and control plane are more than one release apart (protocol.ts). */
  otherRelease: 409,
  /** A safety check refused the request. */
  refused: 409,
  /** A node is still working: repeat the request with the same key (routes/resume.ts). */
  inProgress: 409,
  tooLarge: 413,
  wrongType: 415,
  tooMany: 429,
  /** Too many write conflicts on one record. Safe to retry. */
  contended: 503,
  unavailable: 503,
  internal: 500,
} as const;

export type ErrorCode = keyof typeof ERROR_STATUS;

/** `schema`: a value violates the route's schema. `unconfirmed`: `confirm` overrides the refusal. */
type ErrorCause = "schema" | "unconfirmed";

const FIELDS_MAX = 60;
const DETAILS_MAX = 60;

/** A rejected value. `field` is its path in the request's body or query, such as `nodes.0.id`. */
export const FieldError = z.object({ field: Sentence, message: Sentence });
export type FieldError = z.infer<typeof FieldError>;

/** The body of an error response. Clients must treat unknown codes as `internal`. */
export const ApiError = z.object({
  code: z.string().check(z.maxLength(40)),
  message: Sentence,
  /** The caller's next step; may be empty. */
  remedy: Sentence,
  requestId: Id,
  /** With `clockSkew`: the server's clock, so that the caller can correct itself and sign again. */
  serverTimeMs: z.optional(UnixMs),
  /** With `badModule`: every problem found, as `file:line:column: text`. */
  details: z.optional(
    z.array(truncatedText(4000)).check(
      z.overwrite((lines) => lines.slice(0, DETAILS_MAX)),
      z.maxLength(DETAILS_MAX),
    ),
  ),
  /** Refines `code`: see {@link ErrorCause}. */
  cause: z.optional(z.string().check(z.maxLength(40))),
  /** The values that caused the error. */
  fields: z.optional(z.array(FieldError).check(z.maxLength(FIELDS_MAX))),
});
export type ApiError = z.infer<typeof ApiError>;

/** A handler's error. The HTTP layer adds the request id. */
export interface ApiFailure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly remedy?: string;
  readonly cause?: ErrorCause;
  readonly serverTimeMs?: number;
  readonly details?: readonly string[];
  readonly fields?: readonly FieldError[];
  /** With `tooMany`: when a retry can succeed, if known. Sent as `Retry-After`. */
  readonly retryAfterMs?: number;
  /** Describes a failed sign-in in the log; never sent to the caller. */
  readonly logNote?: string;
}

/** A `badRequest` must name its field: use `invalidField`, or else `malformedRequest`. */
export const failure = (
  code: Exclude<ErrorCode, "badRequest">,
  message: string,
  remedy = "",
): ApiFailure => ({ code, message, remedy });

/** For a request that no form can produce, such as one with a broken header. */
export const malformedRequest = (message: string, remedy = ""): ApiFailure => ({
  code: "badRequest",
  message,
  remedy,
});

export const invalidField = (field: string, message: string, remedy = ""): ApiFailure =>
  inField(field, malformedRequest(message, remedy));

/** Attributes a failure of any code to one value of the request. */
export function inField(field: string, refusal: ApiFailure): ApiFailure {
  const { message, remedy } = refusal;
  return inFields([{ field, message: remedy ? `${message}; ${remedy}` : message }], refusal);
}

export const inFields = (fields: readonly FieldError[], refusal: ApiFailure): ApiFailure => ({
  ...refusal,
  fields: fields
    .slice(0, FIELDS_MAX)
    .map(({ field, message }) => ({ field: field.slice(0, 200), message })),
});
