/** A drain takes the clients off a node, and an undrain brings them back. */

import { failure } from "#model/contract/errors.ts";
import type { Job, JobTask } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { openDrains } from "#model/jobs/job-text.ts";
import { err, ok } from "#model/shared/result.ts";
import { isRedundant } from "#model/states/module-health.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { type JobDeps, readViews } from "../../engine/job-deps.ts";
import { type JobKind, type JobPlan, moduleLabels } from "../../engine/job-kind.ts";
import { clusterConflict, listJobs } from "../../engine/job-store.ts";
import { type ModulePlan, type Planned, refuse, step, taskOf } from "../../engine/plan.ts";
import { healthText, isReady, nodeOf } from "../../engine/step-rule.ts";
import { drainedTargetFailure, moveTo, pairOf, returnTo } from "../../steps/plan-switchover.ts";
import { ROLE_STEPS } from "../../steps/role-steps.ts";
import { unsafeSwitchover } from "../../steps/unsafe-switchover.ts";

const nodeJob = (success: string): JobKind => ({
  scope: (clusterId) => clusterId,
  isExclusive: () => true,
  steps: ROLE_STEPS,
  labels: {
    ...moduleLabels(({ subject }, cause) => cause ?? `${subject} ${success}.`),
    eventSubject: ({ subject }) => ({ nodeId: subject }),
  },
});

export const DRAIN: JobKind = nodeJob("is primary for no module and takes no new connections");
export const UNDRAIN: JobKind = nodeJob("has resumed its roles and accepts new connections");

export async function drainPlan(
  deps: JobDeps,
  kind: "drain" | "undrain",
  clusterId: string,
  nodeId: string,
): Promise<JobPlan> {
  const conflict = await clusterConflict(deps.cp, clusterId);
  if (conflict !== null) return err(conflict);
  const cluster = await deps.cp.clusters.read(EVERYWHERE, clusterId);
  if (cluster === null) return err(failure("notFound", `cluster ${clusterId} not found`));
  const names = cluster.value.settings.nodes.map(({ id }) => id);
  if (!names.includes(nodeId)) {
    const text = `node ${nodeId} not found in cluster ${clusterId}`;
    return err(failure("notFound", text, `its nodes: ${names.join(", ")}`));
  }
  const views = (await readViews(deps, clusterId)).filter(({ configuration }) =>
    configuration.nodes.includes(nodeId),
  );
  const earlier = await listJobs(deps.cp, clusterId);
  const tasks =
    kind === "drain"
      ? drainTasks(clusterId, views, nodeId)
      : undrainTasks(clusterId, views, nodeId, openDrains(earlier, nodeId));
  if (!tasks.ok) return tasks;
  const drained = kind === "drain" ? drainedTargetFailure(tasks.value, earlier) : null;
  return drained === null ? ok({ tasks: tasks.value }) : err(drained);
}

/** Plans one task per module, in sequence. Refuses the whole job if any module cannot move. */
function planEach(
  clusterId: string,
  views: readonly ModuleView[],
  plan: (view: ModuleView) => Planned<ModulePlan>,
): Planned<JobTask[]> {
  const tasks: JobTask[] = [];
  for (const [wave, view] of views.entries()) {
    const planned = plan(view);
    if (!planned.ok) return planned;
    tasks.push(taskOf(clusterId, view.id, wave, planned.value));
  }
  return ok(tasks);
}

const noSteps = (text: string): Planned<ModulePlan> => ok({ steps: [], text });

const drainTasks = (
  clusterId: string,
  views: readonly ModuleView[],
  nodeId: string,
): Planned<JobTask[]> =>
  planEach(clusterId, views, (view) => {
    const own = nodeOf(view, nodeId);
    const state = own?.report?.state ?? "STOP";
    const cannot = (reason: string) =>
      refuse(`cannot drain ${nodeId}: ${reason}`, `restore or stop ${view.id}, then retry`);
    if (own?.silent !== false) return cannot("it is not reporting");
    if (state === "STOP") return noSteps(`Stopped on ${nodeId}.`);
    if (view.configuration.mode === "mirror") {
      const pair = pairOf(view);
      if (pair?.primary !== nodeId && state === "SECOND") {
        return noSteps(`${nodeId} remains the secondary.`);
      }
      if (!isRedundant(view) || pair === null) return cannot(healthText(view));
      const steps = [...moveTo(pair.secondary), ...returnTo(nodeId)];
      const risk = unsafeSwitchover([view], steps);
      return risk === null ? ok({ steps }) : cannot(risk);
    }
    if (own.report?.farm?.drain != null) return noSteps(`${nodeId} is already drained.`);
    const isServed = view.nodes.some(
      (other) => other !== own && isReady(other, "UP") && other.report?.farm?.drain == null,
    );
    if (!isServed) return cannot(`no other node serves ${view.id}`);
    return isReady(own, "UP") ? ok({ steps: [step("drain", nodeId)] }) : cannot(healthText(view));
  });

/** Moves back only the modules that these drains moved. */
function undrainTasks(
  clusterId: string,
  views: readonly ModuleView[],
  nodeId: string,
  drains: readonly Job[],
): Planned<JobTask[]> {
  if (drains.length === 0) {
    const remedy = "to move a module there, use mirrorfarm module switch or module start";
    return refuse(`${nodeId} is not drained`, remedy);
  }
  const moved = drains.flatMap(({ tasks }) => tasks).filter(({ steps }) => steps.length > 0);
  const affected = views.filter(({ id }) => moved.some(({ moduleId }) => moduleId === id));
  return planEach(clusterId, affected, (view) => {
    const own = nodeOf(view, nodeId);
    const cannot = (reason: string) =>
      refuse(`cannot undrain ${nodeId}: ${reason}`, `wait until ${nodeId} is back and in sync`);
    if (own?.silent !== false) return cannot("it is not reporting");
    if (view.health === "Stopped") return noSteps(`${view.id} has been stopped since.`);
    if (view.configuration.mode !== "mirror") return ok({ steps: [step("start", nodeId)] });
    const pair = pairOf(view);
    if (pair?.primary === nodeId) return noSteps(`${nodeId} is already primary.`);
    if (!isRedundant(view) || pair === null) return cannot(healthText(view));
    return ok({ steps: [...moveTo(nodeId), ...returnTo(pair.primary)] });
  });
}
