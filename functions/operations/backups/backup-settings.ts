/** Backup settings are part of the cluster record. Nodes run the schedule on their own. */
import * as z from "zod/mini";
import { credentialsProblem } from "#model/backup/credentials.ts";
import { normalizeUrl } from "#model/backup/repository-url.ts";
import { parseRetention, plainRetention } from "#model/backup/retention.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import {
  ARCHIVE_EVERY_MS,
  BACKUP_EVERY_MS,
  BACKUP_KEEP,
  BASE_EVERY_MS,
  type BackupSettings,
  type EnableRequest,
  JobSecrets,
  type Repository,
} from "#model/contract/jobs/backups.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { changeClusterIfDifferent } from "../../state/change-cluster.ts";
import { Collection, isSameRecord } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";

/** The repository keys and credentials of running jobs, by job id. */
export const jobSecrets = (cp: ControlPlane): Collection<JobSecrets> =>
  new Collection(cp.records, "backup-secrets", JobSecrets);
/**
 * Generated keys by module, kept until backups are enabled: a failed attempt may already have
 * created a repository with the key.
 */
const draftKeys = (cp: ControlPlane): Collection<string> =>
  new Collection(cp.records, "backup-keys", z.string());

export const settingsOf = (cluster: ClusterRecord, moduleId: string): BackupSettings | undefined =>
  cluster.backups?.find((entry) => entry.moduleId === moduleId);

export const notEnabled = (moduleId: string): ApiFailure =>
  failure(
    "notFound",
    `backups of ${moduleId} are not enabled`,
    `run mirrorfarm backup enable ${moduleId} --to URL`,
  );

export const draftKey = (
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
): Promise<Result<string, ApiFailure>> =>
  draftKeys(cp).change(clusterId, moduleId, (stored) =>
    ok(stored ?? Buffer.from(cp.random.bytes(24)).toString("hex")),
  );

export function checkRepository(repository: Repository): Result<Repository, ApiFailure> {
  const url = normalizeUrl(repository.url);
  if (!url.ok) return err(invalidField("url", url.error));
  if (/\p{Cc}/u.test(repository.key))
    return err(invalidField("key", "invalid recovery key: expected one line of text"));
  const problem = credentialsProblem(repository.credentials ?? {});
  return problem === null
    ? ok({ ...repository, url: url.value })
    : err(invalidField("credentials", problem));
}

/** Merges a request into the module's current backup settings. Pure. */
export function requestedSettings(
  cluster: ClusterRecord,
  moduleId: string,
  request: EnableRequest & { readonly key: string },
  nowMs: number,
): Result<BackupSettings, ApiFailure> {
  const current = settingsOf(cluster, moduleId);
  const target = (request.url ?? current) === undefined ? cluster.backupTarget : undefined;
  const url =
    request.url ??
    current?.repository.url ??
    (target && `${target.url.replace(/\/$/, "")}/${moduleId}`);
  if (url === undefined) return err(invalidField("url", "no repository is named", "add --to URL"));
  const checked = checkRepository({ url, key: request.key, credentials: request.credentials });
  if (!checked.ok) return checked;
  const existing = cluster.backups?.find(({ repository }) => repository.url === checked.value.url);
  if (existing !== undefined && existing !== current) {
    return err(
      inField(
        "url",
        failure(
          "conflict",
          `${existing.moduleId} uses this repository`,
          "give each module its own path",
        ),
      ),
    );
  }
  const keep = plainRetention(request.keep ?? current?.keep ?? BACKUP_KEEP);
  const rules = parseRetention(keep);
  if (!rules.ok) return err(invalidField("keep", rules.error));
  const isAppendOnly = request.isAppendOnly ?? (current ?? target)?.isAppendOnly ?? false;
  if (isAppendOnly && request.keep !== undefined) {
    return err(
      invalidField("keep", "nodes delete nothing from an append-only repository", "omit --keep"),
    );
  }
  const wasContinuous = current?.archiveEveryMs !== undefined;
  const isContinuous = request.isContinuous ?? wasContinuous;
  if (!isContinuous && request.archiveEveryMs !== undefined)
    return err(
      invalidField("archiveEveryMs", "only continuous backups have an archive", "add --continuous"),
    );
  // An interval that suits plain backups is far too short for bases, and the reverse.
  const keptEveryMs = isContinuous === wasContinuous ? current?.everyMs : undefined;
  return ok({
    moduleId,
    // Stored credentials are never sent to another URL.
    repository: {
      ...checked.value,
      credentials: request.credentials ?? existing?.repository.credentials,
    },
    everyMs: request.everyMs ?? keptEveryMs ?? (isContinuous ? BASE_EVERY_MS : BACKUP_EVERY_MS),
    archiveEveryMs: isContinuous
      ? (request.archiveEveryMs ?? current?.archiveEveryMs ?? ARCHIVE_EVERY_MS)
      : undefined,
    keep,
    isAppendOnly,
    enabledAtMs: existing?.enabledAtMs ?? nowMs,
  });
}

/** Null disables the module's backups. */
export async function saveSettings(
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
  settings: BackupSettings | null,
): Promise<Result<{ isChanged: boolean }, ApiFailure>> {
  const changed = await changeClusterIfDifferent(cp, clusterId, (stored) => {
    if (!stored?.modules.some(({ id }) => id === moduleId)) {
      return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
    }
    if (isSameRecord(settingsOf(stored, moduleId), settings)) return ok(stored);
    const others = stored.backups?.filter((entry) => entry.moduleId !== moduleId) ?? [];
    return ok({ ...stored, backups: settings === null ? others : [...others, settings] });
  });
  const draft = changed.ok ? await draftKeys(cp).read(clusterId, moduleId) : null;
  if (draft !== null) await draftKeys(cp).remove(clusterId, moduleId, draft.version);
  return changed;
}

export async function deleteJobSecrets(
  cp: ControlPlane,
  clusterId: string,
  jobId: string,
): Promise<void> {
  const stored = await jobSecrets(cp).read(clusterId, jobId);
  if (stored !== null) await jobSecrets(cp).remove(clusterId, jobId, stored.version);
}
