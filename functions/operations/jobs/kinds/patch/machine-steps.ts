/** The steps of a patch inside a machine. Each goes to the node that has the role when it begins. */

import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { MachineChange, MachinePatchOrder, PatchRun } from "#model/contract/jobs/patching.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { endWith, withStep } from "../../engine/decide-task.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import type { JobKind } from "../../engine/job-kind.ts";
import { sendOrder } from "../../engine/run-step.ts";
import {
  ACT,
  type ClusterStep,
  failed,
  healthText,
  isHealthy,
  nodeOf,
  provisional,
  type StepPosition,
  type StepResult,
  skipped,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { pollRun } from "../../steps/node-orders.ts";
import { pairOf } from "../../steps/plan-switchover.ts";
import { decodeValues } from "../rollout/rollout-values.ts";
import { awaitOrder, cancellationVerdict, windowVerdict } from "./patch-rules.ts";

const HOUR_MS = 3_600_000;
const LIMITS_MS: Partial<Record<JobStep["kind"], number>> = {
  rehearse: 3 * HOUR_MS,
  upgrade: 3 * HOUR_MS,
};

type Observed = {
  readonly view: ModuleView | null;
  /** The node's progress on the step; null until it has begun. */
  readonly run: PatchRun | null;
  readonly nowMs: number;
};

/** The machine has nothing to change, or has not restarted since its last check. */
function isNeedless({ task, step, moduleId }: StepPosition): boolean {
  const own = task.steps.filter(({ module }) => module === moduleId);
  const isSkipped = (kind: JobStep["kind"]): boolean =>
    own.some((one) => one.isInside && one.kind === kind && one.state === "skipped");
  const hasSwitched = own.some(({ kind }) => kind === "switch");
  return isSkipped("download") || (step.kind === "confirm" && isSkipped("reboot") && !hasSwitched);
}

function checkStep(position: StepPosition, { view, run, nowMs }: Observed): Verdict {
  const { job, task, step, moduleId } = position;
  const { kind, node, startedAtMs = nowMs } = step;
  if (run !== null && run.state !== "running") return { kind: run.state, text: run.text };
  if (view === null) return failed(`${moduleId} has been removed.`);
  if (node === undefined) {
    if (isNeedless(position)) return skipped("Not needed.");
    const stopped =
      cancellationVerdict(job, task, step) ??
      (kind === "upgrade" ? windowVerdict(task, step, nowMs, `the change of ${moduleId}`) : null);
    if (stopped !== null) return stopped;
    if (kind === "rehearse" && view.nodes.some(({ report }) => report?.rehearsal?.mode === "never"))
      return skipped("The machine is marked as needing another server.");
    // The checks of a changed machine have the last word on its health.
    const isChanged = kind === "confirm" || kind === "reboot";
    return isChanged || isHealthy(view) ? ACT : provisional(failed(healthText(view)));
  }
  const limitMs = LIMITS_MS[kind] ?? HOUR_MS;
  if (kind === "rehearse")
    return (
      cancellationVerdict(job, task, { ...step, claimedUntilMs: undefined }) ??
      (nowMs < startedAtMs + limitMs ? ACT : failed(`Timed out. ${step.text}`))
    );
  if (view.witness?.primary !== node)
    return provisional(
      failed(`${moduleId} has left ${node} during this step, in a switchover or failover.`),
    );
  if (nodeOf(view, node)?.silent === true && nowMs < startedAtMs + limitMs)
    return wait(`${node} is not reporting.`);
  return awaitOrder(step, run, limitMs, nowMs);
}

async function readChange({ cp }: JobDeps, { job }: StepPosition): Promise<MachineChange | null> {
  const { packages = [], script } = job.machinePatch ?? {};
  if (script === undefined) return { packages };
  const blob = await cp.blobs.get(script);
  return blob && { packages, script: decodeValues(blob).get("script") };
}

function backupOf(status: ModuleView["backup"]): JobStep["backup"] {
  if (status?.last == null) return undefined;
  const isArchived = status.archived !== undefined && status.state === "current";
  return { id: status.last.id, isArchived };
}

/** A rehearsal that could not run is no evidence. */
function rehearsalResult(result: StepResult): StepResult {
  if (result.kind === "done") return result;
  return failed(
    `${result.text.slice(0, 500)} The machine is unchanged. Correct the cause, and repeat the command. Add --no-rehearsal only if the change needs a network, which the copy lacks, or if no copy can run.`,
  );
}

const machineStep = (action: MachinePatchOrder["action"] | "rehearse"): ClusterStep => ({
  async evaluate(deps, position) {
    const { clusterId, moduleId, step, runId } = position;
    const report =
      step.node === undefined ? null : await deps.cp.reports.read(clusterId, step.node);
    const run = report?.value.report.patch;
    const view = await readView(deps, clusterId, moduleId);
    const nowMs = deps.cp.clock.nowMs();
    return checkStep(position, { view, run: run?.runId === runId ? run : null, nowMs });
  },
  async act(deps, position) {
    const { job, task, step, clusterId, moduleId, runId } = position;
    if (step.node === undefined) {
      const view = await readView(deps, clusterId, moduleId);
      const node = (view && pairOf(view))?.[action === "rehearse" ? "secondary" : "primary"];
      if (node === undefined) return endWith(failed(`${moduleId} has no primary.`));
      const backup = action === "upgrade" ? backupOf(view?.backup) : undefined;
      return (current) => withStep(current, { ...step, node, backup, claimedUntilMs: undefined });
    }
    const change = await readChange(deps, position);
    if (change === null) return endWith(failed("The script is missing from the store."));
    const order = { runId, moduleId, change };
    if (action === "rehearse")
      return await pollRun(deps, position, { ...order, kind: "rehearse" }, rehearsalResult);
    // The step still runs after the window, because a machine that has switched over needs its check.
    const isWindowClosed = deps.cp.clock.nowMs() >= (task.windowEndsAtMs ?? Infinity);
    const reboot = action === "reboot" && isWindowClosed ? "never" : (job.patch?.reboot ?? "auto");
    return await sendOrder(deps, position, { ...order, kind: "patchMachine", action, reboot });
  },
});

export const MACHINE_STEPS: JobKind["steps"] = {
  download: machineStep("download"),
  rehearse: machineStep("rehearse"),
  upgrade: machineStep("upgrade"),
  confirm: machineStep("confirm"),
  reboot: machineStep("reboot"),
};
