/** The steps that set up, take and verify backups. An order is a step's request to its node. */

import type { BackupRun } from "#model/contract/agent/report.ts";
import type { BackupAction, BackupOrder } from "#model/contract/jobs/backups.ts";
import { durationText } from "#model/shared/quantity-text.ts";
import { jobSecrets, saveSettings } from "../../../backups/backup-settings.ts";
import { afterRejectedAction, endWith } from "../../engine/decide-task.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import { sendOrder } from "../../engine/run-step.ts";
import {
  ACT,
  APPLICATION_MS_MAX,
  done,
  failed,
  nodeOf,
  provisional,
  type StepContext,
  type StepPosition,
  type StepRule,
  type TaskUpdate,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";

export const TRANSFER_MS_MAX = 48 * 3_600_000;

/** `run`: the node's report of the step's order. */
type Observed = { readonly run: BackupRun | undefined };
export type OrderContext = StepContext & Observed;

export const lostNode = (node: string | undefined): Verdict =>
  provisional(failed(`${node} has stopped reporting. Repeat the command.`));

/** After a restart, a node no longer reports the order, so it is sent again. */
export function checkOrder({ view, step, run }: OrderContext): Verdict {
  if (run !== undefined && run.state !== "running")
    return {
      kind: run.state,
      text: run.text,
      isSetAtRisk: run.isSetAtRisk,
      repository: run.repository,
    };
  if (nodeOf(view, step.node)?.silent !== false) return lostNode(step.node);
  return run === undefined ? ACT : wait(run.text);
}

type Subject = Pick<BackupOrder, "jobId" | "restore">;

export const backupOrderStep = (
  action: BackupAction,
  limitMs: number,
  subjectOf = ({ job }: StepPosition): Subject => ({ jobId: job.id, restore: job.restore }),
): StepRule<Observed> => ({
  limitMs,
  async observe({ cp }, { clusterId, step, runId }) {
    const record = step.node ? await cp.reports.read(clusterId, step.node) : null;
    return { run: record?.value.report.backupRuns?.find((run) => run.runId === runId) };
  },
  check: checkOrder,
  async act(deps, position) {
    const { job, clusterId, moduleId, runId } = position;
    return await sendOrder(deps, position, {
      ...(await jobSecrets(deps.cp).read(clusterId, job.id))?.value,
      kind: "backup",
      ...subjectOf(position),
      runId,
      moduleId,
      action,
    });
  },
});

async function saveSchedule(
  { cp }: JobDeps,
  { job, clusterId, moduleId }: StepPosition,
): Promise<TaskUpdate> {
  const settings = (await jobSecrets(cp).read(clusterId, job.id))?.value.settings;
  if (settings === undefined) return endWith(failed("the job has no backup settings"));
  const saved = await saveSettings(cp, clusterId, moduleId, settings);
  const { repository, everyMs, archiveEveryMs } = settings;
  const bases =
    archiveEveryMs === undefined ? "" : `, with a base at least every ${durationText(everyMs)}`;
  const text = `${moduleId} is backed up to ${repository.url} every ${durationText(archiveEveryMs ?? everyMs)}${bases}`;
  return saved.ok ? endWith(done(text)) : afterRejectedAction("failed", saved.error);
}

export const BACKUP_STEPS = {
  connect: backupOrderStep("connect", APPLICATION_MS_MAX),
  schedule: { limitMs: APPLICATION_MS_MAX, check: () => ACT, act: saveSchedule },
  backup: backupOrderStep("backup", TRANSFER_MS_MAX),
  verify: backupOrderStep("verify", TRANSFER_MS_MAX),
} satisfies Record<string, StepRule>;
