/** Remembers a restore that has left its module without a primary, and guards that module's start. */

import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { FailedRestore, JobSecrets } from "#model/contract/jobs/backups.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { ok } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { hasPrimary, jobAdvice, restoreAdvice } from "#model/states/safe-advice.ts";
import { jobSecrets } from "../../../backups/backup-settings.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import { exclusiveJob } from "../../engine/job-store.ts";

export const isInPlace = ({ restore }: Pick<Job, "restore">): boolean =>
  restore?.to === undefined && !restore?.isCheck;

const isRebuild = ({ tasks }: Job): boolean => tasks[0]?.steps[0]?.isRebuild === true;

/** The control plane does not know the names of the operator's files. */
function repeatCommand({ subject, restore = {}, tasks }: Job, from: JobSecrets["from"]): string {
  const { backupId, atMs, fromDirectory, undo, discard } = restore;
  const options = Object.entries({
    from: from?.url,
    "key-file": from && "KEY_FILE",
    credentials: Object.keys(from?.credentials ?? {}).length > 0 ? "CREDENTIALS_FILE" : undefined,
    id: backupId,
    at: atMs === undefined ? undefined : new Date(atMs).toISOString(),
    "from-directory": fromDirectory,
    undo,
    node: tasks[0]?.steps[0]?.node,
  }).flatMap(([name, value]) => (value === undefined ? [] : `--${name} ${shellWord(value)}`));
  return ["mirrorfarm backup restore", subject, ...options, ...(discard ? ["--discard"] : [])].join(
    " ",
  );
}

/** For a job that has ended. Undefined if it has succeeded, or if a node is or becomes primary. */
function failedRestoreOf(
  job: Job,
  view: ModuleView,
  from: JobSecrets["from"],
): FailedRestore | undefined {
  const steps = job.tasks[0]?.steps ?? [];
  const isDone = (kind: string): boolean =>
    steps.some((step) => step.kind === kind && step.state === "done");
  if (job.state === "done" || isDone("launch") || hasPrimary(view)) return undefined;
  // The rollback has not returned the role, so a start would use the copy of the former secondary.
  const isStranded = steps.some(
    ({ kind, isUndo, state, node }) =>
      kind === "promote" && isUndo && state !== "done" && node !== view.witness?.primary,
  );
  return {
    id: job.id,
    command: repeatCommand(job, from),
    epoch: view.witness?.epoch ?? 0,
    lacksData: isRebuild(job) || isStranded,
  };
}

/** Call when the job has ended, and before its secrets are deleted. */
export async function recordRestore(deps: JobDeps, job: Job): Promise<void> {
  const { cp } = deps;
  const clusterId = job.tasks[0]?.clusterId ?? "";
  const view = isInPlace(job) ? await readView(deps, clusterId, job.subject) : null;
  if (view === null) return;
  const from = (await jobSecrets(cp).read(clusterId, job.id))?.value.from;
  const failedRestore = failedRestoreOf(job, view, from);
  const stored = await cp.wanted.read(clusterId, view.id);
  if ((failedRestore ?? stored?.value.failedRestore) === undefined) return;
  await cp.wanted.change(clusterId, view.id, (current) =>
    ok({ isWanted: false, sinceMs: cp.clock.nowMs(), ...current, failedRestore }),
  );
}

/** Why an operator must not start the module, whose copies are empty or old; otherwise null. */
export async function startRefusal(
  deps: JobDeps,
  clusterId: string,
  moduleId: string,
  { kind, dataFrom }: CommandRequest,
): Promise<ApiFailure | null> {
  if (kind !== "start") return null;
  const text = `${moduleId} would start on empty or old data, because its restore has`;
  const job = await exclusiveJob(deps.cp, clusterId);
  if (job?.kind === "restore" && job.subject === moduleId && isRebuild(job))
    return failure(
      "refused",
      `${text} not finished`,
      jobAdvice({ id: job.id, title: jobTitle(job) }),
    );
  if (dataFrom !== undefined) return null;
  if ((await deps.cp.wanted.read(clusterId, moduleId))?.value.failedRestore === undefined)
    return null;
  const failed = (await readView(deps, clusterId, moduleId))?.failedRestore;
  return failed?.lacksData ? failure("refused", `${text} failed`, restoreAdvice(failed)) : null;
}
