/** Merges a node's event logs and script runs, and a machine's journal. It works while the agent is down. */

import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { LogsQuestion } from "#model/contract/agent/node-queries.ts";
import {
  JOURNAL_KIND,
  LOG_ENTRIES_MAX,
  type LogEntry,
  type NodeLogs,
  OUTPUT_BYTES_MAX,
  type ScriptRun,
} from "#model/contract/diagnostics/logs.ts";
import { Severity } from "#model/contract/status/events.ts";
import { newestEntries } from "#model/diagnostics/newest-entries.ts";
import type { Redact } from "#model/diagnostics/redact.ts";
import { escapeControls } from "#model/shared/escape-controls.ts";
import { logDirectory, moduleIds } from "../../modules/installed/log-files.ts";
import { type RunRecord, readRuns } from "../../modules/scripts/run-journal.ts";
import { nullIfMissing, readTail } from "../../platform/file-tail.ts";
import { moduleLogFiles } from "../../platform/module-log.ts";
import { readJournal } from "./read-journal.ts";

export type LogSource = {
  readonly stateDirectory: string;
  readonly nodeId: string;
  readonly redact: Redact;
  readonly nowMs: number;
};

/** An event reaches its file a little after its timestamp. */
const OVERLAP_MS = 3_000;
/** A line without a newline is shown once its writer has paused for this long. */
const PARTIAL_LINE_MS = 500;
const EVENT_FILE_BYTES_MAX = 1024 * 1024;
const CHARACTERS_MAX = 300_000;
const OUTPUT_LINES_MAX = 500;
const TEXT_LENGTH_MAX = 1_000;
const EVENT_LINE = /^\| (\S+ \S+) \| (\w{1,128}) \| (\w) \| (.*)$/;

/** An entry before redaction and without output: only the newest ones are completed. */
type Candidate = { readonly atMs: number; complete(): Promise<LogEntry> };

export async function readLogs(source: LogSource, request: LogsQuestion): Promise<NodeLogs> {
  const limit = Math.min(request.limit, LOG_ENTRIES_MAX);
  const modules =
    request.moduleId === undefined ? await moduleIds(source.stateDirectory) : [request.moduleId];
  // A boot's messages must not displace the events that have led to it.
  const share = request.journal === "only" ? limit : Math.ceil(limit / 2);
  const journal = await journalCandidates(source, request, share + 1);
  const candidates = journal.slice(-share);
  for (const moduleId of request.journal === "only" ? [] : modules) {
    const all = await candidatesOf(source, moduleId, request);
    candidates.push(...all.sort((a, b) => a.atMs - b.atMs).slice(-limit - 1));
  }
  const completed: LogEntry[] = [];
  let characters = 0;
  for (const candidate of candidates.sort((a, b) => a.atMs - b.atMs).reverse()) {
    if (completed.length === limit || characters > CHARACTERS_MAX) break;
    const entry = await candidate.complete();
    characters += JSON.stringify(entry).length;
    completed.unshift(entry);
  }
  const { entries } = newestEntries(completed, limit, CHARACTERS_MAX);
  return {
    entries,
    isTruncated: entries.length < candidates.length || journal.length > share,
    nextSinceMs: Math.max(request.sinceMs, source.nowMs - OVERLAP_MS),
  };
}

async function journalCandidates(
  { nodeId, redact, nowMs }: LogSource,
  request: LogsQuestion,
  count: number,
): Promise<Candidate[]> {
  const { moduleId = "" } = request;
  return (await readJournal(request, count, nowMs)).map(({ cursor, atMs, severity, text }) => ({
    atMs,
    complete: async () => ({
      ...{ id: `${nodeId}/${moduleId}/${cursor}`, atMs, nodeId, moduleId, severity },
      kind: JOURNAL_KIND,
      text: printable(redact(text)),
    }),
  }));
}

async function candidatesOf(
  source: LogSource,
  moduleId: string,
  request: LogsQuestion,
): Promise<Candidate[]> {
  const directory = logDirectory(source.stateDirectory, moduleId);
  const runs = await readRuns(directory);
  const isRedundant = redundancyCheck(runs);
  const events = (await readEvents(source, moduleId, request.sinceMs))
    .filter((event) => request.severity.includes(event.severity) && !isRedundant(event))
    .map((event) => ({
      atMs: event.atMs,
      complete: async () => ({ ...event, text: printable(source.redact(event.text)) }),
    }));
  const active: Candidate[] = [];
  /** Runs within one second share a file: each one's output ends where the next one's begins. */
  const outputEnds = new Map<string, number>();
  for (const run of runs.slice(-LOG_ENTRIES_MAX).reverse()) {
    const to = outputEnds.get(run.ulog);
    outputEnds.set(run.ulog, run.offset);
    if (!request.severity.includes(severityOf(run))) continue;
    const isRecent =
      (run.end ?? run).atMs >= request.sinceMs ||
      // A daemon keeps writing to the log of the script that started it.
      (to === undefined && (await isModifiedSince(join(directory, run.ulog), request.sinceMs)));
    if (isRecent)
      active.push({ atMs: run.atMs, complete: () => runEntry(source, moduleId, run, to) });
  }
  return [...events, ...active.reverse()];
}

/** A run's own entry replaces the events that only announce its start and its success. */
function redundancyCheck(runs: readonly RunRecord[]): (event: LogEntry) => boolean {
  const starts = new Set(runs.map(({ script, ulog }) => `Script ${script} > ${ulog}`));
  const minuteOf = (atMs: number): number => Math.floor(atMs / 60_000);
  const ends = new Set(
    runs.flatMap(({ script, end }) => (end ? `${script} ${minuteOf(end.atMs)}` : [])),
  );
  return ({ kind, severity, text, atMs }) =>
    kind === "scriptStarted"
      ? starts.has(text)
      : kind === "scriptEnded" &&
        severity === "S" &&
        ends.has(`${text.split(" ")[1]} ${minuteOf(atMs)}`);
}

async function readEvents(
  { stateDirectory, nodeId }: LogSource,
  moduleId: string,
  sinceMs: number,
): Promise<LogEntry[]> {
  const events: LogEntry[] = [];
  let position = 0;
  for (const path of moduleLogFiles(stateDirectory, moduleId)) {
    if (!(await isModifiedSince(path, sinceMs))) continue;
    const tail = await readTail(path, { bytesMax: EVENT_FILE_BYTES_MAX });
    // The last element is empty, or a line that is still being written.
    for (const line of tail?.bytes.toString().split("\n").slice(0, -1) ?? []) {
      const [, time = "", kind = "", letter, text = ""] = EVENT_LINE.exec(line) ?? [];
      const atMs = Date.parse(time.replace(" ", "T"));
      const severity = atMs >= sinceMs ? Severity.safeParse(letter).data : undefined;
      if (severity === undefined) continue;
      position = atMs === events.at(-1)?.atMs ? position + 1 : 0;
      const id = `${nodeId}/${moduleId}/${atMs}.${position}`;
      events.push({ id, atMs, nodeId, moduleId, severity, kind, text });
    }
  }
  return events;
}

const isModifiedSince = async (path: string, sinceMs: number): Promise<boolean> =>
  // File times are coarser than the clock.
  ((await stat(path).catch(nullIfMissing))?.mtimeMs ?? -Infinity) >= sinceMs - 1_000;

const severityOf = ({ end }: RunRecord): Severity => (end?.failure ? "E" : "S");

const printable = (text: string): string => escapeControls(text).slice(0, TEXT_LENGTH_MAX);

async function runEntry(
  source: LogSource,
  moduleId: string,
  run: RunRecord,
  to: number | undefined,
): Promise<LogEntry> {
  const { nodeId, redact } = source;
  const { script, end } = run;
  return {
    id: `${nodeId}/${moduleId}/${run.id}`,
    atMs: run.atMs,
    nodeId,
    moduleId,
    severity: severityOf(run),
    kind: "scriptRun",
    text: printable(redact(["Script", script, ...run.arguments].join(" "))),
    run: {
      script: printable(script),
      endedAtMs: end?.atMs ?? null,
      exitCode: end?.exitCode ?? null,
      result: end === undefined ? null : printable(redact(end.failure ?? `${script} exited 0`)),
      file: run.ulog,
      ...(await readOutput(source, moduleId, run, to)),
    },
  };
}

async function readOutput(
  { stateDirectory, redact, nowMs }: LogSource,
  moduleId: string,
  { ulog, offset: from, end }: RunRecord,
  to: number | undefined,
): Promise<Pick<ScriptRun, "output" | "omittedBytes">> {
  const path = join(logDirectory(stateDirectory, moduleId), ulog);
  const current = await readTail(path, { bytesMax: OUTPUT_BYTES_MAX, from, to });
  // A file that reached its size limit was emptied, and its end moved to `.1`.
  const isEmptied = current?.offset === 0 && current.bytes.length === 0 && to === undefined;
  const tail =
    (isEmptied ? await readTail(`${path}.1`, { bytesMax: OUTPUT_BYTES_MAX }) : null) ?? current;
  if (tail === null) return { output: [], omittedBytes: 0 };
  const texts = redact(tail.bytes.toString()).split("\n");
  // A file's time has fractions of a millisecond, and the end of a run does not.
  const modifiedAtMs = Math.floor(tail.modifiedAtMs);
  const isPaused = modifiedAtMs <= (end?.atMs ?? 0) || nowMs - modifiedAtMs > PARTIAL_LINE_MS;
  if (texts.at(-1) === "" || !(isPaused || to !== undefined)) texts.pop();
  let position = 0;
  const lines = texts.map((text) => {
    const offset = tail.offset + position;
    position = tail.bytes.indexOf("\n", position) + 1;
    return { offset, text: text.replace(/\r$/, "").split("\t").map(escapeControls).join("\t") };
  });
  const output = lines.slice(-OUTPUT_LINES_MAX);
  return { output, omittedBytes: Math.max(0, (output[0] ?? tail).offset - from) };
}
