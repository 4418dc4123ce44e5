/**
 * An upgrade brings clusters to the control plane's release: the package, the guards and data
 * processes, and the templates of unedited modules.
 */
import { failure } from "#model/contract/errors.ts";
import { type JobStep, ROLLOUT_BATCH, type UpgradeRequest } from "#model/contract/jobs/jobs.ts";
import type { PendingUpgrade } from "#model/contract/jobs/upgrades.ts";
import { pendingUpgrades } from "#model/jobs/pending-upgrades.ts";
import { err, ok } from "#model/shared/result.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { readReports } from "../../../../state/versions/node-versions.ts";
import { upgradeReports } from "../../../versions/upgrade-reports.ts";
import { clusterLabels, hasDoneStep, waveOf } from "../../engine/canary.ts";
import { type JobDeps, readViews } from "../../engine/job-deps.ts";
import type { JobKind, JobPlan } from "../../engine/job-kind.ts";
import { clusterConflict } from "../../engine/job-store.ts";
import { type ModulePlan, type Planned, refuse, step, taskOf } from "../../engine/plan.ts";
import { readEach } from "../../engine/read-each.ts";
import { PATCH, type PatchDeps, patchSettings } from "../patch/patch.ts";
import { planChanges } from "./plan-upgrade.ts";
import { nodesWith, surveyCluster } from "./survey-cluster.ts";
import { packageSteps, resultOf, UPGRADE_STEPS, upgradeObstacle } from "./upgrade-steps.ts";

export const UPGRADES = "@upgrades";

const LABELS = clusterLabels("upgraded");

export const UPGRADE: JobKind = {
  ...PATCH,
  scope: () => UPGRADES,
  steps: UPGRADE_STEPS,
  hasChanged: (task) => hasDoneStep(task, "package", "restart", "template"),
  labels: {
    ...PATCH.labels,
    ...LABELS,
    result(job, cause) {
      const { length } = job.tasks.filter(({ isWarning }) => isWarning);
      const note = length === 0 ? [] : [`Changes remain pending in ${length} of them.`];
      return [LABELS.result(job, null), ...note, cause ?? []].flat().join(" ");
    },
  },
};

/** Checks the first cluster, which is the canary; the others are checked in their turn. */
export async function upgradePlan(deps: PatchDeps, request: UpgradeRequest): Promise<JobPlan> {
  const { batch = ROLLOUT_BATCH, rehearse: rehearses = true } = request;
  const clusterIds = [...new Set(request.clusters)];
  const [canary = "", ...others] = clusterIds;
  const pending = await readEach(clusterIds, (id) => readPending(deps, id, deps.version));
  const missing = clusterIds[pending.indexOf(null)];
  if (missing !== undefined) return err(failure("notFound", `cluster ${missing} not found`));
  const first = await canaryPlan(deps, canary, request);
  if (!first.ok) return first;
  const tasks = [taskOf(canary, "all", 0, first.value)];
  let dueCount = 0;
  for (const [index, clusterId] of others.entries()) {
    const left = pending[index + 1] ?? [];
    // A cluster with nothing to change waits neither for its window nor for a place in a wave.
    const isDue = left.some(({ kind }) => kind !== "edited");
    if (isDue) dueCount += 1;
    const preview = left.map(({ text }) => `${text}.`).join(" ");
    const plan = isDue
      ? { steps: [step("survey")], text: request.dryRun ? preview.slice(0, 400) : "" }
      : unchanged({ pending: left, obstacles: new Map() }, deps.version);
    tasks.push(taskOf(clusterId, "all", waveOf(Math.max(1, dueCount), batch), plan));
  }
  return ok({ tasks, patch: patchSettings(deps, "never"), upgrade: { rehearses } });
}

function unchanged(...found: Parameters<typeof resultOf>): ModulePlan {
  const { text, isWarning } = resultOf(...found);
  return { steps: [], text: text.slice(0, 400), isWarning };
}

/** Reads no archive. Null if there is no such cluster. */
async function readPending(
  { cp }: JobDeps,
  clusterId: string,
  release: string,
): Promise<readonly PendingUpgrade[] | null> {
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (cluster === undefined) return null;
  return pendingUpgrades(release, upgradeReports(cluster, await readReports(cp, clusterId)));
}

async function canaryPlan(
  deps: PatchDeps,
  clusterId: string,
  { clusters, dryRun, rehearse: rehearses = true }: UpgradeRequest,
): Promise<Planned<ModulePlan>> {
  const { version, packages = [] } = deps;
  const survey = await surveyCluster(deps, clusterId, version);
  if (survey === null) return err(failure("notFound", `cluster ${clusterId} not found`));
  if (survey.reports.size === 0) return refuse(`cannot upgrade ${clusterId}: no node has joined`);
  const restarts = nodesWith(survey, "package", "processes");
  const { behind } = survey;
  const hasWork = restarts.length > 0 || behind.size > 0;
  const finished = ok(unchanged(survey, version));
  if (!hasWork && clusters.length === 1) return finished;
  if (nodesWith(survey, "package").length > 0 && packages.length === 0) {
    return refuse(
      `the control plane has no package of Mirrorfarm ${version}`,
      "copy the packages to its host, and repeat mirrorfarm server install with --packages DIRECTORY",
    );
  }
  const conflict = await clusterConflict(deps.cp, clusterId);
  if (conflict !== null) return err(conflict);
  const views = await readViews(deps, clusterId);
  const obstacle = await upgradeObstacle(deps, clusterId, views);
  if (obstacle !== null) return refuse(`cannot upgrade ${clusterId}: ${obstacle}`);
  if (!hasWork) return finished;
  const kept = survey.pending.filter(({ subject }) => survey.obstacles.has(subject));
  const expected = resultOf({ ...survey, pending: kept }, version).text;
  const preview = (): JobStep[] => [
    ...packageSteps(survey, views),
    ...planChanges(views, { restarts, behind, rehearses }),
    { ...step("review"), text: kept.length === 0 ? "" : expected },
  ];
  return ok({ steps: dryRun ? preview() : [step("survey")] });
}
