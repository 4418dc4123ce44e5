/** The writes of a move, each safe to repeat. See "Moving a mirror" in model/quorum/README.md. */
import * as z from "zod/mini";
import type { ModuleEntry, Move } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import { isOnlyCopy } from "#model/quorum/members.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { changeCluster, settingsProblem } from "../../../../state/change-cluster.ts";
import type { ControlPlane } from "../../../../state/control-plane.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { moduleReportOf } from "../../../../state/versions/node-versions.ts";
import { witnessRows } from "../../../../witness/arbiter/outbox.ts";
import { askNode } from "../../../diagnostics/ask-nodes.ts";
import { queryBothNodes } from "../../../preflight/move-preflight.ts";

/** With `manifest`, the target's application could not be checked before the job. */
type ModuleMove = Move & {
  readonly clusterId: string;
  readonly moduleId: string;
  readonly manifest?: ManifestScope | undefined;
  readonly resumeKey?: string;
};
type Outcome = Promise<Result<unknown, ApiFailure>>;

const retryLater = (text: string): Result<never, ApiFailure> => err(failure("stale", text));

async function checkTarget(
  cp: ControlPlane,
  { clusterId, moduleId, from, to, resumeKey }: ModuleMove,
): Outcome {
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const module = cluster?.modules.find(({ id }) => id === moduleId);
  const remaining = module?.nodes.find((node) => node !== from);
  if (cluster === undefined || module === undefined || remaining === undefined)
    return retryLater(`${clusterId} has changed`);
  const { signal } = new AbortController();
  const checked = await queryBothNodes(
    cp,
    { cluster, module, from, to, remaining, signal, resumeKey },
    false,
  );
  if (checked.ok) return checked;
  if (!Array.isArray(checked.error)) return retryLater(checked.error.message);
  return err(failure("refused", checked.error.join("; ")));
}

async function prepare(cp: ControlPlane, move: ModuleMove): Outcome {
  const { clusterId, moduleId, to } = move;
  const checked = move.manifest === undefined ? ok(null) : await checkTarget(cp, move);
  if (!checked.ok) return checked;
  const primary = (await witnessRows(cp.records).read(clusterId, moduleId))?.value.primary;
  const reported = primary ? await cp.reports.read(clusterId, primary) : null;
  const paths = moduleReportOf(reported?.value, moduleId)?.replication?.trees ?? [];
  const question = () => ({ kind: "movePrepare", moduleId, paths }) as const;
  const { signal } = new AbortController();
  const response = await askNode(cp, { clusterId, question, answer: z.literal(true), signal }, to);
  if (response.ok) return response;
  const { reason, text } = response.error;
  return err(failure(reason === "failed" ? "refused" : "unavailable", text));
}

function changeEntry(
  cp: ControlPlane,
  { clusterId, moduleId }: ModuleMove,
  change: (entry: ModuleEntry) => ModuleEntry,
  seenVersion?: number,
): Outcome {
  return changeCluster(cp, clusterId, (current) => {
    if (current === null || current.version !== (seenVersion ?? current.version)) {
      return retryLater(`${clusterId} has changed`);
    }
    const modules = current.modules.map((entry) => (entry.id === moduleId ? change(entry) : entry));
    const problem = settingsProblem(current.settings, modules);
    return problem === null ? ok({ ...current, modules }) : err(problem);
  });
}

function begin(cp: ControlPlane, move: ModuleMove): Outcome {
  const { from, to } = move;
  return changeEntry(cp, move, (entry) =>
    entry.nodes.includes(from) ? { ...entry, move: { from, to } } : entry,
  );
}

const revert = (cp: ControlPlane, move: ModuleMove): Outcome =>
  changeEntry(cp, move, (entry) => ({ ...entry, move: undefined }));

async function commit(cp: ControlPlane, move: ModuleMove): Outcome {
  const { clusterId, moduleId, from, to } = move;
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const entry = cluster?.modules.find(({ id }) => id === moduleId);
  if (entry?.nodes.includes(to)) return ok(null);
  if (cluster === undefined || entry?.move?.to !== to || entry.move.from !== from) {
    return err(
      failure("conflict", `${moduleId} was changed during the move`, "repeat the command"),
    );
  }
  const remaining = entry.nodes.find((node) => node !== from) ?? "";
  const reported = (await cp.reports.read(clusterId, remaining))?.value;
  const module = moduleReportOf(reported, moduleId);
  if (reported?.report.configurationVersion !== cluster.version || module?.peer !== to) {
    return retryLater(`${remaining} has not confirmed its new peer`);
  }
  // Raising the version invalidates any vote request that the old node still has in flight.
  const recorded = await witnessRows(cp.records).change(clusterId, moduleId, (row) => {
    const isCurrent = row?.storeId === cp.records.storeId && !row.isRecovering;
    if (!isCurrent || row.epoch !== module.quorum?.epoch || !isOnlyCopy(row, remaining)) {
      return retryLater(`${remaining} is not recorded as the only current copy`);
    }
    const requests = row.requests.filter(({ nodeId }) => nodeId === remaining);
    return ok({ ...row, version: row.version + 1, requests, leavers: [] });
  });
  if (!recorded.ok) return recorded;
  await dropReport(cp, move);
  const nodes = [remaining, to].sort();
  const rollout = entry.rollout?.filter((node) => node !== from);
  const moved = { ...entry, nodes, rollout, move: undefined };
  return await changeEntry(cp, move, () => moved, cluster.version);
}

/**
 * Removes the module from the old node's last report, which would otherwise show it running there
 * forever if the node is dead.
 */
async function dropReport(cp: ControlPlane, move: ModuleMove): Promise<void> {
  const { clusterId, moduleId, from } = move;
  await cp.reports.change(clusterId, from, (current) => {
    if (current === null) return err(failure("notFound", `${from} has no report`));
    const modules = current.report.modules.filter((module) => module.moduleId !== moduleId);
    return ok({ ...current, report: { ...current.report, modules } });
  });
}

export const MOVE_ACTIONS = { prepare, begin, commit, revert };
