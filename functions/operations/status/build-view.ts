/**
 * Derives the status view from records. The view is never stored, so it cannot diverge from them.
 * Health and its explanation come from model/states, as in the CLI and the agents.
 */

import { backupStatus, shiftFacts } from "#model/backup/backup-status.ts";
import { publicClientProblems } from "#model/cloud-vms/public-clients.ts";
import type { Operation } from "#model/contract/agent/commands.ts";
import type { MaintenanceFacts } from "#model/contract/agent/report.ts";
import type { WitnessRow } from "#model/contract/agent/votes.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { AddressView } from "#model/contract/status/address-view.ts";
import type { FailoverSummary } from "#model/contract/status/failover.ts";
import type { Change, ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { withProbeProblems } from "#model/health/probe-problems.ts";
import { hasCode } from "#model/problems/problem.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { balancerOf, balancerProblems, withProbeEvidence } from "#model/states/balancer-probes.ts";
import { cloudArpProblem } from "#model/states/cloud-arp.ts";
import { markSuperseded } from "#model/states/freshness.ts";
import { lostWritesProblems } from "#model/states/lost-writes.ts";
import { newerCopyText } from "#model/states/newer-copy.ts";
import { problemsIn, problemsOf, withoutSymptoms } from "#model/states/problems.ts";
import { releaseProblems } from "#model/states/release-problem.ts";
import { reportedHealth } from "#model/states/reported-health.ts";
import { withSafeAdvice } from "#model/states/safe-advice.ts";
import { isSimulatedNode, sharedHostProblem } from "#model/states/shared-host.ts";
import { areChangingInTurn } from "#model/states/versions-in-turn.ts";
import { disksOf } from "#model/usage/usage-text.ts";
import type {
  ClusterRecord,
  IncumbentRecord,
  NodeRecord,
  ReportRecord,
} from "../../state/records.ts";
import { versionOn, versionsOf } from "../../state/versions/node-versions.ts";
import { newestOf } from "../../state/versions/version-history.ts";
import { currentReport } from "../../witness/current-report.ts";
import { lossOf } from "./loss-view.ts";
import { maintenanceOf } from "./maintenance-view.ts";

export interface ViewSource {
  readonly cluster: ClusterRecord;
  readonly nodes: ReadonlyMap<string, NodeRecord>;
  readonly reports: ReadonlyMap<string, ReportRecord>;
  readonly incumbents: ReadonlyMap<string, IncumbentRecord>;
  readonly witness: ReadonlyMap<string, WitnessRow>;
  readonly addresses: ReadonlyMap<string, AddressView>;
  readonly wanted: ReadonlyMap<string, boolean>;
  readonly operations: readonly Operation[];
  readonly lastFailovers: ReadonlyMap<string, FailoverSummary>;
  /** Of a self-hosted server's machine. */
  readonly bootId?: string | undefined;
  readonly nowMs: number;
}
/** `Omit`, distributed over a union. */
type WithoutRevision<T> = T extends unknown ? Omit<T, "revision"> : never;
/** One separately updated piece of the view: the cluster, a node, a module or an operation. */
export type Part = WithoutRevision<Change>;

/** Every part of the view, in a stable order. */
export function buildParts(source: ViewSource): readonly Part[] {
  const { settings, version, modules } = source.cluster;
  return [
    { part: "cluster", version, settings },
    ...settings.nodes.map((node): Part => nodePart(source, node.id, node.addresses)),
    ...modules.map((module): Part => ({ part: "module", ...modulePart(source, module) })),
    ...source.operations.map((operation): Part => ({ part: "operation", operation })),
  ];
}

/** A newer part replaces the part with the same key. */
export function keyOf(part: Part): string {
  if (part.part === "cluster") return "cluster";
  if (part.part === "operation") return `operation/${part.operation.id}`;
  if (part.part === "removed") return `module/${part.id}`;
  return `${part.part}/${part.id}`;
}

function nodePart(source: ViewSource, id: string, addresses: Record<string, string>): Part {
  const identity = source.nodes.get(id);
  const report = source.reports.get(id);
  const current = currentReport(source.reports, id, source.nowMs);
  const problems =
    current === null ? [] : [...releaseProblems(id, current), ...(current.problems ?? [])];
  const duplicate = recentDuplicate(source, id);
  return {
    part: "node",
    id,
    addresses,
    enrolled: identity !== undefined,
    certificateEndsAtMs: identity?.certificateEndsAtMs ?? null,
    agentVersion: report?.report.agentVersion ?? null,
    capabilities: report?.report.capabilities,
    bootId: report?.report.bootId ?? null,
    instanceId: report?.report.instanceId ?? null,
    lastReportAtMs: report?.receivedAtMs ?? null,
    silent: current === null,
    problems: problems.filter(({ moduleId }) => moduleId === undefined),
    usage: current?.usage,
    machine: report?.report.machine,
    clockOffsetMs: report?.offsetMs ?? null,
    links: report?.report.links ?? [],
    modules: report?.report.modules.map(({ moduleId }) => moduleId) ?? [],
    warnings: [
      ...(report?.report.warnings ?? []),
      ...(duplicate === undefined ? [] : [duplicate.text]),
      ...newerConfiguration(source, id),
    ],
    ...(duplicate?.awaitsOperator && { acceptRemedy: duplicate.text }),
  };
}

/** A restored control plane's configuration may be older, and lack modules that the node runs. */
function newerConfiguration({ cluster, reports }: ViewSource, id: string): readonly string[] {
  const nodeVersion = reports.get(id)?.report.configurationVersion ?? 0;
  if (nodeVersion <= cluster.version) return [];
  return [
    `runs configuration version ${nodeVersion}, newer than the control plane's ` +
      `${cluster.version}, and keeps it until the next configuration change; ` +
      "first check that no module is missing from the control plane",
  ];
}

/** How long the warning about a duplicate machine lasts after its last refused request. */
const DUPLICATE_WARNING_MS = 60_000;

function recentDuplicate({ incumbents, nowMs }: ViewSource, id: string): IncumbentRecord["second"] {
  const second = incumbents.get(id)?.second;
  return second && nowMs - second.atMs <= DUPLICATE_WARNING_MS ? second : undefined;
}

const EXPLANATION_CHARS_MAX = 1000;

function modulePart(
  source: ViewSource,
  configuration: ModuleEntry,
): Omit<ModuleView, "revision" | "part"> {
  const witness = source.witness.get(configuration.id) ?? null;
  const own = configuration.nodes.map((nodeId) => moduleOnNode(source, configuration, nodeId));
  const balancer = balancerOf(source.cluster.settings, configuration.id, own);
  const reported = own.map((node) => ({
    ...node,
    problems: [
      ...(node.problems ?? []),
      ...balancerProblems(balancer, node),
      ...publicClientProblems(
        source.cluster.settings,
        own,
        node,
        source.reports.get(node.nodeId)?.report.machine,
      ),
    ],
  }));
  const nodes = withSafeAdvice(
    withProbeProblems(withoutSymptoms(markSuperseded(witness, reported))),
    (nodeId) => source.reports.get(nodeId)?.report.links ?? [],
  );
  const maintenance = maintenanceOf(configuration.id, source.reports, source.nowMs);
  const stored = source.addresses.get(configuration.id) ?? NO_ADDRESS;
  const address = withProbeEvidence(currentAddress(stored, reported), balancer, reported);
  const lastFailover = source.lastFailovers.get(configuration.id) ?? null;
  const { why, ...health } = reportedHealth({
    mode: configuration.mode,
    nodes,
    witness,
    address,
    areHeartbeatsLost: problemsOf(reported).some(hasCode("heartbeatsLost")),
    isWanted: isWanted(source, configuration.id, nodes),
    isNew: !source.wanted.has(configuration.id),
    isChangingInTurn: areChangingInTurn(configuration, nodes),
    lastFailover,
  });
  const advice =
    (health.health === "Down" || health.mayBeDown) &&
    newerCopyText(configuration.id, witness?.primary ?? null, nodes);
  const since = nodes.map((node) => sinceMs(source, node));
  const backup = source.cluster.backups?.find(({ moduleId }) => moduleId === configuration.id);
  const backupReports = nodes.flatMap(({ nodeId, report }) =>
    report?.backup ? shiftFacts(report.backup, source.reports.get(nodeId)?.offsetMs ?? 0) : [],
  );
  return {
    id: configuration.id,
    ...health,
    why: [why, advice, maintenance && maintenanceText(maintenance)]
      .filter(Boolean)
      .join(" ")
      .slice(0, EXPLANATION_CHARS_MAX),
    configuration: { ...newestOf(source.cluster, configuration), mode: configuration.mode },
    versions: versionsOf(source.cluster, configuration),
    sinceMs: Math.max(configuration.uploadedAtMs, ...since),
    witness:
      witness === null
        ? null
        : {
            epoch: witness.epoch,
            primary: witness.primary,
            inSync: [...witness.inSync],
            grant: witness.grant,
          },
    address,
    nodes,
    lastFailover,
    maintenance,
    backup:
      backup && backupStatus(backup, backupReports, health.health === "Stopped", source.nowMs),
  };
}

const NO_ADDRESS: AddressView = {
  driver: "none",
  address: null,
  wantedNode: null,
  epoch: 0,
  state: "none",
  text: "",
  sinceMs: 0,
};

const maintenanceText = ({ untilMs, by }: MaintenanceFacts): string =>
  `In maintenance until ${utcText(untilMs)} (set by ${by}): automatic actions are disabled.`;

function moduleOnNode(source: ViewSource, entry: ModuleEntry, nodeId: string): ModuleOnNode {
  const { id: moduleId, mode } = entry;
  const record = source.reports.get(nodeId);
  const report = record?.report.modules.find((module) => module.moduleId === moduleId) ?? null;
  const current = currentReport(source.reports, nodeId, source.nowMs);
  const problems =
    current === null ? [] : [...releaseProblems(nodeId, current), ...problemsIn(current, moduleId)];
  const vip = { moduleId, address: report?.vips[0]?.address };
  const arp = current && cloudArpProblem(source.cluster.settings, vip, nodeId, current);
  if (arp) problems.push(arp);
  if (mode === "mirror" && current !== null && hostsControlPlane(source, nodeId))
    problems.push(sharedHostProblem(nodeId));
  // The files stay on a node that has stopped reporting.
  problems.push(...lostWritesProblems(nodeId, report));
  return {
    nodeId,
    report,
    receivedAtMs: record?.receivedAtMs ?? null,
    silent: current === null,
    problems: problems.filter(
      ({ uploadedAtMs }) => uploadedAtMs === undefined || uploadedAtMs >= entry.uploadedAtMs,
    ),
    version: versionOn(source, entry, nodeId),
    disks: current?.usage && disksOf(current.usage, moduleId),
    possibleLoss:
      mode === "mirror"
        ? lossOf(
            moduleId,
            nodeId,
            source.witness.get(moduleId) ?? null,
            source.reports,
            source.nowMs,
          )
        : null,
  };
}

function hostsControlPlane({ bootId, reports, cluster }: ViewSource, nodeId: string): boolean {
  if (bootId === undefined || reports.get(nodeId)?.report.bootId !== bootId) return false;
  return !isSimulatedNode(cluster.settings.nodes.find(({ id }) => id === nodeId)?.addresses ?? {});
}

/** These drivers only repeat the primary's report, so their confirmation expires with it. */
function currentAddress(address: AddressView, nodes: readonly ModuleOnNode[]): AddressView {
  const holder = nodes.find(({ nodeId }) => nodeId === address.wantedNode);
  const isRepeated = address.state === "confirmed" && ["arp", "none"].includes(address.driver);
  if (!isRepeated || holder?.silent !== true) return address;
  return { ...address, state: "unknown", text: `${holder.nodeId} has not reported recently` };
}

/** Without a recorded start or stop request, a running module counts as started. */
function isWanted(source: ViewSource, moduleId: string, nodes: readonly ModuleOnNode[]): boolean {
  const requested = source.wanted.get(moduleId);
  if (requested !== undefined) return requested;
  return nodes.some(({ report }) => report !== null && report.state !== "STOP");
}

/** The node's last change of state or of its service, or else the report after which it fell silent. */
function sinceMs(source: ViewSource, { nodeId, report, silent }: ModuleOnNode): number {
  const record = source.reports.get(nodeId);
  if (record === undefined || report === null) return 0;
  if (silent) return record.receivedAtMs;
  const times = new Map(Object.entries(record.serviceChangedAtMs ?? {}));
  return Math.max(report.sinceMs + record.offsetMs, times.get(report.moduleId) ?? 0);
}
