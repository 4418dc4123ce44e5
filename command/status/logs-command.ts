import { type Command, InvalidArgumentError } from "commander";
import { JournalUnit } from "#model/contract/agent/node-queries.ts";
import {
  ALL_SEVERITIES,
  LOG_ENTRIES_DEFAULT,
  LOG_ENTRIES_MAX,
  type Logs,
} from "#model/contract/diagnostics/logs.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { type LogFilter, localLogReader } from "../local/local-logs.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { LogPrinter } from "./log-printer.ts";

const FOLLOW_MS = 1_000;

type LogsOptions = {
  readonly follow?: boolean;
  readonly node?: string;
  readonly since?: number;
  readonly severity: string;
  readonly unit?: string;
  readonly journal?: boolean;
  readonly limit: number;
};
/** The first call returns the newest entries. Later calls return the entries added since. */
type LogReader = (limit: number) => Promise<Omit<Logs, "cursor">>;

export function addLogsCommand(program: Command, session: Session): void {
  program
    .command("logs [module]")
    .description(
      "show the nodes' module logs, with each script's output and exit code, and a machine's journal",
    )
    .option("-f, --follow", "keep running and print new entries")
    .option("-n, --node <name>", "only this node")
    .option("-u, --unit <name>", "only this unit's entries in the machine's journal", unitOption)
    .option("--journal", "only the machine's journal")
    .option("--no-journal", "leave out the machine's journal")
    .option("--since <time>", "only entries newer than this, such as 90s, 5m or 2d", durationOption)
    .option(
      "--severity <letters>",
      "filter by severity: C E U S I D (critical, error, user, state, info, debug)",
      severityOption,
      ALL_SEVERITIES,
    )
    .option("--limit <count>", "maximum number of entries", limitOption, LOG_ENTRIES_DEFAULT)
    .action(async (moduleId: string | undefined, options: LogsOptions) => {
      const filter = { ...options, journal: journalChoice(moduleId, options) };
      const open = session.local ? localLogReader : clusterReader;
      await show(session, await open(session, moduleId, filter), options);
    });
}

function unitOption(text: string): string {
  if (JournalUnit.safeParse(text).success) return text;
  throw new InvalidArgumentError("Use a unit's name, such as nginx.");
}

function journalChoice(
  moduleId: string | undefined,
  { unit, journal }: LogsOptions,
): LogFilter["journal"] {
  if (unit === undefined && journal !== true)
    return moduleId !== undefined && journal !== false ? "with" : undefined;
  if (journal === false) throw new CliError(EXIT.usage, "--unit excludes --no-journal");
  if (moduleId !== undefined) return "only";
  throw new CliError(EXIT.usage, "--unit and --journal need the name of a machine's module");
}

function severityOption(text: string): string {
  if (/^[CEUSID]{1,6}$/i.test(text)) return text.toUpperCase();
  throw new InvalidArgumentError(`Use letters of ${ALL_SEVERITIES}, such as CE.`);
}

function limitOption(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= LOG_ENTRIES_MAX) return Number(text);
  throw new InvalidArgumentError(`Use an integer from 1 to ${LOG_ENTRIES_MAX}.`);
}

async function clusterReader(
  session: Session,
  moduleId: string | undefined,
  { node, since, severity, journal, unit }: LogFilter,
): Promise<LogReader> {
  const api = session.api();
  const c = await api.cluster();
  let cursor: string | undefined;
  return async (limit) => {
    const query = {
      severity,
      module: moduleId,
      node,
      withinMs: since,
      limit,
      cursor,
      journal,
      unit,
    };
    const logs = await api.call(diagnosticApi.logs, { c, query });
    cursor = logs.cursor;
    return logs;
  };
}

async function show(session: Session, read: LogReader, options: LogsOptions): Promise<void> {
  const { terminal } = session;
  const printer = new LogPrinter(session.isUtc);
  let logs = await read(options.limit);
  const oldestMs = logs.isTruncated ? (logs.entries[0]?.atMs ?? 0) : 0;
  if (logs.isTruncated && options.follow !== true) {
    terminal.err(`showing the newest ${logs.entries.length} entries`);
  }
  for (let warned: readonly string[] = []; ;) {
    // Responses overlap, so skip the older entries that --limit excluded from the first one.
    for (const entry of logs.entries.filter(({ atMs, run }) => atMs >= oldestMs || run)) {
      const lines = printer.newLines(entry);
      if (lines.length > 0) terminal.out(session.json ? JSON.stringify(entry) : lines.join("\n"));
    }
    const warnings = logs.missing.map(({ text }) => plain(text));
    for (const text of warnings) if (!warned.includes(text)) terminal.err(text);
    warned = warnings;
    if (options.follow !== true) break;
    await pause(FOLLOW_MS, terminal.signal);
    logs = await read(LOG_ENTRIES_MAX).catch(keepFollowing);
    if (logs.isTruncated) terminal.err("some entries were skipped: the logs grow too fast");
  }
  if (logs.entries.length > 0) return;
  if (logs.missing.length > 0) session.setStatus(EXIT.unreachable);
  else terminal.err(emptyText(options));
}

function emptyText({ unit, journal, node }: LogsOptions): string {
  if (unit === undefined && journal !== true) return "no log entries";
  const entries = unit === undefined ? "journal entries" : `journal entries of the unit ${unit}`;
  return node === undefined
    ? `no ${entries} in a running machine`
    : `no ${entries} on ${node}; only the node that runs a machine has its journal`;
}

/** Turns an unreachable control plane into a warning, so that `--follow` survives its restart. */
function keepFollowing(cause: unknown): Omit<Logs, "cursor"> {
  if (!(cause instanceof CliError) || !cause.isTransient) throw cause;
  const missing = { nodeId: "control-plane", reason: "unreachable", text: cause.message } as const;
  return { entries: [], isTruncated: false, missing: [missing] };
}
