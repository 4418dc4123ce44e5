import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { differenceNames, versionText } from "#model/module-file/difference-text.ts";
import { differenceOf } from "#model/module-file/version-difference.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { changeCluster } from "../../state/change-cluster.ts";
import { runningOperations } from "../../state/commands/operation-activity.ts";
import { capacityProblem, dropSteps, type Plan } from "../../state/commands/operations.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import {
  archiveOn,
  areNodesAhead,
  moduleReportOf,
  readReports,
} from "../../state/versions/node-versions.ts";
import { historyOf, newestOf, withActive } from "../../state/versions/version-history.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import { isUnreachable } from "../commands/unreachable.ts";
import {
  storedConfig,
  storedVersionProblem,
  type ValidateModule,
} from "../configuration/configure.ts";
import { readProblems } from "../status/reported-problems.ts";
import { type ModuleVersionState, planVersionChange } from "./plan-version-change.ts";
import { addsPath, differencesOf } from "./preview.ts";
import { storedFiles } from "./stored-files.ts";

interface FoundModule {
  readonly cluster: ClusterRecord;
  readonly module: ModuleEntry;
}

const readInSync = async (
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
): Promise<readonly string[] | undefined> =>
  (await witnessRows(cp.records).read(clusterId, moduleId))?.value.inSync;

export async function readVersionState(
  cp: ControlPlane,
  { cluster, module: active }: FoundModule,
  primary: string | null,
): Promise<ModuleVersionState> {
  const clusterId = cluster.settings.id;
  const reports = await readReports(cp, clusterId);
  const inSync = await readInSync(cp, clusterId, active.id);
  const operations = (await cp.operations.list(clusterId))
    .map(({ value }) => value.operation)
    .filter(({ moduleId, kind }) => moduleId === active.id && ["start", "stop"].includes(kind))
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
  return {
    active,
    history: historyOf(cluster, active),
    isWanted: (await cp.wanted.read(clusterId, active.id))?.value.isWanted ?? null,
    primary: active.mode === "mirror" ? primary : null,
    problems: await readProblems(cp, clusterId, active),
    areNodesAhead: areNodesAhead({ cluster, reports }, active),
    nodes: active.nodes.map((id) => {
      const report = moduleReportOf(reports.get(id), active.id);
      const last = operations.find(({ node }) => node === undefined || node === id);
      return {
        id,
        isUnreachable: isUnreachable(reports, inSync, id, cp.clock.nowMs()),
        isRunning: report !== null && report.state !== "STOP",
        isReady: report?.readiness === "Ready" && report.farm?.drain == null,
        isStoppedByOperator: last?.kind === "stop" && last.node === id,
        isHeld: report?.heldUntilMs !== undefined,
        hasModule: report !== null,
        sha256: archiveOn({ cluster, reports }, active, id),
      };
    }),
  };
}

/** Names the files and values in which a rollback's target differs from the newest version. */
export async function describeUndone(
  cp: ControlPlane,
  { active, history }: ModuleVersionState,
  target: ModuleEntry,
): Promise<readonly string[]> {
  const newest = history.pending ?? active;
  if (newest.sha256 === target.sha256) return [];
  const from = await storedFiles(cp, newest.sha256);
  const to = await storedFiles(cp, target.sha256);
  const names = from && to ? differenceNames(differenceOf(from, to, active.id)) : "";
  return names === "" ? [] : [`undoes the changes of ${names} up to ${versionText(newest)}`];
}

type VersionDeps = { readonly cp: ControlPlane; readonly validateModule: ValidateModule };

/**
 * The serving node, or a stopped module's last primary, if `target` adds a path. Its application has
 * been using that path, and without a chosen copy neither node would start if both have files there.
 */
async function sourceOfAddedPaths(
  { cp, validateModule }: VersionDeps,
  { active, nodes, primary }: ModuleVersionState,
  target: ModuleEntry,
  kind: CommandRequest["kind"],
): Promise<string | undefined> {
  const source = nodes.find(
    ({ id, isReady, isUnreachable }) =>
      id === primary && (isReady || kind === "start") && !isUnreachable,
  );
  if (source === undefined || target.sha256 === active.sha256) return undefined;
  const from = await storedConfig(cp, validateModule, active.sha256);
  const to = await storedConfig(cp, validateModule, target.sha256);
  const isAdding = from.ok && to.ok && addsPath(differencesOf(from.value, to.value));
  return isAdding ? source.id : undefined;
}

/** The named node must become primary, or the service would stop and wait for it. */
async function sourceProblem(
  { cp, validateModule }: VersionDeps,
  clusterId: string,
  { active, nodes, primary }: ModuleVersionState,
  target: ModuleEntry,
  dataFrom: string | undefined,
): Promise<ApiFailure | null> {
  if (dataFrom === undefined || primary === null) return null;
  const from = await storedConfig(cp, validateModule, active.sha256);
  const to = await storedConfig(cp, validateModule, target.sha256);
  if (!from.ok || !to.ok || !addsPath(differencesOf(from.value, to.value))) return null;
  const remedy = `wait until ${active.id} is Protected, or copy the added files to ${primary} and choose that node`;
  if (nodes.some(({ id, isUnreachable }) => id === dataFrom && isUnreachable))
    return invalidField("dataFrom", `${dataFrom} is unreachable`, remedy);
  const kept = new Set(replicatedPathsOf(from.value));
  const keepsData = replicatedPathsOf(to.value).some((path) => kept.has(path));
  const isCurrent = (await readInSync(cp, clusterId, active.id))?.includes(dataFrom) === true;
  return keepsData && !isCurrent
    ? invalidField("dataFrom", `${dataFrom} is out of sync, so it cannot serve`, remedy)
    : null;
}

/** Activates the version that a command applies and returns its steps; null if it applies none. */
export async function beginVersionChange(
  deps: VersionDeps,
  found: FoundModule,
  primary: string | null,
  request: CommandRequest,
  actor: string,
): Promise<
  Result<Pick<Plan, "phases" | "phaseKinds" | "applies" | "dataFrom"> | null, ApiFailure>
> {
  const { cp, validateModule } = deps;
  const { kind, node } = request;
  if (request.version !== undefined && (kind !== "restart" || node !== undefined)) {
    return err(invalidField("version", "version is valid only for a restart of the whole module"));
  }
  if (node !== undefined || (kind !== "start" && kind !== "restart")) return ok(null);
  const newest = newestOf(found.cluster, found.module);
  if ((request.seenVersion ?? newest.version) !== newest.version) {
    const text = `${newest.id} has changed since version ${request.seenVersion}: its newest is ${versionText(newest)}`;
    return err(failure("conflict", text, `review it with mirrorfarm module diff ${newest.id}`));
  }
  const state = await readVersionState(cp, found, primary);
  const change = planVersionChange(state, request);
  if (!change.ok) return change;
  if (change.value === null) return ok(null);
  const { target, phases } = change.value;
  const { id: moduleId, version, sha256 } = target;
  const clusterId = found.cluster.settings.id;
  const problem =
    (await storedVersionProblem(cp, validateModule, found.cluster, target)) ??
    (await sourceProblem(deps, clusterId, state, target, request.dataFrom)) ??
    (await capacityProblem(cp, clusterId));
  if (problem !== null) return err(problem);
  const dataFrom = await sourceOfAddedPaths(deps, state, target, kind);
  const changed = await changeCluster(cp, clusterId, (current) => {
    const active = current?.modules.find(({ id }) => id === moduleId);
    if (
      current === null ||
      active === undefined ||
      newestOf(current, active).version !== newest.version
    ) {
      return err(failure("stale", `${moduleId} was changed at the same time`, "retry"));
    }
    if (active.move !== undefined || active.nodes.join() !== found.module.nodes.join()) {
      return err(failure("stale", `the nodes of ${moduleId} are changing`, "retry"));
    }
    return ok({ ...current, ...withActive(current, { ...target, move: undefined }) });
  });
  if (!changed.ok) return changed;
  if (phases.length > 0) {
    const desiredState = { isWanted: true, sinceMs: cp.clock.nowMs() };
    await cp.wanted.change(clusterId, moduleId, () => ok(desiredState));
  }
  await cp.events.emit(clusterId, {
    kind: "configurationChanged",
    severity: "U",
    moduleId,
    text: `module ${moduleId} version ${version} activated${newest.version === version ? "" : ` in place of ${versionText(newest)}`}`,
    actor,
    data: { version, sha256 },
  });
  return ok({
    phases: phases.map((phase) => phase.nodes),
    phaseKinds: phases.map((phase) => phase.kind),
    applies: { version, sha256 },
    ...(dataFrom !== undefined && { dataFrom }),
  });
}

/** Continues version changes without nodes that have fallen silent. Part of the sweep. */
export async function skipUnreachableNodes(cp: ControlPlane, clusterId: string): Promise<void> {
  for (const { value } of await runningOperations(cp, clusterId)) {
    const { operation } = value;
    if (operation.applies === undefined) continue;
    const reports = await readReports(cp, clusterId);
    const inSync = await readInSync(cp, clusterId, operation.moduleId);
    const silent = [...reports.keys()].filter((id) =>
      isUnreachable(reports, inSync, id, cp.clock.nowMs()),
    );
    const skipped = operation.steps.filter(({ nodeId }) => silent.includes(nodeId));
    if (skipped.length === 0 || skipped.length === operation.steps.length) continue;
    if (await removeFromRollout(cp, clusterId, operation, silent)) {
      await dropSteps(cp, clusterId, operation.id, silent);
    }
  }
}

/** These nodes switch to the active version by themselves when they return. */
async function removeFromRollout(
  cp: ControlPlane,
  clusterId: string,
  { moduleId }: Operation,
  nodeIds: readonly string[],
): Promise<boolean> {
  const changed = await changeCluster(cp, clusterId, (current) => {
    if (current === null) return err(failure("notFound", `cluster ${clusterId} not found`));
    const modules = current.modules.map((module) =>
      module.id === moduleId
        ? { ...module, rollout: module.rollout?.filter((node) => !nodeIds.includes(node)) }
        : module,
    );
    return ok({ ...current, modules });
  });
  return changed.ok;
}
