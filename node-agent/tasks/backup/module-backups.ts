/** One module's backups on this node: takes, checks and expires them. */

import { readFile } from "node:fs/promises";
import { isBackupDue } from "#model/backup/backup-status.ts";
import { checkRotation } from "#model/backup/check-rotation.ts";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import { isExtraBase } from "#model/backup/retention.ts";
import {
  ageAtMostMs,
  CLOCK_TOLERANCE_MS,
  type ClockReading,
  nextStamp,
} from "#model/backup/timeline.ts";
import { Backup, BackupFacts, type BackupSettings } from "#model/contract/jobs/backups.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { utcText } from "#model/shared/utc-text.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import { declarationsIn } from "./backup-paths.ts";
import { BackupRecord, type NodeClock } from "./backup-record.ts";
import type {
  BackupRepository,
  Catalogue,
  RepositoryGuard,
  SavedFiles,
} from "./backup-repository.ts";
import type { BackupSource } from "./backup-source.ts";
import { expiredSnapshots, FORGET_BATCH_MAX } from "./expired-snapshots.ts";
import { type CheckScope, storedBytes } from "./repository-check.ts";
import { RepositoryHealth } from "./repository-health.ts";
import { RepositoryPins } from "./repository-pins.ts";
import { hasCause } from "./restic-error.ts";
import { RESTIC_MINOR_MIN } from "./stored-logs.ts";
import { withSnapshot } from "./take-backup.ts";

const HOUR_MS = 3_600_000;
const PRUNE_EVERY_MS = 6 * HOUR_MS;
const MEASURE_EVERY_MS = 24 * HOUR_MS;
const UNFINISHED_MAX = 10_000;

type Options = {
  readonly nodeId: string;
  readonly folder: string;
  readonly clock: NodeClock;
  source(): BackupSource;
  archivePath(): string;
  open(settings: BackupSettings, guard: RepositoryGuard): BackupRepository;
  emit(event: ModuleEvent): void;
  onChanged(): void;
};

type Task = {
  readonly settings: BackupSettings;
  readonly repository: BackupRepository;
  readonly catalogue: Catalogue;
  readonly health: RepositoryHealth;
  readonly isUnplanned?: boolean;
};

type PeriodicTask = "prune" | "measure" | "readContent" | "clearCache" | "repair";

/** Dates a backup so that this node's wall clock gives its age. Null if that age is unknown. */
function onLocalClock(backup: Backup & ClockReading, now: ClockReading): Backup | null {
  const ageMs = ageAtMostMs(backup, now);
  if (ageMs === null) return null;
  const atMs = Math.max(0, now.atMs - ageMs);
  const isSameClock = Math.abs(atMs - backup.atMs) <= CLOCK_TOLERANCE_MS;
  return Backup.safeParse(isSameClock ? backup : { ...backup, atMs }).data ?? null;
}

/** The caller runs one backup or verification at a time. */
export class ModuleBackups {
  readonly #options: Options;
  readonly #record: BackupRecord;
  readonly #pins: RepositoryPins;
  /** The uptime at which each periodic task last ran. */
  readonly #lastRuns = new Map<PeriodicTask, number>();
  /** The dates of the snapshots that this process began and never completed. */
  #unfinishedAtMs: readonly number[] = [];
  #storedBytes = 0;

  constructor(options: Options) {
    this.#options = options;
    this.#record = new BackupRecord(options.folder, options.clock, options.onChanged);
    this.#pins = new RepositoryPins(options.folder);
  }

  facts(settings: BackupSettings): BackupFacts {
    return BackupFacts.parse({
      ...this.#record.read(settings),
      repositoryId: this.#pins.get(settings),
    });
  }

  recordArchive(
    settings: BackupSettings,
    change: Pick<BackupFacts, "archived" | "archiveAttempt">,
  ): Promise<void> {
    return this.#record.update(settings, change);
  }

  /** The guard for listings and restores, so that damage that they find changes the backup status too. */
  guard(settings: BackupSettings): RepositoryGuard {
    return {
      pin: (id) => this.#pins.pin(settings, id),
      isNewDirectory: this.#isNewDirectory(settings),
      hasBackups: this.#record.read(settings).last !== null,
      onLost: (error) => this.#recordFailure(settings, error),
      onDamaged: (error) =>
        this.#record.update(settings, {
          verification: { atMs: this.#options.clock().atMs, error: sentence(error.message) },
          needsFullRead: true,
        }),
    };
  }

  /** True if it created the repository, which a new node may have to if the URL is a local path. */
  async connect(settings: BackupSettings, isScheduled: boolean): Promise<boolean> {
    const { restic } = this.#open(settings);
    if (settings.archiveEveryMs !== undefined && (await restic.minorVersion()) < RESTIC_MINOR_MIN)
      throw new Error(`continuous backups need restic 0.${RESTIC_MINOR_MIN} or later`);
    if (isScheduled ? !this.#isNewDirectory(settings) : this.#hasUsed(settings)) {
      await this.#open(settings).identify();
      return false;
    }
    const isNew = await this.#open(settings).openOrCreate();
    // The schedule may have run before there was a repository.
    if (isScheduled) await this.#record.update(settings, { attempt: null });
    return isNew;
  }

  #hasUsed(settings: BackupSettings): boolean {
    return this.#pins.get(settings) !== undefined || this.#record.read(settings).last !== null;
  }

  #isNewDirectory(settings: BackupSettings): boolean {
    return isDirectoryUrl(settings.repository.url) && !this.#hasUsed(settings);
  }

  /** A node that no longer takes the backups still follows up on the damage that it found. */
  isDue(settings: BackupSettings): boolean {
    const { source, clock } = this.#options;
    const state = this.#record.read(settings);
    const isDamaged = state.verification?.error != null;
    const mayRepair = this.#hasElapsed("repair", Math.min(settings.everyMs, HOUR_MS));
    if (!source().isResponsible) return isDamaged && mayRepair;
    return isDamaged ? mayRepair : isBackupDue(state, settings.everyMs, clock().atMs);
  }

  /** The repository shows whether the other node has taken the backup that is due. */
  async runSchedule(settings: BackupSettings): Promise<void> {
    const { source, clock } = this.#options;
    if (!source().isResponsible) return await this.#recheckDamage(settings);
    await this.#runRecordingFailure(settings, async (task) => {
      const [newest] = task.catalogue.backups;
      await this.#record.update(settings, { last: newest ? onLocalClock(newest, clock()) : null });
      return this.isDue(settings) ? await this.#backUp(task, () => undefined) : "";
    });
  }

  /** `isUnplanned`: neither the schedule nor an operator has asked for it. */
  backUp(
    settings: BackupSettings,
    onProgress: (text: string) => void,
    isUnplanned = false,
  ): Promise<string> {
    this.#lastRuns.delete("clearCache");
    return this.#runRecordingFailure(settings, (task) =>
      this.#backUp({ ...task, isUnplanned }, onProgress),
    );
  }

  verify(settings: BackupSettings): Promise<string> {
    this.#lastRuns.delete("clearCache");
    return this.#run(settings, async ({ health, catalogue }) => {
      await health.verify();
      return `No damage was found. Complete backups: ${catalogue.backups.length}`;
    });
  }

  /** Deletes the uploads that longer ones contain. A prune also merges their index files. */
  async compactArchive(settings: BackupSettings): Promise<void> {
    if (this.#record.read(settings).verification?.error != null) return;
    const mayPrune = this.#hasElapsed("prune", PRUNE_EVERY_MS);
    if (mayPrune) this.#lastRuns.delete("clearCache");
    await this.#run(settings, async ({ repository: { restic }, catalogue, health }) => {
      const ids = catalogue.logs.superseded.map(({ snapshotId }) => snapshotId);
      if (ids.length === 0 || catalogue.warning !== null) return;
      await restic.run(["forget", ...ids.slice(0, FORGET_BATCH_MAX)]);
      if (!mayPrune || !health.allowsExpiry) return;
      this.#markRun("prune");
      await restic.run(["prune"], { discardsOutput: true });
    });
  }

  /** For a target that is too full for the archive. */
  async freeSpace(settings: BackupSettings): Promise<void> {
    await this.#run(settings, (task) => this.#expire(task, null));
  }

  #recheckDamage(settings: BackupSettings): Promise<void> {
    return this.#run(settings, async ({ health, catalogue }) => {
      await health.checkAndRepair("none");
      await health.findLostBackups();
      const { last } = this.#record.read(settings);
      const isIntact = catalogue.backups.some(
        ({ id }) => id === last?.id && !health.damagedIds.includes(id),
      );
      await this.#record.update(settings, {
        ...health.conclude(),
        last: isIntact ? last : null,
        written: undefined,
      });
    });
  }

  #open(settings: BackupSettings, guard: Partial<RepositoryGuard> = {}): BackupRepository {
    return this.#options.open(settings, { ...guard, pin: (id) => this.#pins.pin(settings, id) });
  }

  async #run<T>(settings: BackupSettings, work: (task: Task) => Promise<T>): Promise<T> {
    const { clock, emit } = this.#options;
    const record = this.#record;
    const repository = this.#open(settings, {
      isNewDirectory: this.#isNewDirectory(settings),
      onLost: (error) => this.#recordFailure(settings, error),
    });
    const { restic } = repository;
    try {
      // The cache would hide damage to the files that it holds.
      if (this.#hasElapsed("clearCache", HOUR_MS) || (await restic.cache.isSmall())) {
        this.#markRun("clearCache");
        await restic.cache.clear();
      }
      const catalogue = await repository.list();
      const onDamage = (text: string): void => emit({ kind: "backupChanged", severity: "E", text });
      const health = new RepositoryHealth({ restic, settings, catalogue, record, clock, onDamage });
      return await work({ settings, repository, catalogue, health });
    } finally {
      if (record.read(settings).verification?.error != null) this.#markRun("repair");
      await restic.cache.trim();
    }
  }

  async #runRecordingFailure(
    settings: BackupSettings,
    work: (task: Task) => Promise<string>,
  ): Promise<string> {
    try {
      return await this.#run(settings, work);
    } catch (cause) {
      // No engine means that a stop or a resync cancelled the backup. That is no failure: it is
      // reported as late if no other node takes it.
      if (this.#options.source().engine !== null) await this.#recordFailure(settings, cause);
      throw cause;
    }
  }

  async #recordFailure(settings: BackupSettings, cause: unknown): Promise<void> {
    const { nodeId, emit, clock } = this.#options;
    const error = sentence(`${nodeId}: ${describeError(cause)}`);
    if (this.#record.read(settings).attempt?.error == null)
      emit({ kind: "backupChanged", severity: "E", text: `backup failed: ${error}` });
    await this.#record.update(settings, { attempt: { atMs: clock().atMs, error } });
  }

  async #backUp(task: Task, onProgress: (text: string) => void): Promise<string> {
    const { settings, catalogue, health } = task;
    const { emit, clock } = this.#options;
    const saved = await this.#store(task, onProgress).catch(async (error: unknown) => {
      // Otherwise a full target would never get the space of its expired backups back.
      if (hasCause(error, "full")) await this.#expire(task, null);
      throw error;
    });
    const { id, atMs, bytes, addedBytes, positionMs = 0 } = saved;
    const text = `Backup ${id} of ${utcText(atMs)} is complete: ${bytesText(bytes)}, ${bytesText(addedBytes)} new`;
    if (this.#record.read(settings).attempt?.error != null)
      emit({ kind: "backupChanged", severity: "S", text });
    const now = clock();
    const result = health.conclude();
    await this.#record.update(settings, {
      ...result,
      last: onLocalClock(saved, now),
      attempt: { atMs: now.atMs, error: null },
      written: { id, positionMs, count: catalogue.backups.length + 1 },
    });
    const warning = result.verification?.error ?? result.check?.warning;
    return text + (warning ? `. Warning: ${warning}` : await this.#expire(task, saved));
  }

  async #store(task: Task, onProgress: (text: string) => void): Promise<SavedFiles> {
    const { settings, repository, catalogue, health } = task;
    const { source, archivePath, clock } = this.#options;
    const archive = await readFile(archivePath());
    const declarations = await declarationsIn(archive);
    const earlier = [...catalogue.backups, ...catalogue.incomplete];
    const save = async (readsAllFiles: boolean): Promise<SavedFiles> => {
      const files = await withSnapshot(source(), (mounted) => {
        const stamp = nextStamp(earlier, clock(), settings.everyMs);
        this.#unfinishedAtMs = [...this.#unfinishedAtMs, stamp.atMs].slice(-UNFINISHED_MAX);
        return repository.saveFiles(
          mounted,
          stamp,
          readsAllFiles ? [] : catalogue.backups,
          (bytes) => onProgress(`${bytesText(bytes)} done`),
          declarations,
        );
      });
      this.#storedBytes += files.addedBytes;
      onProgress("Checking the repository");
      return files;
    };
    const stored = await health.saveRestorable(save, () => this.#nextCheckScope(task));
    const isExtra =
      task.isUnplanned && isExtraBase(catalogue.backups, stored.positionMs ?? 0, settings.everyMs);
    const saved = { ...stored, isExtra };
    this.#unfinishedAtMs = this.#unfinishedAtMs.filter((atMs) => atMs !== saved.atMs);
    await repository.complete(saved, archive, health.damagedIds);
    return saved;
  }

  async #nextCheckScope({ settings, repository, catalogue }: Task): Promise<CheckScope> {
    if (this.#hasElapsed("measure", MEASURE_EVERY_MS) || catalogue.backups.length === 0) {
      this.#storedBytes =
        (await storedBytes(repository.restic)) ??
        catalogue.backups.reduce((sum, { bytes }) => sum + bytes, 0);
      this.#markRun("measure");
    }
    const { parts, pauseMs } = checkRotation(this.#storedBytes, settings.everyMs);
    if (!this.#hasElapsed("readContent", pauseMs)) return "none";
    this.#markRun("readContent");
    return `${(this.#record.read(settings).partsRead % parts) + 1}/${parts}`;
  }

  /** `saved` is null if the target was too full for it. Returns a warning to append, or nothing. */
  async #expire(task: Task, saved: SavedFiles | null): Promise<string> {
    const { settings, repository, catalogue, health } = task;
    if (settings.isAppendOnly) return "";
    const isFull = saved === null;
    try {
      if (isFull) {
        await health.checkAndRepair("none");
        await health.findLostBackups();
      }
      if (!health.allowsExpiry) return "";
      const expiredWith = (holds: Catalogue["holds"]): string[] =>
        expiredSnapshots({ ...catalogue, holds }, saved, settings.keep, this.#unfinishedAtMs);
      let ids = expiredWith(catalogue.holds);
      if (ids.length > 0) {
        // A restore may have added a hold since this backup began.
        const { holds, warning } = await repository.list();
        ids = warning === null ? expiredWith(holds) : [];
      }
      if (ids.length > 0) {
        const { written } = this.#record.read(settings);
        const expired = catalogue.backups.filter(({ filesId }) => ids.includes(filesId)).length;
        await this.#record.update(settings, {
          written: written && { ...written, count: written.count - expired },
        });
        await repository.restic.run(["forget", ...ids]);
      }
      if (isFull || (ids.length > 0 && this.#hasElapsed("prune", PRUNE_EVERY_MS))) {
        this.#markRun("prune");
        await repository.restic.run(["prune"], { discardsOutput: true });
      }
      return "";
    } catch (error) {
      const text = sentence(`Expired backups were not deleted: ${describeError(error)}`);
      if (!isFull && !hasCause(error, "locked"))
        this.#options.emit({ kind: "backupChanged", severity: "E", text });
      return `. ${text}`;
    }
  }

  #hasElapsed(task: PeriodicTask, pauseMs: number): boolean {
    return this.#options.clock().uptimeMs - (this.#lastRuns.get(task) ?? -Infinity) >= pauseMs;
  }

  #markRun(task: PeriodicTask): void {
    this.#lastRuns.set(task, this.#options.clock().uptimeMs);
  }
}
