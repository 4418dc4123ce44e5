import * as z from "zod/mini";
import { type Redact, redactedMessage } from "#model/diagnostics/redact.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { ProblemKind } from "../../reconciler/address-driver.ts";
import { CallFailed } from "../call-failed.ts";

const Text = z.string().check(z.maxLength(1000));
const PROBLEMS = ["retry", "reread", "unknown", "wait", "config", "auth"] as const;
const RetryAfterMs = z.optional(z.number().check(z.minimum(0)));

export const ObserveOutput = z.object({
  kind: z.enum(["agrees", "differs", "unknown"]),
  address: z._default(z.nullable(Text), null),
  text: Text,
});
export const StepOutput = z.object({
  kind: z.enum(["done", ...PROBLEMS]),
  text: Text,
  retryAfterMs: RetryAfterMs,
});

/** Codes from sysexits(3) with which a script classifies its failure. */
const EXIT_CODES: Readonly<Record<number, ProblemKind>> = { 75: "retry", 77: "auth", 78: "config" };

/** `code` is null if a signal killed the script. */
export interface ScriptResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Throws {@link CallFailed} if the script failed or its output is invalid. */
export function parseResult<T>(
  name: string,
  schema: z.ZodMiniType<T>,
  result: ScriptResult,
  redact: Redact,
): T {
  const { code, stdout, stderr } = result;
  const firstErrorLine = redact(stderr).trim().split("\n")[0]?.slice(0, 400) ?? "";
  if (code !== 0) {
    // The script may have made its change before it failed.
    const kind = EXIT_CODES[code ?? -1] ?? "unknown";
    const text = `the script ${name} exited with ${code ?? "a signal"}${firstErrorLine === "" ? "" : `: ${firstErrorLine}`}`;
    throw new CallFailed(String(code), { kind, text });
  }
  const parsed = schema.safeParse(redactedMessage(parseJson(stdout) ?? null, redact));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const where = issue === undefined ? "" : `${issue.path.join(".")}: ${issue.message}`;
  const text = `the script ${name} must print one JSON object: ${where}`;
  throw new CallFailed("answer", { kind: "config", text });
}
