/** Starts the jobs that concern backups. The routes have checked the caller's role. */

import { agentSupports } from "#model/contract/agent/capabilities.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import type { EnableRequest, JobSecrets, RestoreSpec } from "#model/contract/jobs/backups.ts";
import type { EnableAnswer, Job } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isInside } from "#model/module/directory.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ClusterRecord } from "../../../../state/records.ts";
import {
  draftKey,
  jobSecrets,
  notEnabled,
  requestedSettings,
  settingsOf,
} from "../../../backups/backup-settings.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import { clusterConflict } from "../../engine/job-store.ts";
import { taskOf } from "../../engine/plan.ts";
import { startJob } from "../../engine/start-job.ts";
import { type PlannedSteps, planBackup, planEnable, planVerify, reportingNodes } from "./backup.ts";

export interface BackupCall {
  readonly cluster: ClusterRecord;
  readonly moduleId: string;
  readonly actor: string;
  /** The same key again returns the same job. */
  readonly key: string;
}
interface Draft {
  readonly kind: Job["kind"];
  readonly secrets: JobSecrets;
  readonly restore?: RestoreSpec;
  readonly dryRun?: boolean | undefined;
  plan(view: ModuleView): PlannedSteps;
}
type Started<T = Job> = Promise<Result<T, ApiFailure>>;

/** The settings take effect only once every reporting node has opened the repository. */
export async function startEnable(
  deps: JobDeps,
  call: BackupCall,
  request: EnableRequest,
): Started<EnableAnswer> {
  const { cluster, moduleId } = call;
  const known = request.key ?? settingsOf(cluster, moduleId)?.repository.key;
  const key =
    known === undefined ? await draftKey(deps.cp, cluster.settings.id, moduleId) : ok(known);
  if (!key.ok) return key;
  const settings = requestedSettings(
    cluster,
    moduleId,
    { ...request, key: key.value },
    deps.cp.clock.nowMs(),
  );
  if (!settings.ok) return settings;
  const job = await startBackupJob(deps, call, {
    kind: "schedule",
    secrets: { settings: settings.value },
    plan: (view) => {
      const problem = locationProblem(view, settings.value.repository.url);
      return problem === null ? planEnable(view) : err(problem);
    },
  });
  return job.ok ? ok({ job: job.value, recoveryKey: known === undefined ? key.value : null }) : job;
}

/** The nodes check this too, with links resolved, but only once the job has begun. */
function locationProblem({ nodes }: ModuleView, url: string): ApiFailure | null {
  const trees = nodes.flatMap(({ report }) => report?.replication?.trees ?? []);
  const tree = trees.find((path) => isInside(url, path));
  if (tree === undefined) return null;
  return invalidField("url", `${url} is in the replicated directory ${tree}`, "use another path");
}

export async function startBackup(
  deps: JobDeps,
  call: BackupCall,
  kind: "backup" | "verify",
): Started {
  const settings = settingsOf(call.cluster, call.moduleId);
  if (settings === undefined) return err(notEnabled(call.moduleId));
  return startBackupJob(deps, call, {
    kind,
    secrets: { settings },
    plan: kind === "backup" ? planBackup : planVerify,
  });
}

export function startBackupJob(
  deps: JobDeps,
  { cluster, moduleId, actor, key }: BackupCall,
  draft: Draft,
): Started {
  const { kind, secrets, restore, dryRun = false } = draft;
  const clusterId = cluster.settings.id;
  const request = { kind, clusterId, subject: moduleId, actor, key, dryRun };
  return startJob(deps, request, async (jobId) => {
    const view = await readView(deps, clusterId, moduleId);
    if (view?.configuration.mode !== "mirror") {
      return err(failure("refused", `${moduleId} is not a mirror, so it has no data to back up`));
    }
    const isInPlace = restore !== undefined && restore.to === undefined;
    const obstacle =
      (await nodeObstacle(deps, clusterId, view)) ??
      (isInPlace ? await clusterConflict(deps.cp, clusterId) : null);
    const steps = obstacle === null ? draft.plan(view) : err(obstacle);
    if (!steps.ok) return steps;
    if (!dryRun) await jobSecrets(deps.cp).write(clusterId, jobId, 0, secrets);
    return ok({ tasks: [taskOf(clusterId, moduleId, 0, { steps: steps.value })], restore });
  });
}

async function nodeObstacle(
  { cp }: JobDeps,
  clusterId: string,
  view: ModuleView,
): Promise<ApiFailure | null> {
  const nodes = reportingNodes(view);
  if (nodes.length === 0) return failure("refused", `no node of ${view.id} is reporting`);
  const unable = (await cp.reports.list(clusterId)).find(
    ({ id, value: { report } }) => nodes.includes(id) && !agentSupports(report, "backups"),
  );
  return unable ? failure("refused", `the agent on ${unable.id} does not support backups`) : null;
}
