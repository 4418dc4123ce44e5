import { type ApiFailure, invalidField } from "#model/contract/errors.ts";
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
  if (request.isCheck && !dryRun) return err(invalidField("isCheck", "isCheck needs dryRun"));
  const isCheck = request.isCheck || undefined;
  const isNew = (await deps.cp.wanted.read(call.cluster.settings.id, call.moduleId)) === null;
  return startBackupJob(deps, call, {
    kind: "restore",
    secrets: { settings, from: from?.value },
    restore: { backupId, atMs, fromDirectory, to, path, undo, discard, isCheck },
    dryRun: dryRun && !isCheck,
    plan: (view) => planRestore(view, { ...request, isCheck }, isNew),
  });
}
