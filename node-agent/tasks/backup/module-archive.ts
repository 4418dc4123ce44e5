/** One module's continuous backup on this node: uploads its logs, and decides when it needs a base. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { continues, isReplayTooLong, Logs } from "#model/backup/archive-logs.ts";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import { offeredLogs, segmentToCopy } from "#model/backup/stranded-logs.ts";
import type { BackupFacts, BackupSettings } from "#model/contract/jobs/backups.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { ArchiveState, ReplicationEngine } from "../../storage/engine-port.ts";
import type { NodeClock } from "./backup-record.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";
import type { ModuleBackups } from "./module-backups.ts";
import { type LogRequest, LogServer, type PeerLogs } from "./peer-logs.ts";
import { hasCause } from "./restic-error.ts";
import type { StoredLog } from "./stored-logs.ts";
import { BrokenLog, LostSegments, Spool, type SpooledLog } from "./upload-log.ts";

const SPOOL_BYTES_MAX = 4 * 1024 ** 3;
/** After a switchover, the previous primary gets this long to upload the end of its log. */
const HANDOVER_MS = 5_000;
const RELIST_MS = 1_000;
const RETRY_MS = 5_000;
const UPLOAD_WAIT_MS_MAX = 120_000;
const POLL_MS = 250;
const OFFER_POLL_MS = 5_000;
const COPY_RETRY_MS = 30_000;
const BASE_PAUSE_MS_MAX = 60_000;
const HOUR_MS = 3_600_000;
/** On an append-only target, this many make each listing slow. */
const SUPERSEDED_ALERT = 10_000;
/** Deleting snapshots locks the repository, so it is done for many at once. */
const SUPERSEDED_MAX = 60;
const BROKEN_MAX = 100;

export type ArchiveSource = {
  readonly engine: Pick<ReplicationEngine, "archive"> | null;
  /** This node is a primary whose application is ready. */
  readonly takesBases: boolean;
  readonly hearsPeer: boolean;
  readonly peer: PeerLogs;
};

type Options = {
  readonly nodeId: string;
  readonly folder: string;
  readonly clock: NodeClock;
  readonly backups: ModuleBackups;
  readonly spoolBytesMax?: number | undefined;
  source(): ArchiveSource;
  open(settings: BackupSettings): BackupRepository;
  emit(event: ModuleEvent): void;
};

/** The repository as it was last listed, with this node's uploads since. */
type Listing = {
  /** Changes with the repository, and with each backup. */
  readonly key: string;
  readonly atMs: number;
  readonly base: StoredBackup | undefined;
  /** The logs that start at an intact base. */
  readonly baseLogs: readonly string[];
  logs: Logs<StoredLog>;
  superseded: number;
};

/** Keeps a bad upload from superseding `stored`. Returns a problem to report, or null. */
async function forgetAfter(
  repository: BackupRepository,
  stored: StoredLog | undefined,
): Promise<string | null> {
  const latest = (await repository.list()).logs.all.find(({ id }) => id === stored?.id);
  if (latest === undefined || latest.segments <= (stored?.segments ?? 0)) return null;
  return await repository.restic.run(["forget", latest.snapshotId]).then(
    () => null,
    (error: unknown) =>
      `cannot delete the bad upload of log ${latest.id}: run restic forget ${latest.snapshotId.slice(0, 8)} (${describeError(error)})`,
  );
}

/** The caller runs one `upload` at a time, and `runSchedule` in turn with the module's backups. */
export class ModuleArchive {
  readonly #options: Options;
  readonly #spool: Spool;
  /** Null while the engine does not archive. */
  #state: ArchiveState | null = null;
  /** Times are uptimes. */
  #logSinceMs = 0;
  #listing: Listing | null = null;
  /** The last log that could not be continued in the repository. */
  #brokenLog: string | null = null;
  /** Set from a failure until a new base leads to the current log. */
  #gapReason: string | null = null;
  /** The last log to which a stored base was seen to lead. */
  #coveredLog: string | null = null;
  #gap: BackupFacts["gap"];
  /** The last base has not closed the gap, so another one at once would not help. */
  #isBaseFutile = false;
  /** The recent bases that each followed a failed log. */
  #gapBases = { count: 0, atMs: -Infinity };
  #isTargetFull = false;
  #freedAtMs = -Infinity;
  #failures = 0;
  #failedAtMs = -Infinity;
  #scheduledAtMs = -Infinity;
  /** The engine that has been turned off. */
  #idleEngine: ArchiveSource["engine"] | undefined;
  readonly #server = new LogServer();
  #copyDueAtMs = -Infinity;
  #hasCopyFailed = false;
  /** The offered logs that this repository could not continue. */
  #brokenCopies: ReadonlySet<string> = new Set();

  constructor(options: Options) {
    this.#options = options;
    this.#spool = new Spool(join(options.folder, "archive"));
  }

  /** Call about once a second on both nodes: a secondary must be ready for its promotion. */
  async poll(settings: BackupSettings | undefined): Promise<void> {
    const { source, spoolBytesMax = SPOOL_BYTES_MAX, backups } = this.#options;
    const { engine } = source();
    const segmentMs = settings?.archiveEveryMs;
    if (segmentMs === undefined) {
      if (engine === this.#idleEngine) return;
      this.#idleEngine = engine;
      this.#state = null;
      await engine?.archive(null);
      await this.#spool.clear();
      if (settings !== undefined && backups.facts(settings).archiveAttempt !== undefined)
        await backups.recordArchive(settings, { archived: undefined, archiveAttempt: undefined });
      return;
    }
    this.#idleEngine = undefined;
    const options = { folder: this.#spool.segmentFolder, bytesMax: spoolBytesMax, segmentMs };
    const state = (await engine?.archive(options)) ?? null;
    if (state?.log !== this.#state?.log) this.#logSinceMs = this.#nowMs;
    // A base divides a log without a gap.
    const isDivided = state?.start?.follows === `${state?.log}.0` && this.#isCovered;
    if (isDivided && state.log !== this.#state?.log) this.#coveredLog = state.log;
    if (state === null || this.#isCovered) this.#isBaseFutile = false;
    this.#state = state;
    this.#gapReason ??= state?.failure ?? null;
  }

  /** Present unless the writes of this primary are known to become restorable. */
  gap(settings: BackupSettings, isPrimary: boolean): BackupFacts["gap"] {
    const isOpen = isPrimary && settings.archiveEveryMs !== undefined && !this.#isCovered;
    this.#gap = isOpen ? (this.#gap ?? { atMs: this.#options.clock().atMs }) : undefined;
    return this.#gap;
  }

  /** A gap has begun or ended since `gap` was last called. */
  hasGapChanged(settings: BackupSettings, isPrimary: boolean): boolean {
    const reported = this.#gap;
    return this.gap(settings, isPrimary) !== reported;
  }

  /** A stopped node and a secondary still upload what they recorded as primary. */
  async upload(settings: BackupSettings): Promise<void> {
    if (this.#nowMs - this.#failedAtMs < RETRY_MS) return;
    try {
      const pending = await this.#spool.pending();
      if (pending.length > 0 || this.#state?.log != null) await this.#upload(settings, pending);
      this.#failures = 0;
      this.#isTargetFull = false;
      await this.#report(settings, this.#gapText() ?? this.#backlogText(settings));
    } catch (error) {
      this.#listing = null;
      this.#isTargetFull = hasCause(error, "full");
      this.#failures += 1;
      this.#failedAtMs = this.#nowMs;
      // One failure may only be the other node's lock.
      if (this.#failures > 1)
        await this.#report(settings, `cannot upload the archive: ${describeError(error)}`);
    }
  }

  /**
   * Takes the next segment that the peer's own directory cannot restore into the spool. Call it in
   * turn with `upload`, so that the listing shows what has been copied.
   */
  async copyFromPeer(settings: BackupSettings): Promise<void> {
    if (!isDirectoryUrl(settings.repository.url) || this.#nowMs < this.#copyDueAtMs) return;
    const { source, backups, open, emit } = this.#options;
    const { peer } = source();
    const offer = await peer.offer();
    this.#copyDueAtMs = this.#nowMs + OFFER_POLL_MS;
    const isSeparate = (): boolean => offer?.repositoryId !== backups.facts(settings).repositoryId;
    if (offer?.repositoryId === undefined || !isSeparate()) return;
    // This node's own offer needs the listing too. Uploads and backups report a failing target.
    const listing = await this.#list(settings, open(settings)).catch(() => null);
    if (listing === null) this.#copyDueAtMs = this.#nowMs + COPY_RETRY_MS;
    if (listing === null || !isSeparate()) return;
    const offered = offer.logs.filter(({ id }) => !this.#brokenCopies.has(id));
    const segment = segmentToCopy(listing, offered);
    if (segment === null || (await this.#spool.pending()).some(({ id }) => id === segment.id))
      return;
    try {
      await this.#spool.receive(segment, peer.read(segment));
      this.#hasCopyFailed = false;
      this.#copyDueAtMs = -Infinity;
    } catch (error) {
      const text = `the archive has a gap until log ${segment.id} is copied from the peer: ${describeError(error)}`;
      if (!this.#hasCopyFailed)
        emit({ kind: "backupChanged", severity: "E", text: sentence(text) });
      this.#hasCopyFailed = true;
      this.#copyDueAtMs = this.#nowMs + COPY_RETRY_MS;
    }
  }

  answerPeer(settings: BackupSettings, request: LogRequest): Promise<unknown> {
    const { backups, open } = this.#options;
    const listing = this.#listing;
    const logs = listing?.key === this.#listingKey(settings) ? offeredLogs(listing) : [];
    const { repositoryId } = backups.facts(settings);
    return this.#server.answer(request, { repositoryId, logs }, open(settings).restic);
  }

  /** Waits a while for the timer to upload the spool. */
  async uploaded(): Promise<void> {
    for (let waitedMs = 0; waitedMs < UPLOAD_WAIT_MS_MAX; waitedMs += POLL_MS) {
      if ((await this.#spool.pending()).length === 0) return;
      await sleep(POLL_MS);
    }
  }

  isDue(settings: BackupSettings): boolean {
    const { source, backups } = this.#options;
    if (this.#shouldFreeSpace(settings)) return true;
    const pauseMs = Math.min(BASE_PAUSE_MS_MAX, 2 * (settings.archiveEveryMs ?? 0));
    // The backup schedule itself repeats a failed base.
    const isFailing = this.#failures > 0 || backups.facts(settings).attempt?.error != null;
    if (!source().takesBases || isFailing) return false;
    const closesGap = !this.#isCovered && !this.#isBaseFutile && this.#needsBase(settings);
    if (!closesGap && this.#nowMs - this.#scheduledAtMs < pauseMs) return false;
    // A cause that lasts would otherwise have the data read again every minute.
    const { count, atMs } = this.#gapBases;
    const gapPauseMs = Math.min(HOUR_MS, pauseMs * 2 ** (count - 1));
    if (this.#gapReason !== null && this.#nowMs - atMs < gapPauseMs) return false;
    const hasManySnapshots = (this.#listing?.superseded ?? 0) >= SUPERSEDED_MAX;
    return this.#needsBase(settings) || (hasManySnapshots && !settings.isAppendOnly);
  }

  async runSchedule(settings: BackupSettings): Promise<void> {
    const { backups } = this.#options;
    try {
      if (this.#shouldFreeSpace(settings)) {
        this.#freedAtMs = this.#nowMs;
        await backups.freeSpace(settings);
      } else if (this.#needsBase(settings)) {
        const { count, atMs } = this.#gapBases;
        const isRepeated = this.#nowMs - atMs < 2 * HOUR_MS;
        if (this.#gapReason !== null)
          this.#gapBases = { count: isRepeated ? count + 1 : 1, atMs: this.#nowMs };
        await backups.backUp(settings, () => undefined, true);
        this.#isBaseFutile = true;
      } else await backups.compactArchive(settings);
    } finally {
      this.#listing = null;
      this.#scheduledAtMs = this.#nowMs;
      await this.poll(settings);
    }
  }

  #shouldFreeSpace({ isAppendOnly }: BackupSettings): boolean {
    return this.#isTargetFull && !isAppendOnly && this.#nowMs - this.#freedAtMs >= HOUR_MS;
  }

  #needsBase(settings: BackupSettings): boolean {
    const [state, listing] = [this.#state, this.#listing];
    if (state === null) return false;
    if (state.log === null || state.log === this.#brokenLog) return true;
    if (listing?.key !== this.#listingKey(settings)) return false;
    const chain = this.#chainTo(state.log);
    if (chain !== null) return isReplayTooLong(chain, listing.base?.bytes ?? 0);
    if (listing.base?.log === state.log) return false;
    const mayContinue = listing.base !== undefined && this.#options.source().hearsPeer;
    return !mayContinue || !this.#isHandover(listing);
  }

  get #isCovered(): boolean {
    const log = this.#state?.log;
    return log != null && log === this.#coveredLog && log !== this.#brokenLog;
  }

  /** The end of the previous log may have been uploaded after this listing. */
  #isHandover({ atMs }: Listing): boolean {
    return atMs - this.#logSinceMs <= HANDOVER_MS;
  }

  /** The logs from the newest base, if they include the current log `id` or lead to its start. */
  #chainTo(id: string): readonly StoredLog[] | null {
    const chain = this.#listing?.logs.chainFrom(this.#listing.base?.log) ?? [];
    const isIntact = !chain.some(({ isDamaged }) => isDamaged);
    const [start, last] = [this.#state?.start, chain.at(-1)];
    const isNext = start !== undefined && last !== undefined && continues(start, last);
    return isIntact && (isNext || chain.some((log) => log.id === id)) ? chain : null;
  }

  async #upload(settings: BackupSettings, pending: readonly SpooledLog[]): Promise<void> {
    const { open, nodeId, backups, emit } = this.#options;
    const repository = open(settings);
    const listing = await this.#list(settings, repository);
    const target = { restic: repository.restic, moduleId: settings.moduleId, nodeId };
    for (const log of pending) {
      const stored = listing.logs.all.find(({ id }) => id === log.id);
      try {
        const uploaded = await this.#spool.upload(target, log, stored);
        listing.logs = new Logs([...listing.logs.all, ...(uploaded ? [uploaded] : [])]);
        if (stored !== undefined) listing.superseded += 1;
      } catch (error) {
        if (!(error instanceof BrokenLog)) throw error;
        if (log.id === this.#state?.log) {
          this.#brokenLog = log.id;
          this.#gapReason ??= error.message;
        } else this.#brokenCopies = new Set([...this.#brokenCopies, log.id].slice(-BROKEN_MAX));
        await this.#spool.discard(log);
        const problem = error instanceof LostSegments && (await forgetAfter(repository, stored));
        if (problem) emit({ kind: "backupChanged", severity: "E", text: sentence(problem) });
      }
    }
    // The peer may offer more of a log that has no end.
    const unfinished = [...pending, ...listing.logs.all.filter(({ end }) => end === undefined)];
    if (pending.length > 0)
      await this.#spool.keepOnly([this.#state?.log ?? "", ...unfinished.map(({ id }) => id)]);
    const current = this.#state?.log ?? null;
    if (current !== null && (listing.base?.log === current || this.#chainTo(current) !== null))
      this.#coveredLog = current;
    else if (!this.#isHandover(listing)) this.#coveredLog = null;
    const atMs = listing.logs.windowOf(listing.base?.log)?.toMs;
    if (atMs !== undefined && atMs !== backups.facts(settings).archived?.atMs)
      await backups.recordArchive(settings, { archived: { atMs } });
  }

  async #list(settings: BackupSettings, repository: BackupRepository): Promise<Listing> {
    const [key, atMs, known] = [this.#listingKey(settings), this.#nowMs, this.#listing];
    const log = this.#state?.log;
    const awaitsPredecessor =
      known !== null &&
      log != null &&
      this.#chainTo(log) === null &&
      known.base?.log !== log &&
      this.#isHandover(known) &&
      atMs - known.atMs >= RELIST_MS;
    const awaitsOperator =
      this.#backlogText(settings) !== null && atMs - (known?.atMs ?? 0) >= HOUR_MS;
    if (known?.key === key && !awaitsPredecessor && !awaitsOperator) return known;
    const { backups, logs, warning } = await repository.list();
    await repository.restic.cache.trim();
    const base = backups.find(({ log, isDamaged }) => log !== undefined && !isDamaged);
    // A partial list may lack the log, which then ends. Backups report the damage.
    const superseded = warning === null ? logs.superseded.length : 0;
    const baseLogs = backups.flatMap(({ log, isDamaged }) => (isDamaged ? [] : (log ?? [])));
    this.#listing = { key, atMs, base, baseLogs, logs, superseded };
    return this.#listing;
  }

  #listingKey(settings: BackupSettings): string {
    return `${settings.enabledAtMs} ${this.#options.backups.facts(settings).last?.id}`;
  }

  #gapText(): string | null {
    const log = this.#state?.log;
    const isClosed = log != null && log !== this.#brokenLog && this.#chainTo(log) !== null;
    if (isClosed || this.#state === null) this.#gapReason = null;
    return this.#gapReason && `the archive has a gap until the next base: ${this.#gapReason}`;
  }

  #backlogText({ isAppendOnly, moduleId, archiveEveryMs = 0 }: BackupSettings): string | null {
    if (!isAppendOnly || (this.#listing?.superseded ?? 0) < SUPERSEDED_ALERT) return null;
    // With any rule but an age, the snapshots of a compromised node could displace the real ones.
    const days = Math.max(
      2,
      Math.floor((0.9 * SUPERSEDED_ALERT * archiveEveryMs) / (24 * HOUR_MS)),
    );
    return `over ${SUPERSEDED_ALERT} uploads make restores slow: raise --archive-every, or keep only ${days} days of the archive by running on a trusted machine: restic forget --tag mirrorfarm-archive=${moduleId} --group-by '' --keep-within ${days}d --prune`;
  }

  /** A primary renews its report, so that it replaces the last error of the other node. */
  async #report(settings: BackupSettings, problem: string | null): Promise<void> {
    const { backups, nodeId, emit, clock } = this.#options;
    const { archiveAttempt: previous, archived } = backups.facts(settings);
    const error = problem === null ? null : sentence(`${nodeId}: ${problem}`);
    const hadError = previous?.error != null;
    const hasAdvanced = archived !== undefined && archived.atMs > (previous?.atMs ?? 0);
    if (error === (previous?.error ?? null) && !hasAdvanced) return;
    // The details of one cause vary.
    const isNewCause = error?.split(" (")[0] !== previous?.error?.split(" (")[0];
    if (error !== null && isNewCause) emit({ kind: "backupChanged", severity: "E", text: error });
    if (error === null && hadError)
      emit({ kind: "backupChanged", severity: "S", text: "the archive continues" });
    await backups.recordArchive(settings, { archiveAttempt: { atMs: clock().atMs, error } });
  }

  get #nowMs(): number {
    return this.#options.clock().uptimeMs;
  }
}
