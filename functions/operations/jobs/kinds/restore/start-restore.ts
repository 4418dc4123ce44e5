import { agentSupports } from "#model/contract/agent/capabilities.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import type { RestoreRequest } from "#model/contract/jobs/backups.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { err, type Result } from "#model/shared/result.ts";
import { checkRepository, notEnabled, settingsOf } from "../../../backups/backup-settings.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import { type BackupCall, startBackupJob } from "../backup/start-backup.ts";
import { planRestore } from "./restore.ts";

export async function startRestore(
  deps: JobDeps,
  call: BackupCall,
  request: RestoreRequest,
): Promise<Result<Job, ApiFailure>> {
  const { backupId, atMs, fromDirectory, to, path, undo, discard, dryRun } = request;
  const settings = settingsOf(call.cluster, call.moduleId);
  const from = request.from && checkRepository(request.from);
  if (from?.ok === false) return from;
  if ((from ?? settings ?? fromDirectory ?? undo) === undefined)
    return err(notEnabled(call.moduleId));
  const reports = await deps.cp.reports.list(call.cluster.settings.id);
  const older = reports.find(
    ({ id, value: { report } }) =>
      id === (request.node ?? id) &&
      report.modules.some(({ moduleId }) => moduleId === call.moduleId) &&
      !agentSupports(report, "restoreChecks"),
  );
  if (discard && older !== undefined) {
    const text = `agent ${older.value.report.agentVersion} on ${older.id} does not support --discard`;
    return err(failure("refused", text, "upgrade that agent to 0.5.0 or later"));
  }
  if (request.isCheck && !dryRun) return err(invalidField("isCheck", "isCheck needs dryRun"));
  const isCheck = (request.isCheck && older === undefined) || undefined;
  const isNew = (await deps.cp.wanted.read(call.cluster.settings.id, call.moduleId)) === null;
  return startBackupJob(deps, call, {
    kind: "restore",
    secrets: { settings, from: from?.value },
    restore: { backupId, atMs, fromDirectory, to, path, undo, discard, isCheck },
    dryRun: dryRun && !isCheck,
    plan: (view) => planRestore(view, { ...request, isCheck }, isNew),
  });
}
