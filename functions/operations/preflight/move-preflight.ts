/** Checks whether a node can become a mirror's new secondary. Changes nothing. */

import { agentSupports } from "#model/contract/agent/capabilities.ts";
import {
  addressDriverOf,
  type ModuleEntry,
  type Move,
} from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { CopyFacts, TargetFacts } from "#model/contract/jobs/moves.ts";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { conflictsWith } from "#model/module/fit.ts";
import { isReachedOnlyAtVips } from "#model/module/port-scope.ts";
import { settingOf } from "#model/module/variables.ts";
import { hasCode, hasTrait } from "#model/problems/problem.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { lostWritesProblems } from "#model/states/lost-writes.ts";
import { divergenceIn } from "#model/states/problems.ts";
import { scopeOf } from "#model/units/standby/manifest-scope.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { isReportStale } from "../../witness/reports.ts";
import { cloudArpRefusal } from "../configuration/cloud-arp-refusal.ts";
import { storedConfig, type ValidateModule } from "../configuration/configure.ts";
import { askNode, unansweredFailure } from "../diagnostics/ask-nodes.ts";
import type { Preflights } from "./preflights.ts";

/** Includes `confcheck`. For a request that cannot be resumed, which must hold both queries. */
const TARGET_MS_MAX = 15_000;

export interface MoveDeps {
  readonly cp: ControlPlane;
  readonly validateModule: ValidateModule;
  readonly preflights: Preflights;
}

export interface MoveCandidate extends Move {
  readonly cluster: ClusterRecord;
  readonly module: ModuleEntry;
  readonly view: ModuleView;
  readonly remaining: string;
  readonly signal: AbortSignal;
  readonly resumeKey?: string | undefined;
}

/** `notes` are for the operator. With `manifest`, the move first installs the application. */
export type MoveFindings = {
  readonly notes: string[];
  readonly manifest: ManifestScope | undefined;
};

export async function movePreflight(
  deps: MoveDeps,
  move: MoveCandidate,
): Promise<Result<MoveFindings, ApiFailure>> {
  const { cluster, module, remaining, to } = move;
  const refuse = (obstacles: readonly string[]): Result<never, ApiFailure> => {
    const text = `cannot move ${module.id} to ${to}: ${obstacles.join("; ")}`;
    return err(
      failure("refused", text, "nothing was changed: correct this, or choose another node"),
    );
  };
  const config = await storedConfig(deps.cp, deps.validateModule, module.sha256);
  if (!config.ok) return refuse([config.error]);
  const leaving = move.view.nodes.find(({ nodeId }) => nodeId === move.from);
  const [lost] = lostWritesProblems(move.from, leaving?.report ?? null);
  if (lost !== undefined && leaving?.silent === false) {
    return err(failure("refused", `cannot move ${module.id}: ${lost.text}`, lost.remedy));
  }
  const divergence = divergenceIn(move.view.nodes);
  if (divergence !== undefined) {
    const text = `cannot move ${module.id}: ${divergence.text}`;
    return err(failure("refused", text, divergence.remedy));
  }
  const known = [
    ...(await nodeObstacles(deps.cp, move)),
    ...(await moduleConflicts(deps, move, config.value)),
  ];
  if (known.length > 0) return refuse(known);
  const isSynced = settingOf(config.value, "STANDBY_SYNC") && (await haveManifests(deps.cp, move));
  const [checked, findings] = await Promise.all([
    queryBothNodes(deps.cp, move, isSynced),
    deps.preflights.checkStandby(cluster.settings, module.id, [remaining, to], to),
  ]);
  const red = findings.filter(({ outcome }) => outcome === "red").map(({ text }) => text);
  if (!checked.ok)
    return Array.isArray(checked.error) ? refuse([...checked.error, ...red]) : err(checked.error);
  if (red.length > 0) return refuse(red);
  const notes = [...checked.value, ...preferenceNotes(config.value, move)];
  if (lost !== undefined) {
    notes.push(
      `${lost.text}. They stay in .mirrorfarm-aside there, but status will not show them.`,
    );
  }
  if (leaving?.report?.problems?.some(hasCode("diverged"))) {
    notes.push(
      `${move.from} has a diverged history. Its files stay there, but status will not show them.`,
    );
  }
  return ok({
    notes,
    manifest: isSynced ? scopeOf(config.value) : undefined,
  });
}

async function haveManifests(
  cp: ControlPlane,
  { cluster, view, to }: MoveCandidate,
): Promise<boolean> {
  for (const nodeId of [view.witness?.primary ?? to, to]) {
    const record = (await cp.reports.read(cluster.settings.id, nodeId))?.value;
    if (record === undefined || !agentSupports(record.report, "manifest")) return false;
  }
  return true;
}

async function nodeObstacles(cp: ControlPlane, move: MoveCandidate): Promise<string[]> {
  const { cluster, module, view, remaining, to } = move;
  const { id: clusterId, nodes, networks } = cluster.settings;
  const record = (await cp.reports.read(clusterId, to))?.value;
  if (record === undefined) return [`${to} has not joined the cluster`];
  if (isReportStale(record, cp.clock.nowMs())) return [`${to} is not reporting`];
  const { system, problems = [] } = record.report;
  if (system === "windows") return ["a mirror needs Linux"];
  const pair = nodes.filter(({ id }) => id === remaining || id === to);
  if (!networks.some((name) => pair.every(({ addresses }) => name in addresses))) {
    return [`${remaining} and ${to} have no network in common`];
  }
  const running = view.nodes.find(({ nodeId }) => nodeId === remaining)?.report?.archiveSha256;
  if (running !== undefined && running !== module.sha256) {
    return [`${remaining} does not run version ${module.version} yet: restart the module`];
  }
  return problems.filter(hasTrait("blocksMove")).map(({ text }) => text);
}

async function moduleConflicts(
  { cp, validateModule }: MoveDeps,
  { cluster, module, to }: MoveCandidate,
  config: ModuleConfig,
): Promise<string[]> {
  const conflicts: string[] = [];
  for (const { id, sha256 } of cluster.modules.filter(({ nodes }) => nodes.includes(to))) {
    const other = await storedConfig(cp, validateModule, sha256);
    if (!other.ok) continue;
    conflicts.push(...conflictsWith({ id: module.id, config }, [{ id, config: other.value }]));
    const both = [
      { id: module.id, config },
      { id, config: other.value },
    ];
    if (both.every((one) => isReachedOnlyAtVips(one, cluster.settings))) continue;
    // Without addresses of their own, the modules would listen on and block the same port.
    const port = config.service.ports.find((candidate) =>
      other.value.service.ports.includes(candidate),
    );
    if (port !== undefined) conflicts.push(`module ${id} already uses port ${port} there`);
  }
  return conflicts;
}

/** Queries the remaining node and the target. Returns notes. The error is obstacles or `inProgress`. */
export async function queryBothNodes(
  cp: ControlPlane,
  { cluster: { settings }, module, remaining, to, signal, resumeKey }: Omit<MoveCandidate, "view">,
  isBeforeSync: boolean,
): Promise<Result<string[], string[] | ApiFailure>> {
  const { id: clusterId, timers } = settings;
  const { modules = [] } = (await cp.reports.read(clusterId, remaining))?.value.report ?? {};
  const address = modules.find(({ moduleId }) => moduleId === module.id)?.vips[0]?.address;
  const arp = await cloudArpRefusal(cp, settings, { moduleId: module.id, address, nodes: [to] });
  if (arp !== null) return err([`${arp.message} (${arp.remedy})`]);
  const measure = () => ({ kind: "moveSource", moduleId: module.id, peer: to }) as const;
  const measured = await askNode(
    cp,
    { clusterId, signal, resumeKey, question: measure, answer: CopyFacts },
    remaining,
  );
  if (!measured.ok)
    return err(
      measured.error.isWorking ? unansweredFailure(measured.error) : [measured.error.text],
    );
  const source = measured.value.value;
  const isAddressRouted = addressDriverOf(settings, module.id).driver !== "arp";
  const check = () =>
    ({
      kind: "moveTarget",
      module,
      timers,
      isAddressRouted,
      source,
      isBeforeSync,
      peer: remaining,
    }) as const;
  const checked = await askNode(
    cp,
    { clusterId, signal, resumeKey, question: check, answer: TargetFacts, waitMs: TARGET_MS_MAX },
    to,
  );
  if (!checked.ok)
    return err(checked.error.isWorking ? unansweredFailure(checked.error) : [checked.error.text]);
  const { occupied, blockedPorts } = checked.value.value;
  const obstacles = [
    ...portObstacles(remaining, to, source.blockedPorts),
    ...portObstacles(to, remaining, blockedPorts),
    ...checked.value.value.obstacles,
  ];
  if (obstacles.length > 0) return err(obstacles);
  const notes: string[] = [];
  if (occupied.length > 0) {
    notes.push(
      `${to} already has files in ${occupied.join(", ")}. Those that differ are set aside: see mirrorfarm replication aside ls ${module.id}.`,
    );
  }
  if (source.isPartial) {
    const size = bytesText(source.sizes.reduce((sum, { bytes }) => sum + bytes, 0));
    notes.push(`Not all files could be measured in time. ${to} needs more than ${size} free.`);
  }
  return ok(notes);
}

function portObstacles(from: string, to: string, ports: readonly string[] = []): string[] {
  if (ports.length === 0) return [];
  return [
    `${from} cannot reach ${ports.join(", ")} on ${to} (run mirrorfarm node check on ${from} for the remedy)`,
  ];
}

function preferenceNotes({ service: { defaultPrim } }: ModuleConfig, { from, to }: Move): string[] {
  const preferred = defaultPrim.kind === "node" ? defaultPrim.node : null;
  if (preferred === from) return [`defaultprim names ${from}, and has no effect after the move.`];
  return preferred === to ? [`defaultprim names ${to}, which takes over once it is in sync.`] : [];
}
