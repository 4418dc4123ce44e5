/** One module's restores in place on this node, and the sets of previous files that they leave. */

import type { NodeProblem } from "#model/contract/status/problems.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { RestoreSets } from "../../storage/aside/aside-store.ts";
import { restoreJournalPath } from "../../storage/change-log/incomplete-marker.ts";
import type { RunTask } from "../../storage/restore/delta-process.ts";
import type { Bases } from "../../storage/restore/delta-source.ts";
import type { Origin } from "../../storage/restore/origin.ts";
import { exists } from "../../storage/restore/restore-disk.ts";
import {
  abandonInterrupted,
  finishedJob,
  isInterrupted,
  recordFinished,
  revertibleJob,
  settleInterrupted,
} from "../../storage/restore/restore-journal.ts";
import {
  backupIdsOf,
  needsSource,
  openBases,
  partBase,
  restoreSets,
} from "../../storage/restore/restore-sets.ts";
import {
  discardStaged,
  readStaged,
  type Staged,
  type StageOptions,
  stageRestore,
} from "../../storage/restore/stage-restore.ts";
import { type SwapTarget, swapFiles } from "../../storage/restore/swap-files.ts";
import type { RestoreTarget } from "../../storage/restore/working-folders.ts";
import type { CopyCounts } from "../../storage/tree/copy.ts";
import { addHold } from "./backup-holds.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { type HoldBackup, setBackup, setOrigin } from "./restore-origins.ts";

/** A job that is cancelled between its steps tells the node nothing. */
const STAGED_MS_MAX = 3_600_000;
/** No backup begins once the module is stopping. */
const STOP_BEGINS_MS_MAX = 60_000;

export type RestoreJob = {
  readonly jobId: string;
  /** The job or the set to undo. `origin` is not called then. */
  readonly undo?: string | undefined;
  /** The module's repository, or the one that the job names. */
  readonly repository: BackupRepository | null;
  /** Undefined if the repository's backups cannot be held. */
  readonly hold?: HoldBackup | undefined;
  /** The operator gives up the present files if they are in the way. */
  readonly discard?: boolean | undefined;
  origin(): Promise<Origin>;
  /** The archive's latest time. Undefined unless the archive keeps up with the module. */
  readonly archived?: (() => Promise<Origin>) | undefined;
};

type Pending = {
  readonly staged: Staged;
  readonly origin: Origin;
  readonly target: RestoreTarget;
  readonly expiry?: NodeJS.Timeout;
};

const discardPending = ({ staged, target }: Pending): Promise<void> =>
  discardStaged(
    target,
    staged.sources.map(([path]) => path),
    staged,
  );

const stageOptions = ({ jobId, discard, archived }: RestoreJob): StageOptions => ({
  jobId,
  fallback: discard ? "discard" : archived && "archive",
});

type Options = {
  readonly moduleId: string;
  readonly nodeId: string;
  readonly folder: string;
  readonly run: RunTask;
  /** The module's own repository. Null if backups are not enabled. */
  repository(): BackupRepository | null;
  /** Runs a task between the module's restore steps. */
  enqueue(task: () => Promise<unknown>): void;
};

export class ModuleRestores implements RestoreSets {
  /** Set while a restore that is not running has left the directories half replaced. */
  problem: NodeProblem | undefined;
  readonly #options: Options;
  #staged: Pending | null = null;
  #watchingUntilMs = 0;
  #heldIds: readonly string[] = [];
  /** The last job whose set is known to have a held source. */
  #heldJobId: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** From the start of a comparison until its swap, or until the job must have been abandoned. */
  get isWatching(): boolean {
    return performance.now() < this.#watchingUntilMs;
  }

  /** `isOvertaken`: the peer serves, so repeating the restore would take back its writes. */
  async findUnfinished(isOvertaken = false): Promise<void> {
    const { folder, moduleId, nodeId } = this.#options;
    const isUnfinished = await exists(restoreJournalPath(folder)).catch(() => false);
    const text = `a restore has not finished, so the files on ${nodeId} cannot be served`;
    const key = isOvertaken ? "restoreUnfinished: the peer serves" : "restoreUnfinished";
    this.problem = isUnfinished ? newProblem(key, text, { moduleId, nodeId }) : undefined;
  }

  /** Ends an unfinished restore, because the peer serves. */
  async giveWay(target: RestoreTarget): Promise<void> {
    await this.#discard();
    await abandonInterrupted(target);
    await this.findUnfinished();
    await this.#releaseHolds().catch(() => undefined);
  }

  /** For a move of the backups to another repository. Undefined if no set needs the present one. */
  async repositoryWarning(): Promise<string | undefined> {
    const sets = await restoreSets(this.#options.folder).catch(() => []);
    const ids = sets.flatMap(({ id, bases }) =>
      backupIdsOf(bases).length > 0 ? id.slice(0, 8) : [],
    );
    if (ids.length === 0) return undefined;
    return `to undo a restore (set ${ids.join(", ")}), keep the previous repository, and first enable backups to it again`;
  }

  /** Takes the decisions of `stage`, and changes nothing. */
  async check(target: RestoreTarget, job: RestoreJob): Promise<string> {
    if (job.undo !== undefined && job.undo === revertibleJob(target.folder))
      return "The unfinished restore can be rolled back";
    const origin = await this.#originOf(target, job);
    const options = { ...stageOptions(job), isCheck: true };
    return (await stageRestore(target, origin, options)).text;
  }

  /** Resolves with the result for the operator. */
  async stage(target: RestoreTarget, job: RestoreJob): Promise<string> {
    const { jobId, undo } = job;
    const { folder } = this.#options;
    await this.#discard();
    const rolledBack = await settleInterrupted(target, { mayGiveUp: job.discard });
    if (undo !== undefined && undo === rolledBack)
      await recordFinished(folder, { jobId, setId: "" });
    if (finishedJob(folder, jobId) !== undefined) return "The unfinished restore is rolled back";
    try {
      this.#watchingUntilMs = Number.POSITIVE_INFINITY;
      this.#heldIds = [];
      const origin = await this.#originOf(target, job);
      const staged = await stageRestore(target, origin, stageOptions(job));
      const expiry = setTimeout(
        () => this.#options.enqueue(() => this.#expire(expiry)),
        STAGED_MS_MAX,
      ).unref();
      this.#staged = { staged, origin, target, expiry };
      this.#watchingUntilMs = performance.now() + STOP_BEGINS_MS_MAX;
      return staged.text;
    } catch (error) {
      this.#watchingUntilMs = 0;
      this.#options.enqueue(() => this.#expire(undefined));
      throw error;
    }
  }

  /** Safe to repeat, also after a restart. */
  async swap(target: SwapTarget, job: RestoreJob): Promise<string> {
    const { folder } = this.#options;
    if (this.#staged?.staged.jobId !== job.jobId) await this.#resume(target, job);
    this.#watchingUntilMs = 0;
    let warning = "";
    const pending = this.#staged;
    if (pending?.staged.jobId === job.jobId) {
      clearTimeout(pending.expiry);
      this.#staged = null;
      if (pending.staged.isHeld || pending.staged.mode !== "stage") this.#heldJobId = job.jobId;
      try {
        warning = await swapFiles(target, {
          ...pending,
          ...(job.archived && { archived: job.archived }),
        });
      } catch (error) {
        if (!isInterrupted(folder)) await discardPending(pending);
        throw error;
      } finally {
        this.#options.enqueue(() => this.#expire(undefined));
      }
    }
    const { setId, isDiscarded } = finishedJob(folder, job.jobId) ?? {};
    if (isDiscarded) return `The previous files were given up${warning}`;
    if (!setId) return "The files are as they were before the unfinished restore";
    return `The previous files are set aside as ${setId.slice(0, 8)}${warning}`;
  }

  /** Uses the plan of an earlier agent, and compares again only if there is none. */
  async #resume(target: RestoreTarget, job: RestoreJob): Promise<void> {
    await this.#discard();
    const earlier = await readStaged(target, job.jobId);
    // A rollback does not return the files that were moved out of a private copy.
    const resumedSetId = earlier?.isCopied ? undefined : earlier?.setId;
    if (earlier !== undefined || job.undo === undefined || finishedJob(target.folder, job.jobId))
      await settleInterrupted(target, { mayGiveUp: job.discard, resumedSetId });
    if (finishedJob(target.folder, job.jobId) !== undefined) return;
    const staged = await readStaged(target, job.jobId);
    if (staged === undefined) await this.stage(target, job);
    else this.#staged = { staged, target, origin: await this.#originOf(target, job) };
  }

  reliesOnArchive({ jobId }: Pick<RestoreJob, "jobId">): boolean {
    return this.#staged?.staged.jobId === jobId && this.#staged.staged.mode === "archive";
  }

  /** Whether the job's set may lose its source. */
  async isSetAtRisk({ jobId }: Pick<RestoreJob, "jobId">): Promise<boolean> {
    const { folder } = this.#options;
    const setId = finishedJob(folder, jobId)?.setId;
    if (!setId || jobId === this.#heldJobId) return false;
    const set = (await restoreSets(folder).catch(() => [])).find(({ id }) => id === setId);
    return set === undefined || needsSource(set);
  }

  /** Keeps a backup and logs from expiring. */
  async hold(
    repository: BackupRepository,
    backupId: string,
    logIds: readonly string[],
  ): Promise<void> {
    const { moduleId, nodeId } = this.#options;
    this.#heldIds = [...this.#heldIds, backupId];
    try {
      const { holds } = await repository.list();
      const own = holds.filter((one) => one.nodeId === nodeId && one.backupId === backupId);
      if (!own.some((one) => logIds.every((id) => one.logIds.includes(id))))
        await addHold(repository.restic, moduleId, nodeId, backupId, logIds);
    } catch (error) {
      throw new Error(
        `cannot keep backup ${backupId} from expiring, which an undo needs: ${describeError(error)}`,
      );
    }
  }

  onPurged(): void {
    this.#options.enqueue(() => this.#releaseHolds());
  }

  /** Lets the backups expire that no set needs any longer. A failure is retried by the next call. */
  async #releaseHolds(): Promise<void> {
    const { nodeId, folder } = this.#options;
    const repository = this.#options.repository();
    if (repository === null || isInterrupted(folder)) return;
    const needed = backupIdsOf((await restoreSets(folder)).flatMap(({ bases }) => bases));
    if (this.#staged !== null) needed.push(...this.#heldIds);
    const ids = (await repository.list()).holds.flatMap((one) =>
      one.nodeId === nodeId && !needed.includes(one.backupId) ? one.snapshotId : [],
    );
    if (ids.length > 0) await repository.restic.run(["forget", ...ids]);
  }

  /**
   * Writes out the previous files of a set. `destinations` are in the order of its directories.
   * Without the set's source, it writes the files that the set holds whole, and then rejects.
   */
  async copySet(
    setId: string,
    destinations: readonly string[],
    suffix: string,
  ): Promise<readonly CopyCounts[]> {
    const { folder, run } = this.#options;
    const set = (await restoreSets(folder)).find(({ id }) => id === setId);
    if (set === undefined) throw new Error(`the record of set ${setId.slice(0, 8)} is damaged`);
    await using handles = new AsyncDisposableStack();
    const bases = await openBases(folder, set, handles);
    const copies = destinations.map((to, index) => ({ base: partBase(setId, index), to }));
    const copy = (mounted: Bases) =>
      run({ kind: "export", copies, bases: { ...bases, ...mounted }, suffix }, () => undefined);
    const directories = set.bases.flatMap((base) => /^directory:(.*)/s.exec(base)?.[1] ?? []);
    let cause = `${directories.join(" or ")} has changed`;
    const onLost = (error: unknown): undefined => {
      cause = describeError(error);
    };
    const repository = this.#options.repository();
    const withBackup = await setBackup(folder, set, repository, "export", onLost).catch(onLost);
    const { counts = [], lost } = await (withBackup?.(copy) ?? copy({}));
    if (lost === undefined) return counts;
    throw new Error(
      `files not restored: ${lost.count}, such as ${lost.example}; all others are restored. Cause: ${cause}`,
    );
  }

  async #originOf(
    target: RestoreTarget,
    { undo, origin, repository, hold }: RestoreJob,
  ): Promise<Origin> {
    if (undo === undefined) return await origin();
    const { folder, nodeId } = this.#options;
    const [set, ...others] = (await restoreSets(folder)).filter(
      ({ id, jobId }) => jobId === undo || id.startsWith(undo),
    );
    if (set?.isIncomplete && others.length === 0) {
      throw new Error(
        `set ${set.id.slice(0, 8)} is from an unfinished resync or restore on ${nodeId}, so it is no state to return to: restore a backup instead, or examine the set with mirrorfarm replication aside restore --to`,
      );
    }
    if (set !== undefined && others.length === 0)
      return await setOrigin(target, set, repository, hold);
    throw new Error(
      `${nodeId} has no set ${undo} to undo: the restore changed nothing, gave up the previous files, ran on another node or release, or its set was purged`,
    );
  }

  async #discard(): Promise<void> {
    const pending = this.#staged;
    this.#staged = null;
    clearTimeout(pending?.expiry);
    if (pending !== null) await discardPending(pending);
  }

  async #expire(expiry: NodeJS.Timeout | undefined): Promise<void> {
    if (expiry !== undefined && this.#staged?.expiry === expiry) await this.#discard();
    if (this.#heldIds.length > 0) await this.#releaseHolds();
  }
}
