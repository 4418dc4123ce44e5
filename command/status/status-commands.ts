import type { Command } from "commander";
import { backupErrorText, failureOf, lastBackupText } from "#model/backup/backup-status.ts";
import type { NodeReport } from "#model/contract/agent/report.ts";
import type { ListedJob } from "#model/contract/routes/job-list.ts";
import type { QueryInput } from "#model/contract/routes/request.ts";
import { statusApi } from "#model/contract/routes/status.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { didYouMean } from "#model/module/problem.ts";
import { lostWritesProblems } from "#model/states/lost-writes.ts";
import { problemsIn } from "#model/states/problems.ts";
import { localHealth } from "#model/states/reported-health.ts";
import { waitingJobs, waitingLine } from "../job/job-list.ts";
import { localAgent } from "../local/local-agent.ts";
import { CliError, EXIT, HEALTH_EXIT } from "../shared/exit.ts";
import { optionDuration } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, timeText } from "../shared/terminal.ts";
import { limitOption, severityOption } from "./event-options.ts";
import { fleetStatus, withFleetFilters } from "./fleet-status.ts";
import { withLocalChoice } from "./local-choice.ts";
import { recoveryOf } from "./local-findings.ts";
import { healthExit, NODE_HEADER, nodeRow, problemLine, renderStatus } from "./render-status.ts";
import { usageTable } from "./render-usage.ts";
import { restoreLine, unfinishedRestores } from "./restore-status.ts";

const WATCH_MS = 1_000;
const FOLLOW_MS = 1_000;
/** ECMA-48: home and clear; `?2026` draws the frame in one go where the terminal can. */
const [BEGIN, END] = ["\u001b[?2026h\u001b[H\u001b[2J", "\u001b[?2026l"];

type StatusOptions = { all?: boolean; verbose?: boolean; watch?: boolean; exitCode?: boolean };

export function addStatusCommands(program: Command, session: Session): void {
  withFleetFilters(program.command("status"))
    .alias("state")
    .argument("[module]", "show only this module and its nodes")
    .description("show module health and node states")
    .option("--all", "show one line per cluster, worst health first")
    .option("--verbose", "on a terminal, also show the details of a healthy cluster")
    .option("-w, --watch", "keep running and show every change")
    .option(
      "--exit-code",
      "exit 0 if all modules are protected, 10 if any is unprotected, 20 if any is down, failing over or unknown",
    )
    .action(async (moduleId: string | undefined, options: StatusOptions) => {
      if (moduleId !== undefined && (options.all === true || session.local))
        throw new CliError(EXIT.usage, "--all and --local take no module");
      if (options.all === true) await fleetStatus(session, options);
      else if (session.local) await localStatus(session, options);
      else await clusterStatus(session, moduleId, options);
    });
  program
    .command("events")
    .description("show the event log, oldest first")
    .option("-f, --follow", "keep running and print new events")
    .option("--since <time>", "only events newer than this, such as 90s, 5m, 1h or 2d")
    .option("-m, --module <name>", "filter by module")
    .option("-n, --node <name>", "filter by node")
    .option(
      "--severity <letters>",
      "filter by severity: C E U S I D (critical, error, user, state, info, debug)",
      severityOption,
    )
    .option("--limit <count>", "maximum number of events", limitOption, "50")
    .action((options: EventOptions) => showEvents(session, options));
}

async function localStatus(session: Session, options: { exitCode?: boolean }): Promise<void> {
  const { terminal } = session;
  const status = await localAgent(session).status();
  if (options.exitCode === true) session.setStatus(localExit(status.report));
  if (session.json) {
    terminal.out(JSON.stringify(status));
    return;
  }
  const rows = status.report.modules.map((report) => {
    const { moduleId } = report;
    return nodeRow(moduleId, { nodeId: status.nodeId, report, silent: false }, terminal.nowMs());
  });
  for (const text of status.report.warnings ?? []) terminal.out(plain(text));
  terminal.out(rows.length === 0 ? "No modules on this node." : table(NODE_HEADER, rows));
  terminal.out(`\n${usageTable([{ id: status.nodeId, usage: status.report.usage }])}`);
  for (const problem of status.report.problems ?? []) {
    terminal.out(problemLine(problem.moduleId ?? status.nodeId, problem));
  }
  for (const module of status.report.modules) {
    const { moduleId, backup } = module;
    if (backup?.attempt != null) {
      const last = lastBackupText(backup, terminal.nowMs());
      const error = backupErrorText({ ...backup, ...failureOf(backup) }, terminal.nowMs());
      terminal.out(plain(`${moduleId}: ${last}, as far as this node knows. ${error ?? ""}`.trim()));
    }
    const problems = problemsIn({ ...status.report, problems: [] }, moduleId);
    problems.push(...lostWritesProblems(status.nodeId, module, session.localCli));
    for (const problem of problems)
      terminal.out(problemLine(moduleId, withLocalChoice(problem, session.localCli)));
  }
  for (const module of status.report.modules) {
    const recovery = recoveryOf(status, module, session.localCli);
    if (recovery !== null)
      terminal.out(["", ...recovery.warnings, `  ${recovery.command}`].map(plain).join("\n"));
  }
}

function localExit(node: NodeReport): number {
  if (node.problems?.some(({ impact }) => impact === "service")) return HEALTH_EXIT.down;
  return healthExit(node.modules.map((module) => ({ health: localHealth(node, module) })));
}

function narrowed(snapshot: ClusterSnapshot, moduleId: string | undefined): ClusterSnapshot {
  if (moduleId === undefined) return snapshot;
  const module = snapshot.modules.find(({ id }) => id === moduleId);
  if (module === undefined) {
    const hint = didYouMean(
      moduleId,
      snapshot.modules.map(({ id }) => id),
    );
    throw new CliError(
      EXIT.notFound,
      plain(`module ${moduleId} not found in cluster ${snapshot.clusterId}${hint}`),
    );
  }
  const nodes = snapshot.nodes.filter(({ id }) => module.configuration.nodes.includes(id));
  return { ...snapshot, modules: [module], nodes };
}

type Status = ClusterSnapshot & { readonly waitingJobs?: readonly ListedJob[] };

function statusText(status: Status, isBrief = false): string {
  const waiting = status.waitingJobs?.map(waitingLine);
  return [renderStatus(status, isBrief), ...(waiting ? ["", "WAITING JOBS", ...waiting] : [])].join(
    "\n",
  );
}

async function clusterStatus(
  session: Session,
  moduleId: string | undefined,
  options: StatusOptions,
): Promise<void> {
  const { terminal } = session;
  const api = session.api();
  const read = async (): Promise<Status> => {
    const snapshot = narrowed(await api.snapshot(), moduleId);
    const waiting = await waitingJobs(api, snapshot.clusterId, moduleId);
    return waiting.length === 0 ? snapshot : { ...snapshot, waitingJobs: waiting };
  };
  const snapshot = await read();
  if (options.watch === true) await watch(session, read, snapshot);
  const isBrief = terminal.isScreen && options.verbose !== true && moduleId === undefined;
  terminal.out(session.json ? JSON.stringify(snapshot) : statusText(snapshot, isBrief));
  const restores = (await unfinishedRestores(api, snapshot)).filter(
    ({ subject }) => moduleId === undefined || subject === moduleId,
  );
  for (const job of session.json ? [] : restores) terminal.out(`\n${restoreLine(job)}`);
  const isStoppedByRestore = snapshot.modules.some(
    ({ id, health, failedRestore }) =>
      health === "Stopped" &&
      (failedRestore?.lacksData || restores.some(({ subject }) => subject === id)),
  );
  if (options.exitCode === true)
    session.setStatus(isStoppedByRestore ? HEALTH_EXIT.down : healthExit(snapshot.modules));
}

/** Until Ctrl-C. On a screen the whole status is redrawn; in a pipe each change is one line. */
async function watch(session: Session, read: () => Promise<Status>, first: Status): Promise<never> {
  const { terminal } = session;
  let shown = "";
  for (let snapshot = first; ;) {
    const text = session.json
      ? JSON.stringify({ modules: snapshot.modules, nodes: snapshot.nodes })
      : statusText(snapshot);
    if (terminal.isScreen && !session.json) terminal.out(`${BEGIN}${text}${END}`);
    else if (text !== shown) terminal.out(text);
    shown = text;
    await pause(WATCH_MS, terminal.signal);
    try {
      snapshot = await read();
    } catch (cause) {
      // Keep watching during a control plane outage, and mark the output as stale.
      if (!(cause instanceof CliError) || !cause.isTransient) throw cause;
      terminal.err(
        `stale since ${new Date(snapshot.serverTimeMs).toISOString()}: ${cause.message}`,
      );
    }
  }
}

type EventOptions = {
  readonly follow?: boolean;
  readonly since?: string;
  readonly module?: string;
  readonly node?: string;
  readonly severity?: string;
  readonly limit: string;
};

async function showEvents(session: Session, options: EventOptions): Promise<void> {
  const { terminal } = session;
  const api = session.api();
  const sinceMs = options.since === undefined ? null : optionDuration(options.since);
  if (options.since !== undefined && sinceMs === null) {
    throw new CliError(
      EXIT.usage,
      `invalid --since "${options.since}": expected a duration, such as 90s, 5m, 1h or 2d`,
    );
  }
  const { module, node, severity, limit } = options;
  let query: QueryInput<typeof statusApi.events> = { limit: Number(limit), module, node, severity };
  const oldestMs = sinceMs === null ? 0 : terminal.nowMs() - sinceMs;
  for (;;) {
    const { events, lastSeq } = await api.call(statusApi.events, { query });
    for (const event of events.filter(({ atMs }) => atMs >= oldestMs)) {
      terminal.out(session.json ? JSON.stringify(event) : eventLine(event, session.isUtc));
    }
    if (options.follow !== true) return;
    query = { ...query, after: lastSeq, limit: 500 };
    await pause(FOLLOW_MS, terminal.signal);
  }
}

function eventLine(
  { atMs, severity, moduleId, nodeId, text }: EventRecord,
  isUtc: boolean,
): string {
  const where = [moduleId, nodeId].filter((part) => part !== undefined).join("@");
  return `${timeText(atMs, isUtc)} ${severity} ${where === "" ? "-" : where} ${plain(text)}`;
}
