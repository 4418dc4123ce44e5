/** Backups of mirrors. A `Repository` holds secrets: only the module's nodes ever receive one. */
import * as z from "zod/mini";
import { allowing } from "#model/shared/validation.ts";
import {
  Count,
  Epoch,
  ExactText,
  Id,
  ModuleName,
  NodeName,
  Sentence,
  UnixMs,
  Word,
} from "../common.ts";

export const BACKUP_EVERY_MS = 3_600_000;
/** The defaults of continuous backups. */
export const BASE_EVERY_MS = 86_400_000;
export const ARCHIVE_EVERY_MS = 30_000;
export const BACKUP_KEEP = "24h,daily=30";
export const BACKUP_RUNS_MAX = 8;
/** A listing must fit in one node response. */
export const BACKUPS_LISTED_MAX = 2_000;
export const ARCHIVE_PIECE_BYTES = 262_144;

const BackupId = z.string().check(z.regex(/^[0-9a-f]{8}$/, allowing("8 lowercase hex digits")));
const Url = z.string().check(z.minLength(1), z.maxLength(500));
const Path = z
  .string()
  .check(z.regex(/^\/[^\0\n]{1,500}$/, allowing("an absolute path on the node")));
const Key = z.string().check(z.minLength(1), z.maxLength(500));
/** Environment variables (model/backup/credentials.ts). None: the machine's own identity. */
const Credentials = z.record(Word, z.string());

export const Repository = z.object({
  url: Url,
  /** The recovery key, which is restic's repository password. */
  key: Key,
  credentials: z.optional(Credentials),
});
export type Repository = z.infer<typeof Repository>;

/** Where a cluster's modules are backed up unless they name a repository. */
export const BackupTarget = z.object({
  url: Url,
  isAppendOnly: z.optional(z.boolean()),
  /** `doctor` fails for a mirror whose backups are not running. */
  isRequired: z.optional(z.boolean()),
});

const Schedule = z.object({
  everyMs: z
    .int()
    .check(
      z.minimum(10_000, allowing("at least 10s")),
      z.maximum(31 * 86_400_000, allowing("at most 31d")),
    ),
  /** See model/backup/retention.ts. */
  keep: Word,
  /** The nodes delete no backups. */
  isAppendOnly: z.boolean(),
  /** Present if backups are continuous: the time between two uploads of the archive. */
  archiveEveryMs: z.optional(
    z
      .int()
      .check(
        z.minimum(1_000, allowing("at least 1s")),
        z.maximum(3_600_000, allowing("at most 1h")),
      ),
  ),
});

export const BackupSettings = z.extend(Schedule, {
  moduleId: ModuleName,
  repository: Repository,
  /** Changes with the repository, and so identifies the results that belong to it. */
  enabledAtMs: UnixMs,
});
export type BackupSettings = z.infer<typeof BackupSettings>;

/** An omitted field keeps its value, or gets its default. */
export const EnableRequest = z.partial(
  z.extend(Schedule, { ...Repository.shape, isContinuous: z.boolean() }),
);
export type EnableRequest = z.infer<typeof EnableRequest>;

export const Backup = z.object({
  /** The id of the restic snapshot. */
  id: BackupId,
  /** The time of the files' snapshot, by the node's clock unless that is known to be wrong. */
  atMs: UnixMs,
  takenOn: Word,
  bytes: Count,
  /** New data, before compression. */
  addedBytes: Count,
  /** A check has found that the repository lacks some of its data. */
  isDamaged: z.optional(z.boolean()),
  /** In a listing: it was taken as the base of a continuous backup. */
  isBase: z.optional(z.boolean()),
  /** In a listing: the times to which the archive leads from this backup, by the primary's clock. */
  window: z.optional(z.object({ fromMs: UnixMs, toMs: UnixMs })),
});
export type Backup = z.infer<typeof Backup>;

const Attempt = z.object({
  atMs: UnixMs,
  error: z.nullable(Sentence),
});

/** The check of the repository that is part of each backup. */
const Check = z.object({
  atMs: UnixMs,
  damagedBackups: Count,
  /** It found damage, and repaired it without a loss. */
  warning: z.optional(Sentence),
});

/** What one node knows about a module's backups. */
export const BackupFacts = z.object({
  enabledAtMs: UnixMs,
  last: z.nullable(Backup),
  attempt: z.nullable(Attempt),
  /** The last verification, or any later check that found damage. */
  verification: z.nullable(Attempt),
  check: z.optional(Check),
  /** The latest restorable time. */
  archived: z.optional(z.object({ atMs: UnixMs })),
  archiveAttempt: z.optional(Attempt),
  /** Since this time, no stored base is known to lead to this primary's writes. Since 0.6.0. */
  gap: z.optional(z.object({ atMs: UnixMs })),
  /** Differs between nodes that do not share a directory. Since 0.5.0. */
  repositoryId: z.optional(ExactText),
});
export type BackupFacts = z.infer<typeof BackupFacts>;

export const BackupStatus = z.extend(Schedule, {
  url: Url,
  /** `pending`: the first backup, or the base after a gap, has not finished. `paused`: the module is stopped. */
  state: z.enum(["current", "pending", "paused", "late", "failed"]),
  last: z.nullable(Backup),
  error: z.nullable(Sentence),
  /** The task that reported `error`, and when. Since 0.6.0. */
  failure: z.optional(z.object({ task: z.enum(["backup", "check", "archive"]), atMs: UnixMs })),
  verifiedAtMs: z.nullable(UnixMs),
  check: z.optional(Check),
  /** The latest restorable time of a continuous backup. */
  archived: BackupFacts.shape.archived,
  gap: BackupFacts.shape.gap,
});
export type BackupStatus = z.infer<typeof BackupStatus>;

export const RestoreSpec = z.object({
  backupId: z.optional(BackupId),
  /** A time in that backup's window, up to which the archive is replayed. */
  atMs: z.optional(UnixMs),
  /** Instead of a backup: a directory on the node. */
  fromDirectory: z.optional(Path),
  /** Restores below this directory of the node, and leaves the module alone. */
  to: z.optional(Path),
  /** With `to`: restores only this file or folder. */
  path: z.optional(Path),
  /** Instead of a backup: the files from before a restore, named by its job or its set-aside set. */
  undo: z.optional(Id),
  /** Gives up the present files if they are in the way, on both nodes. */
  discard: z.optional(z.boolean()),
  /**
   * With `dryRun`: starts a job in which the node takes the restore's decisions, and changes
   * nothing.
   */
  isCheck: z.optional(z.boolean()),
});
export type RestoreSpec = z.infer<typeof RestoreSpec>;

export const RestoreRequest = z.extend(RestoreSpec, {
  /** Default: the primary. */
  node: z.optional(NodeName),
  /** Default: the module's own repository. */
  from: z.optional(Repository),
  /** The module's name. Required unless `to` is set. */
  confirm: z.optional(ModuleName),
  dryRun: z.optional(z.boolean()),
});
export type RestoreRequest = z.infer<typeof RestoreRequest>;

/** A restore in place that has failed and left its module without a primary. */
export const FailedRestore = z.object({
  /** The job. */
  id: Id,
  /** Repeats the restore. */
  command: Sentence,
  /** At the job's end. A later epoch shows that the module has had a primary since. */
  epoch: Epoch,
  /** A start would use an empty or old copy. */
  lacksData: z.boolean(),
});
export type FailedRestore = z.infer<typeof FailedRestore>;

/** The secrets of a running job, which are stored apart from it. */
export const JobSecrets = z.object({
  settings: z.optional(BackupSettings),
  from: z.optional(Repository),
});
export type JobSecrets = z.infer<typeof JobSecrets>;

export const BackupAction = z.enum(["connect", "backup", "verify", "fetch", "swap"]);
export type BackupAction = z.infer<typeof BackupAction>;

/** Sent to a node as a query, and again after an agent restart, so every action is idempotent. */
export const BackupOrder = z.extend(JobSecrets, {
  kind: z.literal("backup"),
  jobId: Id,
  runId: Id,
  moduleId: ModuleName,
  action: BackupAction,
  restore: z.optional(RestoreSpec),
});
export type BackupOrder = z.infer<typeof BackupOrder>;

export const BackupQuery = z.object({
  /** From a response with `isPending`: continues that read. */
  readId: z.optional(Id),
  /** Lists only the backups up to this time. */
  untilMs: z.optional(z.coerce.number().check(z.minimum(0))),
  /** Also returns what a restore of this backup in place would leave out. */
  notesOf: z.optional(BackupId),
});

export const ReadRequest = z.extend(BackupQuery, {
  from: Repository,
  /** Instead of the list: a piece of the module archive in this backup. */
  archive: z.optional(z.object({ backupId: BackupId, node: NodeName, offset: Count })),
});
export type ReadRequest = z.infer<typeof ReadRequest>;

export const ReadQuestion = z.extend(ReadRequest, {
  kind: z.literal("backups"),
  moduleId: ModuleName,
  readId: Id,
  /** A node's clock agrees with the control plane's. */
  isServerClockConfirmed: z.optional(z.boolean()),
});
export type ReadQuestion = z.infer<typeof ReadQuestion>;

/** What a node has found when it opened a repository to enable backups. Since 0.7.0. */
export const RepositoryFacts = z.object({
  /** The node has created the repository. */
  isNew: z.optional(z.boolean()),
  isKeyWrong: z.optional(z.boolean()),
  warning: z.optional(Sentence),
});
export type RepositoryFacts = z.infer<typeof RepositoryFacts>;
