import type { Command } from "commander";
import { setToUndo, undoArguments } from "#model/backup/undo-restore.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, timeText } from "../shared/terminal.ts";

const PHASES = { detect: "detect", decide: "decide", start: "move and start" } as const;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
const downText = (ms: number | null): string => (ms === null ? "not restored" : seconds(ms));

export function addFailoverCommands(program: Command, session: Session): void {
  const group = program.command("failover").description("list and inspect past failovers");
  group
    .command("ls [module]")
    .description("list failovers, switchovers and starts, newest first")
    .action((moduleId: string | undefined) => list(session, moduleId));
  group
    .command("show")
    .argument("<id>", "an id from `failover ls`, or a module's name for its latest")
    .description("show the cause and timeline of a failover")
    .action((id: string) => show(session, id));
}

async function list(session: Session, only: string | undefined): Promise<void> {
  const api = session.api();
  const modules = only === undefined ? (await api.snapshot()).modules.map(({ id }) => id) : [only];
  const failovers: FailoverSummary[] = [];
  for (const moduleId of modules) {
    const input = { m: moduleId, query: { limit: 1000 } };
    failovers.push(...(await api.call(diagnosticApi.listFailovers, input)).failovers);
  }
  failovers.sort((a, b) => b.startedAtMs - a.startedAtMs);
  if (session.json) return session.terminal.out(JSON.stringify({ failovers }));
  const rows = failovers.map(
    ({ id, startedAtMs, kind, restore, fromNode, toNode, serviceDownMs }) => [
      id,
      timeText(startedAtMs, session.isUtc),
      plain(restore?.text ?? kind),
      fromNode ?? "-",
      toNode,
      downText(serviceDownMs),
    ],
  );
  const header = ["ID", "TIME", "KIND", "FROM", "TO", "SERVICE DOWN"];
  session.terminal.out(rows.length === 0 ? "No failovers." : table(header, rows));
}

async function show(session: Session, idOrModule: string): Promise<void> {
  const api = session.api();
  const { modules } = await api.snapshot();
  const named = modules.find(({ id }) => id === idOrModule);
  const module = named ?? modules.find(({ id }) => id === idOrModule.replace(/-\d+$/, ""));
  const id = named === undefined ? idOrModule : named.lastFailover?.id;
  if (module === undefined || id === undefined) {
    const text = `no failover found for "${plain(idOrModule)}"`;
    throw new CliError(EXIT.notFound, text, "list them with mirrorfarm failover ls");
  }
  const failover = await api.call(diagnosticApi.getFailover, { m: module.id, id });
  session.terminal.out(
    session.json ? JSON.stringify(failover) : render(failover, module, session.isUtc),
  );
}

function render(failover: FailoverPicture, module: ModuleView, isUtc: boolean): string {
  const { id, kind, restore, fromNode, toNode, trigger, writesAtRisk, riskReason } = failover;
  const nodes =
    fromNode === null || fromNode === toNode ? `on ${toNode}` : `from ${fromNode} to ${toNode}`;
  const phases = failover.phases.map(
    ({ kind: phase, fromMs, toMs }) => `${PHASES[phase]} ${seconds(Math.max(0, toMs - fromMs))}`,
  );
  const marks = failover.marks.map(({ offsetMs, offsetErrMs, node, text }) => [
    `${offsetMs < 0 ? "" : "+"}${seconds(offsetMs)}`,
    offsetErrMs === 0 ? "" : `±${offsetErrMs} ms`,
    node ?? "witness",
    plain(text),
  ]);
  const set = setToUndo(module, failover);
  const undo =
    set === undefined ? [] : [`Undo:            mirrorfarm ${undoArguments(module.id, set)}`];
  return [
    `${id}: ${restore === undefined ? `${kind} ${nodes}` : `restore on ${toNode}`}, epoch ${failover.epochBefore} to ${failover.epochAfter}`,
    `Started:         ${timeText(failover.startedAtMs, isUtc)}`,
    `Cause:           ${plain(trigger.reason)}${trigger.resource ? ` (${plain(trigger.resource)})` : ""}`,
    `Service down:    ${downText(failover.serviceDownMs)}${phases.length > 0 ? ` (${phases.join(", ")})` : ""}`,
    ...(restore === undefined
      ? [
          `Writes at risk:  ${writesAtRisk ?? "unknown"}${riskReason ? ` (${plain(riskReason)})` : ""}`,
        ]
      : [`Job:             ${restore.jobId}`, ...undo]),
    "",
    table(["TIME", "CLOCK ERROR", "NODE", "EVENT"], marks),
  ].join("\n");
}
