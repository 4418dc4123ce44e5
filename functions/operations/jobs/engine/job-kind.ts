/** The interface between the engine and a kind of job. */
import type { ApiFailure } from "#model/contract/errors.ts";
import type { Job, JobSummary, JobTask, StepKind } from "#model/contract/jobs/jobs.ts";
import type { Result } from "#model/shared/result.ts";
import type { JobDeps } from "./job-deps.ts";
import type { ClusterStep, StepRule } from "./step-rule.ts";

/** A new job's tasks and the settings of its kind, or why the job is refused. */
export type JobPlan = Result<
  Omit<Job, keyof JobSummary | "checkedAtMs" | "stopReason" | "isCancelled">,
  ApiFailure
>;

export interface JobLabels {
  /** Names a task in the text of its failure. */
  task(task: JobTask): string;
  progress(job: Job, running: readonly JobTask[], isStopping: boolean): string;
  /** `cause` says why the job stopped early; null if it did not. */
  result(job: Job, cause: string | null): string;
  /** The module or node of the `jobFinished` event. */
  eventSubject(job: Job): { readonly moduleId?: string; readonly nodeId?: string };
}

export interface JobKind {
  /**
   * The partition that stores the jobs. A new kind needs its own, because an earlier release
   * cannot list a partition that holds an unknown kind.
   */
  scope(clusterId: string): string;
  /** Only one exclusive job runs in a cluster at a time. Its plan must check `clusterConflict`. */
  isExclusive(job: Job): boolean;
  readonly steps: Readonly<Partial<Record<StepKind, StepRule | ClusterStep>>>;
  /** For the steps that have `isInside`. */
  readonly insideSteps?: JobKind["steps"];
  readonly labels: JobLabels;
  /** Whether a task that has succeeded has changed its cluster. */
  hasChanged?(task: JobTask): boolean;
  /** Why no further wave begins although no task has failed. */
  stopCause?(job: Job): string | null;
  /** Runs between two waves, and returns a reason to stop the job. */
  checkBeforeWave?(deps: JobDeps, job: Job): Promise<string | null>;
  /** A job with more tasks drops the steps of its finished ones, so that it fits one record. */
  readonly detailedTasksMax?: number;
  cleanUp?(deps: JobDeps, job: Job): Promise<void>;
}

/** The labels of a job whose tasks are the modules of one cluster. */
export const moduleLabels = (result: JobLabels["result"]): JobLabels => ({
  task: ({ moduleId }) => moduleId,
  progress: (_job, [first]) => `${first?.moduleId}: ${first?.text}`,
  result,
  eventSubject: ({ subject }) => ({ moduleId: subject }),
});
