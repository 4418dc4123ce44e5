/** The query and the output of `journalctl` for a machine's journal. */
import * as z from "zod/mini";
import type { LogsQuestion } from "../contract/agent/node-queries.ts";
import type { Severity } from "../contract/status/events.ts";
import { parseJson } from "../shared/parse-json.ts";

/** By syslog priority. */
const SEVERITIES: readonly Severity[] = ["C", "C", "C", "E", "I", "I", "I", "D"];
const FIELDS = "MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,_COMM";

/** journalctl prints text with control characters as bytes. */
const Text = z.catch(z.optional(z.union([z.string(), z.array(z.number())])), undefined);
const Line = z.object({
  __CURSOR: z.string(),
  __REALTIME_TIMESTAMP: z.string().check(z.regex(/^\d{1,18}$/)),
  MESSAGE: Text,
  PRIORITY: Text,
  SYSLOG_IDENTIFIER: Text,
  _COMM: Text,
});

export type JournalEntry = {
  readonly cursor: string;
  readonly atMs: number;
  readonly severity: Severity;
  readonly text: string;
};

/** For the newest `count` entries. Null if the question admits none. */
export function journalArguments(
  { sinceMs, severity, unit }: Pick<LogsQuestion, "sinceMs" | "severity" | "unit">,
  count: number,
): string[] | null {
  const priorities = SEVERITIES.flatMap((letter, priority) =>
    severity.includes(letter) ? `PRIORITY=${priority}` : [],
  );
  if (priorities.length === 0) return null;
  return [
    ...["--quiet", "--all", "--output=json", `--output-fields=${FIELDS}`],
    ...["--reverse", `--lines=${count}`, `--since=@${Math.floor(sinceMs / 1_000)}`],
    ...(unit === undefined ? [] : [`--unit=${unit}`]),
    ...(priorities.length < SEVERITIES.length ? priorities : []),
  ];
}

const textOf = (field: z.infer<typeof Text>): string =>
  Array.isArray(field) ? new TextDecoder().decode(Uint8Array.from(field)) : (field ?? "");

/** Oldest first. */
export const parseJournal = (output: string): JournalEntry[] =>
  output
    .split("\n")
    .flatMap((line) => Line.safeParse(parseJson(line)).data ?? [])
    .map((line) => ({
      cursor: line.__CURSOR,
      atMs: Math.floor(Number(line.__REALTIME_TIMESTAMP) / 1_000),
      severity: SEVERITIES[Number.parseInt(textOf(line.PRIORITY), 10)] ?? "I",
      text: `${textOf(line.SYSLOG_IDENTIFIER ?? line._COMM) || "unknown"}: ${textOf(line.MESSAGE)}`,
    }))
    .reverse();
