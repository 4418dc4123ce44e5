/** Splits the validators' messages into problems that an editor can mark. Pure. */
import type { DraftProblem } from "#model/contract/cluster/drafts.ts";
import type { FieldError } from "#model/contract/errors.ts";

const LOCATED = /^([^:]+):(\d+):(\d+): (error|warning): (.*)$/u;
const OF_PARAMETER = /^parameter (\w+): (.*)$/u;
/** The source lines and the caret below a located problem. */
const EXCERPT = /^[> ] +\d* \| /u;

export function parseProblems(
  texts: readonly string[],
  severity: DraftProblem["severity"],
): DraftProblem[] {
  return texts
    .flatMap((text) => text.split("\n"))
    .filter((line) => !EXCERPT.test(line))
    .map((line) => parseProblem(line, severity));
}

function parseProblem(text: string, severity: DraftProblem["severity"]): DraftProblem {
  const [, file, line, column, level, message = ""] = LOCATED.exec(text) ?? [];
  if (file !== undefined) {
    return {
      severity: level === "warning" ? "warning" : "error",
      message,
      location: { file, line: Number(line), column: Number(column) },
    };
  }
  const [, parameter, reason = ""] = OF_PARAMETER.exec(text) ?? [];
  if (parameter === undefined) return { severity, message: text };
  return { severity, parameter, message: reason.replace(/: add --set .*/u, "") };
}

export function formatDraftProblem({ location, parameter, message }: DraftProblem): string {
  if (location !== undefined) {
    return `${location.file}:${location.line}:${location.column}: ${message}`;
  }
  return parameter === undefined ? message : `parameter ${parameter}: ${message}`;
}

export function fieldErrorsOf({ field, parameter, location, message }: DraftProblem): FieldError[] {
  const name =
    field ?? (parameter && `values.${parameter}`) ?? (location && `files.${location.file}`);
  return name === undefined ? [] : [{ field: name, message }];
}
