import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { JobStep, JobTask, StepKind } from "#model/contract/jobs/jobs.ts";
import { err, type Result } from "#model/shared/result.ts";

export type Planned<T> = Result<T, ApiFailure>;
/** Without steps, there is nothing to do and `text` says why. */
export type ModulePlan = {
  readonly steps: readonly JobStep[];
  readonly text?: string;
  readonly isWarning?: boolean | undefined;
};

export const step = (kind: StepKind, node?: string): JobStep => ({
  kind,
  node,
  state: "waiting",
  text: "",
});
export const undo = (kind: StepKind, node?: string): JobStep => ({
  ...step(kind, node),
  isUndo: true,
});

export const taskOf = (
  clusterId: string,
  moduleId: string,
  wave: number,
  plan: ModulePlan,
): JobTask => ({
  clusterId,
  moduleId,
  wave,
  state: plan.steps.length === 0 ? "done" : "waiting",
  text: plan.text ?? "",
  ...(plan.isWarning && { isWarning: true }),
  steps: [...plan.steps],
});

export const refuse = (text: string, remedy?: string): Planned<never> =>
  err(failure("refused", text.replace(/\.$/, ""), remedy));

export const moduleNotFound = (clusterId: string, moduleId: string): Planned<never> =>
  err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
