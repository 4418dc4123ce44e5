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
  backupIdsOf,
  needsSource,
  openBases,
  partBase,
  restoreSets,
} from "../../storage/restore/restore-sets.ts";
import {
  type RestoreTarget,
  type Staged,
  stageRestore,
} from "../../storage/restore/stage-restore.ts";
import {
  finishedSet,
  isInterrupted,
  recordFinished,
  type SwapTarget,
  settleInterrupted,
  swapFiles,
} from "../../storage/restore/swap-files.ts";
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
  origin(): Promise<Origin>;
};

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
  #staged: (Staged & { readonly jobId: string; readonly expiry: NodeJS.Timeout }) | null = null;
  #watchingUntilMs = 0;
  #heldId: string | undefined;
  /** The last set whose source is known to be held. */
  #heldSetId: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** From the start of a comparison until its swap, or until the job must have been abandoned. */
  get isWatching(): boolean {
    return performance.now() < this.#watchingUntilMs;
  }

  async findUnfinished(): Promise<void> {
    const { folder, moduleId, nodeId } = this.#options;
    const isUnfinished = await exists(restoreJournalPath(folder)).catch(() => false);
    const text = `a restore has not finished, so the files on ${nodeId} cannot be served`;
    this.problem = isUnfinished
      ? newProblem("restoreUnfinished", text, { moduleId, nodeId })
      : undefined;
  }

  /** To append when backups move to another repository. Empty if no set needs the present one. */
  async repositoryWarning(): Promise<string> {
    const sets = await restoreSets(this.#options.folder).catch(() => []);
    const ids = sets.flatMap(({ id, bases }) =>
      backupIdsOf(bases).length > 0 ? id.slice(0, 8) : [],
    );
    if (ids.length === 0) return "";
    return `. Warning: to undo a restore (set ${ids.join(", ")}), keep the previous repository, and first enable backups to it again`;
  }

  /** Resolves with the result for the operator. */
  async stage(target: RestoreTarget, job: RestoreJob): Promise<string> {
    const { jobId, undo, origin } = job;
    const { folder } = this.#options;
    await this.#discard();
    const rolledBack = await settleInterrupted(target);
    if (undo !== undefined && undo === rolledBack) await recordFinished(folder, jobId, "");
    if (finishedSet(folder, jobId) !== undefined) return "The unfinished restore is rolled back";
    try {
      this.#watchingUntilMs = Number.POSITIVE_INFINITY;
      const staged = await stageRestore(
        target,
        await (undo === undefined ? origin() : this.#undoOrigin(undo, job)),
      );
      const expiry = setTimeout(
        () => this.#options.enqueue(() => this.#expire(expiry)),
        STAGED_MS_MAX,
      ).unref();
      this.#staged = { ...staged, jobId, expiry };
      this.#watchingUntilMs = performance.now() + STOP_BEGINS_MS_MAX;
      return staged.text;
    } catch (error) {
      this.#watchingUntilMs = 0;
      this.#options.enqueue(() => this.#expire(undefined));
      throw error;
    }
  }

  /** Safe to repeat, also after a restart, which costs another comparison. */
  async swap(target: SwapTarget, job: RestoreJob): Promise<string> {
    const { folder } = this.#options;
    if (this.#staged?.jobId !== job.jobId) {
      if (finishedSet(folder, job.jobId) === undefined) await this.stage(target, job);
      else await settleInterrupted(target);
    }
    this.#watchingUntilMs = 0;
    let warning = "";
    const staged = this.#staged;
    if (staged?.jobId === job.jobId) {
      clearTimeout(staged.expiry);
      this.#staged = null;
      if (staged.isHeld) this.#heldSetId = staged.setId;
      warning = await swapFiles(target, job.jobId, staged).catch(async (error: unknown) => {
        if (!isInterrupted(folder)) await staged.discard();
        this.#options.enqueue(() => this.#expire(undefined));
        throw error;
      });
    }
    const setId = finishedSet(folder, job.jobId);
    if (!setId) return "The files are as they were before the unfinished restore";
    return `The previous files are set aside as ${setId.slice(0, 8)}${warning}`;
  }

  /** Whether the job's set may lose its source. After a restart, no source counts as held. */
  async isSetAtRisk({ jobId }: Pick<RestoreJob, "jobId">): Promise<boolean> {
    const { folder } = this.#options;
    const setId = finishedSet(folder, jobId);
    if (!setId || setId === this.#heldSetId) return false;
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
    this.#heldId = backupId;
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
    if (this.#staged !== null && this.#heldId !== undefined) needed.push(this.#heldId);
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

  async #undoOrigin(undo: string, { repository, hold }: RestoreJob): Promise<Origin> {
    const { folder, nodeId } = this.#options;
    const [set, ...others] = (await restoreSets(folder)).filter(
      ({ id, jobId }) => jobId === undo || id.startsWith(undo),
    );
    if (set !== undefined && others.length === 0)
      return await setOrigin(folder, set, repository, hold);
    throw new Error(
      `${nodeId} has no set ${undo} to undo: the restore changed nothing, ran on another node or release, or its set was purged`,
    );
  }

  async #discard(): Promise<void> {
    const staged = this.#staged;
    this.#staged = null;
    clearTimeout(staged?.expiry);
    await staged?.discard();
  }

  async #expire(expiry: NodeJS.Timeout | undefined): Promise<void> {
    if (expiry !== undefined && this.#staged?.expiry === expiry) await this.#discard();
    if (this.#heldId !== undefined) await this.#releaseHolds();
  }
}
