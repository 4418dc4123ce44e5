/** Facts about a protect job, and its orders to the nodes. */

import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import type { Job, JobStep, JobTask, StepKind } from "#model/contract/jobs/jobs.ts";
import {
  type ProtectOrder,
  ProtectProgress,
  type ProtectSettings,
} from "#model/contract/protect/protect-job.ts";
import { assert } from "#model/shared/assert.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { endWith } from "../../engine/decide-task.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import { failed, type StepPosition, type TaskUpdate } from "../../engine/step-rule.ts";
import { askOrder, type Overdue, pollAgain } from "../../steps/node-orders.ts";

/** Leaves room for a job's id in `uploadedBy`. */
const ACTOR_LENGTH_MAX = 68;
/** Longer than the templates' `start_timeout`, whose error is more precise. */
export const START_MS_MAX = 15 * 60_000;

/** The parts of a protect job that differ between a machine and units. */
export type ProtectMethod = {
  readonly beforeCreate: readonly JobStep[];
  readonly afterHandover: readonly JobStep[];
  readonly afterProtected: readonly JobStep[];
  readonly handoverMsMax: number;
  /** Replaces the usual limit of the rollback's restore step, once the handover has begun. */
  readonly restoreAfterHandover?: { readonly limitMs: number; readonly advice: string };
  /** For a rollback that finds the newest data on the standby. */
  readonly failedOverAdvice: string;
  /** The result of a rollback that has nothing to undo on the standby. */
  readonly unchangedText: string;
  /** The rollback's order to the standby, and the advice if that node does not answer. */
  releaseOrder(task: JobTask): readonly [ProtectOrder["action"], string];
};

export function settingsOf({ protect }: Job): ProtectSettings {
  assert(protect !== undefined, "a protect job has its settings");
  return protect;
}

export const draftOf = ({ template, values, primary, standby }: ProtectSettings): ModuleDraft => ({
  base: { template },
  values,
  nodes: [primary, standby],
  // A search could find values that the operator has not confirmed.
  discover: false,
  seenVersion: 0,
});

export const hasBegun = ({ steps }: JobTask, kind: StepKind): boolean =>
  steps.some((step) => step.kind === kind && step.startedAtMs !== undefined);

export async function readModule(
  { cp }: JobDeps,
  { clusterId, moduleId }: StepPosition,
): Promise<ModuleEntry | undefined> {
  const cluster = await cp.clusters.read(EVERYWHERE, clusterId);
  return cluster?.value.modules.find(({ id }) => id === moduleId);
}

/** Undefined unless this job has installed the module's current version. */
export async function ownModule(
  deps: JobDeps,
  position: StepPosition,
): Promise<ModuleEntry | undefined> {
  const { job, task } = position;
  const entry = await readModule(deps, position);
  const isOwn = entry?.uploadedBy === installerOf(job) && hasBegun(task, "create");
  return isOwn ? entry : undefined;
}

/** Includes the job, so that a rollback never removes a module that a user installed meanwhile. */
export const installerOf = ({ actor, id }: Job): string =>
  `${actor.slice(0, ACTOR_LENGTH_MAX)} (${id})`;

export const isOverdue = ({ step }: StepPosition, limitMs: number, nowMs: number): boolean =>
  nowMs >= (step.startedAtMs ?? nowMs) + limitMs;

type Sequel = {
  readonly onDone?: () => Promise<TaskUpdate>;
  /** The steps that follow if the order fails. */
  readonly afterFailure?: (progress: ProtectProgress) => readonly JobStep[];
};

/**
 * Sends the order to the step's node, or else to the primary. Once the node has a result, the step
 * ends, unless `onDone` continues it.
 */
export async function pollOrder(
  deps: JobDeps,
  position: StepPosition,
  action: ProtectOrder["action"],
  overdue?: Overdue,
  { onDone, afterFailure }: Sequel = {},
): Promise<TaskUpdate> {
  const { job, step, moduleId } = position;
  const { units, expected, accounts, machine, primary } = settingsOf(job);
  const plan = { units, expected, accounts, machine };
  const order = { kind: "protect", action, jobId: job.id, moduleId, ...plan } as const;
  const response = await askOrder(deps, position, step.node ?? primary, order, ProtectProgress);
  if (!response.ok) {
    const { reason, text } = response.error;
    return reason === "unsupported"
      ? endWith(failed(text))
      : pollAgain(`${text.slice(0, 400)}.`, overdue);
  }
  const { state, text } = response.value.value;
  if (state === "done" && onDone !== undefined) return await onDone();
  if (state === "failed")
    return endWith({ ...failed(text), steps: afterFailure?.(response.value.value) ?? [] });
  return state === "running" ? pollAgain(text, overdue) : endWith({ kind: state, text });
}
