/** The steps of an upgrade. It stops, starts and switches over modules as a patch does. */

import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { type JobDeps, readViews } from "../../engine/job-deps.ts";
import type { JobKind } from "../../engine/job-kind.ts";
import { step } from "../../engine/plan.ts";
import {
  type ClusterStep,
  done,
  failed,
  healthText,
  isHealthy,
  provisional,
  type StepPosition,
  type StepResult,
  type Verdict,
} from "../../engine/step-rule.ts";
import { pollRun, rehearsalOrder } from "../../steps/node-orders.ts";
import { unsafeSwitchover } from "../../steps/unsafe-switchover.ts";
import { patchObstacle } from "../patch/observe-cluster.ts";
import { cancellationVerdict, unfit } from "../patch/patch-rules.ts";
import { PATCH_STEPS } from "../patch/patch-steps.ts";
import { running, unpatchableReason } from "../patch/plan-patch.ts";
import { PACKAGE_STEP, settingsOf } from "./package-step.ts";
import { planChanges, planPackages } from "./plan-upgrade.ts";
import { EDITED, nodesWith, type Survey, surveyCluster } from "./survey-cluster.ts";
import { TEMPLATE_STEPS } from "./template-steps.ts";

const ADVICE = new Map([
  ["processes", "upgrade again, which switches over once more"],
  ["edited", EDITED],
]);

/** Why the cluster cannot be upgraded now; null if it can. */
export async function upgradeObstacle(
  deps: JobDeps,
  clusterId: string,
  views: readonly ModuleView[],
  jobId?: string,
): Promise<string | null> {
  const unhealthy = running(views).find((view) => !isHealthy(view));
  return (
    (await patchObstacle(deps, clusterId, jobId)) ??
    unpatchableReason(views) ??
    (unhealthy === undefined ? null : healthText(unhealthy))
  );
}

export const packageSteps = (survey: Survey, views: readonly ModuleView[]): JobStep[] =>
  planPackages(views, nodesWith(survey, "package"));

/** What remains, with the reason for each module that the upgrade leaves unchanged. */
export function resultOf(
  { pending, obstacles }: Pick<Survey, "pending" | "obstacles">,
  release: string,
): StepResult {
  if (pending.length === 0) return done(`Up to date with ${release}.`);
  const texts = pending.map(({ kind, subject, text }) => {
    const obstacle = ADVICE.get(kind) ?? (kind === "template" ? obstacles.get(subject) : undefined);
    return obstacle === undefined ? `${text}.` : `${text}: ${obstacle}.`;
  });
  return { ...done(`Still pending: ${texts.join(" ")}`), isWarning: true };
}

/** A step that decides from a new survey. */
const surveyStep = (
  decide: (survey: Survey, position: StepPosition, deps: JobDeps) => Promise<Verdict>,
): ClusterStep => ({
  async evaluate(deps, position) {
    const { job, clusterId } = position;
    const survey = await surveyCluster(deps, clusterId, settingsOf(job).version);
    return survey === null
      ? unfit(`${clusterId} has been deleted.`)
      : await decide(survey, position, deps);
  },
});

/** A step that appends further steps to a cluster that is ready for them. */
const planningStep = (
  plan: (survey: Survey, views: readonly ModuleView[], position: StepPosition) => StepResult,
  notReady: (text: string) => StepResult,
): ClusterStep =>
  surveyStep(async (survey, position, deps) => {
    const { job, task, step, clusterId } = position;
    const stopped = cancellationVerdict(job, task, step);
    if (stopped !== null) return stopped;
    const views = await readViews(deps, clusterId);
    const obstacle = await upgradeObstacle(deps, clusterId, views, job.id);
    return obstacle === null ? plan(survey, views, position) : provisional(notReady(obstacle));
  });

const survey = planningStep(
  (found, views) => ({
    ...done(found.pending.map(({ text }) => `${text}.`).join(" ") || "Nothing is pending."),
    steps: [...packageSteps(found, views), step("plan")],
  }),
  unfit,
);

/** Runs after the packages, because only the new agents report their old processes. */
const plan = planningStep((found, views, { job }) => {
  const steps = planChanges(views, {
    restarts: nodesWith(found, "processes"),
    behind: found.behind,
    rehearses: job.upgrade?.rehearses ?? true,
  });
  const risk = unsafeSwitchover(views, steps, job.upgrade?.rehearses === false);
  if (risk !== null) return provisional(failed(risk));
  const order = steps.filter(({ kind }) => kind === "restart" || kind === "template");
  const names = [...new Set(order.flatMap(({ node }) => node ?? []))];
  return {
    ...done(names.join(", then ") || "No node has to restart."),
    steps: [...steps, step("review")],
  };
}, failed);

const review = surveyStep(async (found, { job, task }) => {
  const restarted = task.steps.filter(({ kind }) => kind === "restart").map(({ node }) => node);
  const unchanged = nodesWith(found, "package", "processes").find((id) => restarted.includes(id));
  if (unchanged !== undefined)
    return provisional(
      failed(`${unchanged} still runs old code: see journalctl -u mirrorfarm on the node.`),
    );
  // The nodes of a stopped module take a moment to report its new version.
  const isUnexplained = nodesWith(found, "template").some((id) => !found.obstacles.has(id));
  return { ...resultOf(found, settingsOf(job).version), isProvisional: isUnexplained };
});

const withAdvice = (result: StepResult): StepResult =>
  result.kind === "failed"
    ? failed(
        `${result.text.slice(0, 290).replace(/\.?$/u, ".")} If the application cannot start without another server, add --no-rehearsal.`,
      )
    : result;

export const UPGRADE_STEPS = {
  survey,
  package: PACKAGE_STEP,
  plan,
  // The job's settings forbid a reboot.
  restart: PATCH_STEPS.reboot,
  ...TEMPLATE_STEPS,
  rehearse: {
    ...PATCH_STEPS.rehearse,
    act: (deps, position) => pollRun(deps, position, rehearsalOrder(position), withAdvice),
  },
  compare: PATCH_STEPS.compare,
  switch: PATCH_STEPS.switch,
  address: PATCH_STEPS.address,
  return: PATCH_STEPS.return,
  stop: PATCH_STEPS.stop,
  resume: PATCH_STEPS.resume,
  protected: PATCH_STEPS.protected,
  review,
} satisfies JobKind["steps"];
