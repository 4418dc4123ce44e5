import * as z from "zod/mini";
import { MissingNode } from "../agent/node-queries.ts";
import { Count, ExactText, ModuleName, NodeName, Sentence, UnixMs, Word } from "../common.ts";
import { Severity } from "../status/events.ts";

export const LOG_ENTRIES_DEFAULT = 200;
export const LOG_ENTRIES_MAX = 1_000;
/** Only the end of each run's output is returned. */
export const OUTPUT_BYTES_MAX = 16 * 1024;
export const ALL_SEVERITIES = "CEUSID";
/** The kind of an entry from a machine's journal. */
export const JOURNAL_KIND = "journal";

/** `offset` is the line's position in the log file: with the text, it identifies the line. */
const OutputLine = z.object({ offset: Count, text: z.string() });
export type OutputLine = z.infer<typeof OutputLine>;

export const ScriptRun = z.object({
  script: ExactText,
  /** Null while it runs, or if the agent restarted meanwhile. */
  endedAtMs: z.nullable(UnixMs),
  exitCode: z.nullable(z.int()),
  /** Such as `start_prim exited 1`. */
  result: z.nullable(Sentence),
  /** Standard output and standard error. */
  output: z.array(OutputLine).check(z.maxLength(OUTPUT_BYTES_MAX + 1)),
  /** Earlier output that only the node's log file holds. */
  omittedBytes: Count,
  /** In the module's log directory. */
  file: ExactText,
});
export type ScriptRun = z.infer<typeof ScriptRun>;

export const LogEntry = z.object({
  /** A run is returned again, under the same id, when it prints more or ends. */
  id: ExactText,
  atMs: UnixMs,
  nodeId: NodeName,
  moduleId: ModuleName,
  severity: Severity,
  kind: Word,
  text: z.string().check(z.maxLength(8_000)),
  run: z.optional(ScriptRun),
});
export type LogEntry = z.infer<typeof LogEntry>;

const Entries = z.array(LogEntry).check(z.maxLength(LOG_ENTRIES_MAX));

/** One node's response, with times on its own clock. */
export const NodeLogs = z.object({
  entries: Entries,
  isTruncated: z.boolean(),
  /** The `sinceMs` that continues this response. */
  nextSinceMs: UnixMs,
});
export type NodeLogs = z.infer<typeof NodeLogs>;

export const Logs = z.object({
  /** Oldest first, on the control plane's clock. */
  entries: Entries,
  /** Older matching entries were left out. */
  isTruncated: z.boolean(),
  missing: z.array(MissingNode),
  /** Pass it back to get what follows. Successive responses overlap by a few seconds. */
  cursor: z.string(),
});
export type Logs = z.infer<typeof Logs>;
