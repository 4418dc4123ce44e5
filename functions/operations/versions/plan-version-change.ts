/** Which version a command applies, and which nodes stop and start for it in which order. Pure. */
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { VersionHistory } from "../../state/records.ts";
import { previousVersion } from "../../state/versions/version-history.ts";
import { nodesProblem } from "../configuration/configure.ts";
import { divergenceRefusal } from "../status/reported-problems.ts";

export interface NodeVersionState {
  readonly id: string;
  readonly isUnreachable: boolean;
  readonly isRunning: boolean;
  /** The application is up, and the node is not drained. */
  readonly isReady?: boolean;
  /** Stopped with `module stop --node`, so a version change does not start it. */
  readonly isStoppedByOperator: boolean;
  readonly isHeld: boolean;
  readonly hasModule: boolean;
  readonly sha256: string | undefined;
}

export interface ModuleVersionState {
  readonly active: ModuleEntry;
  readonly history: VersionHistory;
  /** True after a start command, false after a stop of the whole module, null before either. */
  readonly isWanted: boolean | null;
  readonly primary: string | null;
  readonly nodes: readonly NodeVersionState[];
  readonly problems?: readonly NodeProblem[];
  /** The control plane was restored, and lacks the version that the nodes run. */
  readonly areNodesAhead?: boolean;
}

export interface Phase {
  readonly kind: "stop" | "start";
  readonly nodes: readonly string[];
}

export interface VersionChange {
  readonly target: ModuleEntry;
  readonly phases: readonly Phase[];
}

/** The default of a rollback: discard the pending version, or else return to the previous one. */
export function rollbackTarget({
  active,
  history,
}: ModuleVersionState): Result<number, ApiFailure> {
  if (history.pending !== null) return ok(active.version);
  const previous = previousVersion(active, history.earlier);
  if (previous !== undefined) return ok(previous.version);
  const text = `${active.id} has no stored version before version ${active.version}`;
  return err(failure("notFound", text, "install the earlier .safe file and restart the module"));
}

/** Null: the command changes no version. */
export function planVersionChange(
  versionState: ModuleVersionState,
  { kind, version, keepsVersion }: Pick<CommandRequest, "kind" | "version" | "keepsVersion">,
): Result<VersionChange | null, ApiFailure> {
  const { active, history, isWanted, nodes, problems = [] } = versionState;
  if (kind === "start" && keepsVersion === true && history.pending !== null) return ok(null);
  const found = findVersion(versionState, version ?? (history.pending ?? active).version);
  if (!found.ok) return found;
  const target = found.value;
  // Other paths or another mode would decide between the histories. The active version must still
  // reach every node, because a resync needs the same version on both.
  const diverged = divergenceRefusal(`apply version ${target.version} of ${active.id}`, problems);
  if (diverged !== null && target.sha256 !== active.sha256)
    return kind === "start" ? ok(null) : err(diverged);
  const reachable = nodes.filter((node) => !node.isUnreachable);
  const isOutdated = reachable.some((node) => node.hasModule && node.sha256 !== target.sha256);
  const isDue = history.pending !== null || (isOutdated && versionState.areNodesAhead !== true);
  if (version === undefined && !isDue) return ok(null);
  const change = (phases: readonly Phase[]) => {
    const rollout = [...new Set(phases.flatMap((phase) => phase.nodes))];
    return ok({ target: { ...target, rollout }, phases });
  };
  if (kind === "start") {
    // Reports lag behind a stop command that has just finished.
    const isStopped = isWanted === false || !nodes.some((node) => node.isRunning);
    return isStopped && reachable.length > 0 ? change([phase("start", reachable)]) : ok(null);
  }
  const isRunning = reachable.some((node) => node.isRunning);
  const isUnchanged = target.sha256 === active.sha256 && !isOutdated;
  if (version !== undefined && (isUnchanged || (!isRunning && isWanted !== true))) {
    return change([]);
  }
  const missing = nodes.find((node) => node.id === versionState.primary && node.isUnreachable);
  if (reachable.length === 0 || missing !== undefined) {
    const cause =
      missing === undefined ? "no node is reporting" : `the primary ${missing.id} is not reporting`;
    const text = `cannot apply version ${target.version} of ${active.id}: ${cause}`;
    return err(failure("refused", text, "retry when it reports again or after the failover"));
  }
  const held = reachable.find((node) => node.isHeld);
  if (held !== undefined) {
    const text = `cannot apply version ${target.version} of ${active.id}: ${held.id} is held for a backup`;
    const remedy = `wait, or end the hold with: mirrorfarm module start ${active.id} --node ${held.id}`;
    return err(failure("refused", text, remedy));
  }
  return change(restartPhases(versionState, target));
}

function findVersion(
  { active, history }: ModuleVersionState,
  version: number,
): Result<ModuleEntry, ApiFailure> {
  const known = [active, history.pending, ...history.earlier].filter((entry) => entry !== null);
  const found = known.find((entry) => entry.version === version);
  if (found === undefined) {
    const numbers = known.map((entry) => entry.version).sort((a, b) => a - b);
    const text = `${active.id} has no stored version ${version}`;
    return err(failure("notFound", text, `choose one of ${numbers.join(", ")}`));
  }
  const { id, nodes } = active;
  const problem = found.mode === active.mode ? null : nodesProblem(id, found.mode, nodes, nodes);
  return problem === null ? ok({ ...found, nodes }) : err(problem);
}

const phase = (kind: Phase["kind"], nodes: readonly NodeVersionState[]): Phase => ({
  kind,
  nodes: nodes.map(({ id }) => id),
});

const servingRank = ({ isRunning, isReady = false }: NodeVersionState): number =>
  isRunning ? 1 + Number(isReady) : 0;

function restartPhases(
  { active, primary, nodes }: ModuleVersionState,
  target: ModuleEntry,
): readonly Phase[] {
  const involved = nodes.filter(
    (node) => !node.isUnreachable && (node.isRunning || !node.isStoppedByOperator),
  );
  const affected = involved.filter((node) => node.sha256 !== target.sha256 || !node.isRunning);
  if (affected.length === 0) return [];
  if (active.mode !== "mirror" && target.mode !== "mirror") {
    // Stopped, failed and drained nodes first, so that as many nodes as possible serve throughout.
    return affected
      .toSorted((a, b) => servingRank(a) - servingRank(b))
      .flatMap((node) => [phase("stop", [node]), phase("start", [node])]);
  }
  // The secondary gets its stop before the primary, so that the restart is not a failover.
  const restarted = affected.some(({ id }) => id === primary) ? involved : affected;
  const stops = restarted
    .toSorted((a, b) => Number(a.id === primary) - Number(b.id === primary))
    .map((node) => phase("stop", [node]));
  return [...stops, phase("start", restarted)];
}
