import { BACKUP_STYLES, backupErrorText, lastBackupText } from "#model/backup/backup-status.ts";
import { setToUndo, undoArguments } from "#model/backup/undo-restore.ts";
import { endpointText } from "#model/contract/cluster/configuration.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { ClusterSnapshot, ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { trafficShares } from "#model/farm/traffic-shares.ts";
import { describeProbe, probeResults } from "#model/health/probe-results.ts";
import { insideText } from "#model/machine/inside-text.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { HEALTH_STYLES, healthLabel } from "#model/states/module-health.ts";
import { describeNodeState } from "#model/states/node-state.ts";
import { type LocatedProblem, problemsOf } from "#model/states/problems.ts";
import { jobAdvice } from "#model/states/safe-advice.ts";
import { stateViewOf } from "#model/states/state-view.ts";
import { areChangingInTurn } from "#model/states/versions-in-turn.ts";
import { remainingAddresses } from "../cloud/address/remaining-address.ts";
import { HEALTH_EXIT } from "../shared/exit.ts";
import { age, plain, table, toned } from "../shared/terminal.ts";
import { usageTable } from "./render-usage.ts";

/** The row of a module on one node: module, node, state, since, epoch, why. */
export function nodeRow(
  moduleId: string,
  node: Omit<ModuleOnNode, "receivedAtMs" | "possibleLoss">,
  nowMs: number,
  /** The node's share of a farm's new connections, from 0 to 1. */
  share: number | null = null,
): readonly string[] {
  const { nodeId, report, silent, problems = [] } = node;
  if (report === null)
    return [moduleId, nodeId, problems.length > 0 ? "not loaded" : "no report yet", "", "", ""];
  const display = describeNodeState(stateViewOf(node));
  const epoch = report.quorum === null ? "" : `${report.quorum.epoch}`;
  const percent = share === null || share === 0 ? "" : ` ${Math.round(100 * share)} %`;
  const state = toned(display.tone, `${display.shape} ${display.word}${percent}`);
  const why = silent ? "no recent report" : plain(report.why);
  return [moduleId, nodeId, state, age(report.sinceMs, nowMs), epoch, why];
}

export const NODE_HEADER = ["MODULE", "NODE", "STATE", "SINCE", "EPOCH", "REASON"] as const;

function moduleRow(module: ModuleView, nowMs: number): readonly string[] {
  const { address } = module;
  const health = toned(HEALTH_STYLES[module.health].tone, healthLabel(module));
  const where = address.state === "none" ? "" : `${address.address ?? ""} ${address.state}`.trim();
  return [module.id, health, age(module.sinceMs, nowMs), where, plain(module.why)];
}

/** A problem and its remedy. `where` names the node, the module, or both. */
export function problemLine(where: string, { impact, text, remedy }: NodeProblem): string {
  const next = remedy === undefined ? "" : ` -> ${plain(remedy)}`;
  return `${toned(impact === "service" ? "error" : "warning", where)}: ${plain(text)}${next}`;
}

/** Leaves out node-level problems, which are printed once for the node. */
function moduleProblemLines({ modules, nodes }: ClusterSnapshot): string[] {
  const isOfNode = ({ nodeId, text }: LocatedProblem): boolean =>
    nodes.some(
      ({ id, problems }) => id === nodeId && problems?.some((other) => other.text === text),
    );
  return modules.flatMap((module) =>
    problemsOf(module.nodes)
      .filter((problem) => !isOfNode(problem))
      .map((problem) => problemLine(`${module.id}@${problem.nodeId}`, problem)),
  );
}

function versionLine({ id, nodes, configuration, job }: ModuleView): string {
  const versions = nodes.map(({ nodeId, version, report, silent }) => {
    const pending = version?.pending ? ` (pending: ${version.pending})` : "";
    return `${nodeId} version ${version?.running ?? report?.configurationVersion ?? "none"}${pending}${silent && report !== null ? " (last reported)" : ""}`;
  });
  const isPending = nodes.some(
    ({ version, silent }) => !silent && version?.running && version.pending,
  );
  const isBehind = nodes.some(({ report }) => report?.archiveSha256 !== configuration.sha256);
  const remedy =
    isBehind && areChangingInTurn(configuration, nodes)
      ? "wait for the upgrade, or continue a stopped one with mirrorfarm upgrade"
      : `mirrorfarm module restart ${id}`;
  return `${id}: ${versions.join(", ")}${isPending && job === undefined ? ` -> ${remedy}` : ""}`;
}

function backupLines({ id, backup, configuration }: ModuleView, nowMs: number): string[] {
  if (configuration.mode !== "mirror") return [];
  if (backup === undefined)
    return [`${id}: ${toned("warning", "no backups")} -> mirrorfarm backup enable ${id} --to URL`];
  const { tone, word } = BACKUP_STYLES[backup.state];
  const problem = backupErrorText(backup, nowMs) ?? backup.check?.warning;
  const error = problem === undefined ? "" : `: ${plain(problem)}`;
  return [`${id}: ${toned(tone, word)}, ${lastBackupText(backup, nowMs)}${error}`];
}

/** A restore is named until the primary changes again. */
function restoreLines(module: ModuleView, nowMs: number): string[] {
  const { id, lastFailover: last } = module;
  if (last?.restore === undefined) return [];
  const set = setToUndo(module, last);
  const undo = set === undefined ? "" : ` -> to undo: mirrorfarm ${undoArguments(id, set)}`;
  return [`${id}: ${plain(last.restore.text)}, ${age(last.startedAtMs, nowMs)} ago${undo}`];
}

/** Only a primary has writes. An idle mirror gets no line. */
function trafficLines({ id, nodes }: ModuleView): string[] {
  return nodes.flatMap(({ nodeId, report, silent }) => {
    const { bytesPerSecond = 0, sentBytesPerSecond } = report?.replication?.traffic ?? {};
    if (silent || bytesPerSecond === 0 || sentBytesPerSecond === undefined) return [];
    const [written, sent] = [bytesText(bytesPerSecond), bytesText(sentBytesPerSecond)];
    return [`${id}@${nodeId}: ${written}/s written, ${sent}/s sent`];
  });
}

const isHealthy = ({ modules, nodes }: ClusterSnapshot): boolean =>
  modules.every(
    (one) =>
      one.health === "Protected" && one.maintenance === null && problemsOf(one.nodes).length === 0,
  ) &&
  nodes.every(
    ({ silent, warnings, problems = [] }) => !silent && warnings.length + problems.length === 0,
  );

/** What a healthy module may still need. */
function attentionLines(module: ModuleView, nowMs: number): string[] {
  const { backup, nodes } = module;
  const isBackedUp =
    backup !== undefined &&
    BACKUP_STYLES[backup.state].tone === "success" &&
    backup.check?.warning === undefined;
  return [
    ...(isBackedUp ? [] : backupLines(module, nowMs)),
    ...(setToUndo(module, module.lastFailover) ? restoreLines(module, nowMs) : []),
    ...(nodes.some(({ version }) => version?.pending) ? [versionLine(module)] : []),
  ];
}

function endpointLines({ cluster, modules }: ClusterSnapshot): string[] {
  const endpoints = (cluster.settings.endpoints ?? [])
    .filter(({ module }) => modules.some(({ id }) => id === module))
    .map(
      (one) =>
        `${one.module}: ${plain(endpointText(one))} (${one.isPublic ? "public" : "private"})`,
    );
  return endpoints.length === 0 ? [] : ["", "ENDPOINTS", ...endpoints];
}

/** With `isBrief`, a healthy cluster gets only the table of its modules. */
export function renderStatus(snapshot: ClusterSnapshot, isBrief = false): string {
  const { modules, nodes, serverTimeMs: nowMs, clusterId } = snapshot;
  const silent = nodes.filter((node) => node.silent).map(({ id }) => id);
  const online = `${nodes.length - silent.length} of ${nodes.length} nodes reporting`;
  const lines = [
    `${clusterId}: ${online}${silent.length > 0 ? `; not reporting: ${silent.join(", ")}` : ""}`,
  ];
  for (const { id, warnings, problems = [] } of nodes) {
    for (const problem of problems) lines.push(problemLine(id, problem));
    for (const text of warnings) lines.push(toned("warning", `${id}: ${plain(text)}`));
  }
  const installed = modules.map(({ id }) => id);
  const unused = snapshot.cluster.settings.endpoints?.filter(
    (one) => !installed.includes(one.module),
  );
  for (const line of remainingAddresses({ id: clusterId, endpoints: unused }))
    lines.push(toned("warning", line));
  if (modules.length === 0) {
    if (nodes.some(({ usage }) => usage !== undefined)) lines.push("", usageTable(nodes));
    const advice = "No modules. Run mirrorfarm protect, or mirrorfarm module install FILE.safe";
    return [...lines, "", advice].join("\n");
  }
  const rows = modules.map((module) => moduleRow(module, nowMs));
  lines.push("", table(["MODULE", "HEALTH", "SINCE", "ADDRESS", "REASON"], rows));
  lines.push(...new Set(modules.flatMap(({ job }) => (job ? plain(jobAdvice(job)) : []))));
  if (isBrief && isHealthy(snapshot)) {
    const attention = modules.flatMap((module) => attentionLines(module, nowMs));
    return [
      ...lines,
      ...endpointLines(snapshot),
      ...(attention.length > 0 ? ["", ...attention] : []),
    ].join("\n");
  }
  const onNodes = modules.flatMap((module) => {
    const shares = trafficShares(module.nodes);
    return module.nodes.map((node) => nodeRow(module.id, node, nowMs, shares.get(node.nodeId)));
  });
  lines.push("", table(NODE_HEADER, onNodes));
  lines.push(...endpointLines(snapshot));
  const probes = modules.flatMap((module) =>
    probeResults(module.nodes).flatMap((probe) => {
      const { target, switchover } = probe;
      const action =
        switchover === undefined || switchover.state === "off" ? [] : [switchover.text];
      return [describeProbe(probe), ...action].map(
        (text) => `${module.id}@${target}: ${plain(text)}`,
      );
    }),
  );
  if (probes.length > 0) lines.push("", "PROBES", ...probes);
  const machines = modules.flatMap(({ id, nodes: own }) =>
    own.flatMap(({ nodeId, report, silent }) =>
      report?.machine?.inside && !silent
        ? `${id}@${nodeId}: ${plain(insideText(report.machine.inside, report.machine.networkMode, nowMs))}`
        : [],
    ),
  );
  if (machines.length > 0) lines.push("", "MACHINES", ...machines);
  const traffic = modules.flatMap(trafficLines);
  if (traffic.length > 0) lines.push("", "REPLICATION", ...traffic);
  lines.push("", usageTable(nodes));
  const backups = modules.flatMap((module) => [
    ...backupLines(module, nowMs),
    ...restoreLines(module, nowMs),
  ]);
  if (backups.length > 0) lines.push("", "BACKUPS", ...backups);
  lines.push("", "VERSIONS", ...modules.map(versionLine));
  const problems = moduleProblemLines(snapshot);
  if (problems.length > 0) lines.push("", "PROBLEMS", ...problems);
  return lines.join("\n");
}

/** `status --exit-code` for the worst health. A module stopped by an operator counts as healthy. */
export function healthExit(modules: readonly Pick<ModuleView, "health" | "starting">[]): number {
  if (modules.some(({ starting }) => starting)) return HEALTH_EXIT.down;
  const healths = new Set(modules.map(({ health }) => health));
  if (healths.has("Down") || healths.has("Failing over") || healths.has("Unknown")) {
    return HEALTH_EXIT.down;
  }
  if (healths.has("Unprotected") || healths.has("Recovering")) return HEALTH_EXIT.unprotected;
  return HEALTH_EXIT.protected;
}
