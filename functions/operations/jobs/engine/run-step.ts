/** Observes the state that a step depends on, and performs the step's action. */

import type { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { Job, JobTask } from "#model/contract/jobs/jobs.ts";
import { isFleetKind, jobTitle } from "#model/jobs/job-text.ts";
import { operationId } from "../../../state/commands/operations.ts";
import { EVERYWHERE } from "../../../state/records.ts";
import { issueCommand } from "../../commands/issue-command.ts";
import { releaseRefusal } from "../../configuration/release-refusal.ts";
import { postQuery } from "../../diagnostics/query-mailbox.ts";
import { afterRejectedAction, CLAIM_MS, currentStep } from "./decide-task.ts";
import { type JobDeps, readView } from "./job-deps.ts";
import type { JobKind } from "./job-kind.ts";
import type {
  ClusterStep,
  StepAction,
  StepContext,
  StepPosition,
  StepRule,
  TaskUpdate,
  Verdict,
} from "./step-rule.ts";

const EVENTS_WATCHED = 100;

/** Null between two steps. */
export function positionOf(job: Job, task: JobTask): StepPosition | null {
  const index = currentStep(task);
  const step = task.steps[index];
  if (step === undefined) return null;
  const { clusterId } = task;
  const runId = operationId(clusterId, job.actor, `${job.id}/${task.moduleId}/${index}`);
  return { job, task, step, clusterId, moduleId: step.module ?? task.moduleId, runId };
}

/** Undefined for a step that only a stored job of an earlier release has. */
const ruleOf = (
  { steps, insideSteps }: JobKind,
  { step }: StepPosition,
): StepRule | ClusterStep | undefined => (step.isInside ? insideSteps : steps)?.[step.kind];

export async function evaluateStep(
  deps: JobDeps,
  kind: JobKind,
  position: StepPosition,
): Promise<Verdict> {
  const { cp } = deps;
  const { job, task, clusterId, moduleId, step, runId } = position;
  const isBeginning = currentStep(task) === 0 && step.claimedUntilMs === undefined;
  const refusal = isBeginning && isFleetKind(job.kind) ? await releaseRefusal(cp, clusterId) : null;
  if (refusal !== null) return { kind: "unfit", text: `${refusal.message} (${refusal.remedy})` };
  const rule = ruleOf(kind, position);
  if (rule === undefined) return { kind: "failed", text: "This release cannot run that step." };
  if ("evaluate" in rule) return await rule.evaluate(deps, position);
  // Read the operation before the view, so that the view is not older than the operation's result.
  const operation = (await cp.operations.read(clusterId, runId))?.value.operation ?? null;
  const observed = await rule.observe?.(deps, position);
  const view = await readView(deps, clusterId, moduleId);
  if (view === null) {
    const text = step.isUndo
      ? `${clusterId} has no module ${moduleId}.`
      : `${moduleId} has been removed from ${clusterId}.`;
    return { kind: rule.ifRemoved ?? (step.isUndo ? "skipped" : "failed"), text };
  }
  const events = rule.readsEvents ? await cp.events.newest(clusterId, EVENTS_WATCHED) : [];
  const nowMs = cp.clock.nowMs();
  const { startedAtMs = nowMs } = step;
  const context = { ...observed, ...position, view, operation, events, startedAtMs, nowMs };
  const limitMs = typeof rule.limitMs === "function" ? rule.limitMs(job) : rule.limitMs;
  return withTimeLimit(rule.check(context), limitMs, context);
}

function withTimeLimit(
  verdict: Verdict,
  limitMs: number | null,
  { view, step, startedAtMs, nowMs }: StepContext,
): Verdict {
  const isOpen = ["wait", "command", "act"].includes(verdict.kind);
  if (!isOpen || limitMs === null || nowMs < startedAtMs + limitMs) return verdict;
  const isUnobserved = view.nodes.some(({ silent }) => silent) || view.address.state === "unknown";
  return {
    kind: isUnobserved ? "unknown" : "failed",
    text: `Timed out after ${limitMs / 60_000} min. ${"text" in verdict ? verdict.text : step.text}`,
    isProvisional: true,
  };
}

export async function performAction(
  deps: JobDeps,
  kind: JobKind,
  position: StepPosition,
  action: StepAction,
): Promise<TaskUpdate> {
  if (action.kind === "act") return (await ruleOf(kind, position)?.act?.(deps, position)) ?? null;
  const { job, clusterId, moduleId, runId } = position;
  const cluster = (await deps.cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const module = cluster?.modules.find(({ id }) => id === moduleId);
  if (cluster === undefined || module === undefined) return null;
  const request = {
    ...action.request,
    ...(action.request.kind === "start" && { keepsVersion: true }),
    reason: `${action.request.reason ?? jobTitle(job)} (${job.id})`,
  };
  const name = { id: job.id, title: jobTitle(job) };
  const issued = await issueCommand(deps, { cluster, module }, runId, job.actor, request, name);
  return issued.ok ? null : afterRejectedAction("failed", issued.error);
}

/**
 * Sends an order (a request to run a backup or patch action) to the step's node. It expires with the
 * step's claim, so the step is checked again before the order is repeated.
 */
export async function sendOrder(
  { cp }: JobDeps,
  { clusterId, step }: StepPosition,
  order: NodeOrder,
): Promise<null> {
  await postQuery(cp, { clusterId, nodeId: step.node ?? "" }, order, CLAIM_MS);
  return null;
}
