/** Reports the violations of a request's schema, each with its field. */
import type * as z from "zod/mini";
import { exactDuration } from "../shared/duration.ts";
import { type ApiFailure, type FieldError, inFields, malformedRequest } from "./errors.ts";

const LENGTH_MAX = 300;

/** The message names the first violation after `subject`, such as `body`. */
export function schemaFailure(subject: string, { issues }: z.core.$ZodError): ApiFailure {
  const [first] = issues;
  const text = `${first?.path.join(".") || "value"}: ${first?.message ?? "invalid"}`;
  const refusal = malformedRequest(`${subject}: ${text.slice(0, LENGTH_MAX)}`);
  return inFields(issues.filter(({ path }) => path.length > 0).map(fieldError), {
    ...refusal,
    cause: "schema",
  });
}

function fieldError(issue: z.core.$ZodIssue): FieldError {
  const field = issue.path.join(".");
  return { field, message: (fieldMessage(field, issue) ?? issue.message).slice(0, LENGTH_MAX) };
}

/** For violations whose general message quotes milliseconds, lengths or patterns. */
function fieldMessage(field: string, issue: z.core.$ZodIssue): string | null {
  if (issue.code === "too_small" && issue.origin === "string" && issue.minimum === 1)
    return "enter a value";
  if (!field.endsWith("Ms") || /(^a|A)tMs$/.test(field)) return null;
  if (issue.code === "too_small") return `use at least ${exactDuration(Number(issue.minimum))}`;
  if (issue.code === "too_big") return `use at most ${exactDuration(Number(issue.maximum))}`;
  return null;
}
