/** A rollout installs a module version in one cluster after another, and rolls a failure back. */

import { hash } from "node:crypto";
import type { BaseVersion } from "#model/contract/cluster/versions.ts";
import { failure, inField, invalidField } from "#model/contract/errors.ts";
import { ROLLOUT_BATCH, ROLLOUT_WATCH_MS, type RolloutRequest } from "#model/contract/jobs/jobs.ts";
import { err, ok } from "#model/shared/result.ts";
import { type ClusterRecord, EVERYWHERE } from "../../../../state/records.ts";
import { storeArchive } from "../../../../state/uploads/admit-upload.ts";
import { joinPieces } from "../../../../state/uploads/archive-pieces.ts";
import { newestOf } from "../../../../state/versions/version-history.ts";
import { checkCanary, clusterLabels, skippedCanary, waveOf } from "../../engine/canary.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import type { JobKind, JobPlan } from "../../engine/job-kind.ts";
import { runningFleetJobs } from "../../engine/job-store.ts";
import { moduleNotFound, step, taskOf, undo } from "../../engine/plan.ts";
import { readEach } from "../../engine/read-each.ts";
import { installVersion } from "./install-version.ts";
import { cannotRestartReason, ROLLOUT_STEPS } from "./rollout-steps.ts";
import { encodeValues } from "./rollout-values.ts";

export const ROLLOUTS = "@fleet";

export const ROLLOUT: JobKind = {
  scope: () => ROLLOUTS,
  isExclusive: () => false,
  steps: ROLLOUT_STEPS,
  labels: { ...clusterLabels("updated"), eventSubject: ({ subject }) => ({ moduleId: subject }) },
  hasChanged: ({ versions }) => versions?.from !== versions?.to,
  stopCause: skippedCanary,
  checkBeforeWave: (deps, job) => checkCanary(deps, job, ({ id }) => id === job.tasks[0]?.moduleId),
};

/** A short hash keeps a job of 500 clusters within one record. */
function baseOf(cluster: ClusterRecord, moduleId: string): BaseVersion | null {
  const active = cluster.modules.find(({ id }) => id === moduleId);
  if (active === undefined) return null;
  const { version, sha256 } = newestOf(cluster, active);
  return { version, sha256: sha256.slice(0, 12) };
}

/** Validates the archive against the canary; the other clusters are checked in their turn. */
export async function rolloutPlan(
  deps: JobDeps,
  request: RolloutRequest,
  actor: string,
): Promise<JobPlan> {
  const { cp } = deps;
  const { module: moduleId, batch = ROLLOUT_BATCH, watchMs = ROLLOUT_WATCH_MS } = request;
  const values = new Map(Object.entries(request.values ?? {}));
  const { pending: appliesPending = false } = request;
  if (appliesPending !== (request.pieces === undefined && values.size === 0))
    return err(invalidField("values", "a rollout needs pieces or values, or else pending"));
  const clusterIds = [...new Set(request.clusters)];
  const [canary = ""] = clusterIds;
  const clusters = await readEach(clusterIds, (id) => cp.clusters.read(EVERYWHERE, id));
  const unknown = clusterIds[clusters.indexOf(null)];
  if (unknown !== undefined) return err(failure("notFound", `cluster ${unknown} not found`));
  const bases = clusters.map((cluster) => cluster && baseOf(cluster.value, moduleId));
  const missing = clusterIds.find((_, index) => !bases[index]);
  if (missing !== undefined) return moduleNotFound(missing, moduleId);
  for (const other of await runningFleetJobs(cp)) {
    const shared = other.tasks.find(({ clusterId }) => clusterIds.includes(clusterId));
    if (other.kind !== "rollout" || other.subject !== moduleId || shared === undefined) continue;
    const text = `rollout ${other.id} of ${moduleId} is running and includes ${shared.clusterId}`;
    return err(failure("conflict", text, `wait, or run mirrorfarm rollout cancel ${other.id}`));
  }
  const view = await readView(deps, canary, moduleId);
  const unfit = view === null ? null : cannotRestartReason(view);
  if (unfit !== null) {
    const text = `${canary} cannot be the canary: ${unfit.replace(/\.$/, "")}`;
    return err(
      inField("clusters.0", failure("refused", text, "choose a healthy cluster as the canary")),
    );
  }
  const joined = request.pieces && (await joinPieces(cp, canary, request.pieces, new Uint8Array()));
  if (joined?.ok === false) return joined;
  const archive = joined?.value ?? null;
  const installation = { clusterId: canary, moduleId, archive, values, actor, dryRun: true };
  const checked = appliesPending ? null : await installVersion(deps, installation);
  if (checked?.ok === false) return checked;
  const valuesBlob = values.size === 0 ? null : encodeValues(cp, values);
  for (const blob of request.dryRun ? [] : [archive, valuesBlob]) {
    const stored = blob && (await storeArchive(cp, canary, hash("sha256", blob), blob));
    if (stored?.ok === false) return stored;
  }
  const active = clusters[0]?.value.modules.find(({ id }) => id === moduleId);
  const rollout = {
    watchMs,
    ...(appliesPending && { appliesPending }),
    ...(archive === null
      ? { sha256: active?.sha256 ?? "", keepsFiles: true }
      : { sha256: hash("sha256", archive) }),
    ...(valuesBlob && {
      values: { names: [...values.keys()], sha256: hash("sha256", valuesBlob) },
    }),
  };
  const steps = [step("install"), step("apply"), step("watch"), undo("rollback")];
  const tasks = clusterIds.map((id, index) => ({
    ...taskOf(id, moduleId, waveOf(index, batch), { steps }),
    base: bases[index] ?? undefined,
  }));
  return ok({ tasks, rollout });
}
