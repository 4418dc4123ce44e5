/**
 * A resync brings the secondary's directories up to date while the application writes, and then
 * hands over to the live stream. The *source* (source/) runs on the primary and the *target*
 * (target/) on the secondary. Each has its own thread, so all calls may block. The primary's data
 * thread serves the mounts meanwhile.
 *
 * Sequence. The data thread starts collecting mutations in a `DirtySet`. The target sends its
 * change record, and the data thread merges it with its own (model/replication/decide-resync.ts).
 * Passes then align names, sizes, attributes and small files; each handles the changes made during
 * the one before. The content of larger files goes on a backlog (source/backlog.ts). The data
 * thread pauses for the last pass and attaches the live stream, which then carries the backlog
 * (source/backfill.ts).
 *
 * Comparison (source/walk.ts, source/send-file.ts, target/apply-*.ts). The source sends
 * each directory's entries with their metadata, one hash for a small file, and block hashes and
 * holes for a large one. Equal size and mtime are not trusted. The target applies the metadata, and
 * reports which content it needs. An equal tree thus costs only metadata and hashes, and a retry
 * sends only the remaining differences.
 *
 * Safety. The copy is marked incomplete from before the first change until everything is flushed.
 * The target opens each path beneath its root without following symlinks. Every length in a record
 * is bounded, and a malformed record ends the run (wire.ts).
 *
 * Not replicated: atime, inode flags (chattr), and the birth and change times, which cannot be set.
 *
 * Terms. A *tree* is one replicated directory. A durable sync point is a stream position up to
 * which both copies were equal and flushed; a node's *change record* lists its changes since.
 * Offline changes are those made while a tree was unmounted. To *set aside* a file is to save the
 * target's version outside the tree before it is overwritten.
 */

import type { SyncPointId } from "#model/replication/change-record.ts";
import type { ResyncPlan, TargetRecord } from "#model/replication/decide-resync.ts";
import type { DirtyEntry, DirtySnapshot } from "#model/replication/dirty-set.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import type { OfflineChanges } from "#model/replication/offline-changes.ts";
import type { Result } from "#model/shared/result.ts";
import type { IncompleteMarker } from "../change-log/incomplete-marker.ts";
import type { OfferedActivity } from "../change-log/recovery.ts";
import type { RecordChannel } from "../transport/record-channel.ts";
import type { Extent } from "../tree/content.ts";
import type { FileLocation, TreeRoot } from "../tree/tree.ts";
import type { BlocksToSave } from "./saved-blocks.ts";

export const RECORD_BYTES_MAX = 1024 * 1024;

export interface ResyncClock {
  /** Must be monotonic. */
  nowMs(): number;
  sleepMs(milliseconds: number): void;
}

/** The source's interface to the data thread. All calls block briefly. */
export interface DataThreadCalls {
  /** Plans the first pass from the target's record. May be called again. */
  plan(target: TargetRecord): ResyncPlan;
  /** Everything reported since the last call (or since reporting began, before the run). */
  takeDirty(): DirtySnapshot;
  /** Stops serving requests until `resume` or `attach`. False if that is not possible now. */
  pause(): boolean;
  resume(): void;
  /**
   * Starts the live stream and resumes requests, or returns false. The data thread must be paused,
   * and the copies equal except for the content of `backlog`, which is null if no backfill follows.
   */
  attach(backlog: readonly PinnedFile[] | null): boolean;
  requestCount(): number;
  /** Null if writes wait for the target anyway. */
  readonly backfill: BackfillCalls | null;
}

/** A backlog file that both nodes hold open. Messages identify it by its index in the list. */
export type PinnedFile = FileLocation & { readonly fd: number; readonly inode: InodeKey };

export type SentBlocks = {
  /** 0, or why the file could not be read. */
  readonly errno: number;
  readonly sentBytes: number;
  readonly rest: readonly Extent[];
};

/** Puts blocks of the primary's files into the live stream (source/block-sender.ts). */
export interface BlockSource {
  /** Call at the start of the stream, while the paths are still valid. */
  bind(files: readonly PinnedFile[]): void;
  send(number: number, extents: readonly Extent[]): SentBlocks;
  release(number: number): void;
}

/** The data thread's calls for checkpoints, and for sending the backlog through the live stream. */
export interface BackfillCalls {
  /** Returns null while the stream's send window is full. */
  send(number: number, extents: readonly Extent[]): SentBlocks | null;
  release(number: number): void;
  /** Remembers the current end of the stream, for `isMarkReached`. */
  mark(): void;
  /** Whether the target has applied the stream up to there, and all begun points are logged. */
  isMarkReached(): boolean;
  /** The newest durable point of the change record. Starts a record if there is none. */
  newestPoint(): SyncPointId;
  /** Null if the change record does not reach the point. */
  changesSince(point: SyncPointId): DirtySnapshot | null;
  /** Returns a recent point on which to base a checkpoint of the backfill. */
  beginCheckpoint(): SyncPointId;
  /** The target has stored its checkpoint, so the record may drop what is older than that point. */
  commitCheckpoint(): void;
  /** Call when the target has applied every block. Begins the stream's first durable point. */
  end(): void;
}

/**
 * Where an interrupted resync continues. The target's disk differs from the source only in
 * `remaining`, in the source's changes since `point`, and after the cursor.
 */
export type Checkpoint = {
  readonly point: SyncPointId;
  readonly remaining: readonly DirtyEntry[];
  /** The last entry that a full pass has handled. Null: the passes are over. */
  readonly cursor: FileLocation | null;
};

export type ResyncPhase =
  "counting" | "comparing" | "catchingUp" | "finalPass" | "backfilling" | "syncing" | "finished";

export type ResyncProgress = {
  readonly phase: ResyncPhase;
  /** Pass 1 is the planned `comparison`. Each later pass handles the changes made meanwhile. */
  readonly pass: number;
  /** Delta or full, with the reason. Null until the plan is made. */
  readonly comparison: Pick<ResyncPlan, "kind" | "why"> | null;
  readonly filesTotal: number;
  readonly filesChecked: number;
  /** Content only; grows while `phase` is `counting`. */
  readonly bytesTotal: number;
  readonly bytesChecked: number;
  /** Everything sent on the channel, and the blocks of the backfill. */
  readonly bytesSent: number;
  /** Content checked per second, over the last seconds. */
  readonly bytesPerSecond: number;
  /** Null for the first 5 seconds, and while the total is unknown. */
  readonly secondsLeft: number | null;
  /** Null while the resync is working. */
  /** `core` is the data thread. */
  readonly waitsFor: "bandwidthLimit" | "target" | "targetDisk" | "core" | null;
};

export type ResyncError =
  | { readonly kind: "cancelled" }
  | { readonly kind: "channelClosed" }
  /** The peer violated the protocol. Nothing of that record was applied. */
  | { readonly kind: "malformed"; readonly detail: string }
  | { readonly kind: "incompatible"; readonly detail: string }
  | { readonly kind: "timedOut" }
  | {
      readonly kind: "sourceFault" | "targetFault";
      /** Positive, as in errno(3). */
      readonly errno: number;
      readonly operation: string;
      readonly location: FileLocation;
    }
  /** The application made changes faster than the passes could copy them. */
  | { readonly kind: "notConverging"; readonly passes: number }
  | { readonly kind: "refused"; readonly detail: string };

export type ResyncSummary = {
  readonly comparison: Pick<ResyncPlan, "kind" | "why"> | null;
  readonly passes: number;
  readonly filesChecked: number;
  readonly bytesChecked: number;
  readonly bytesSent: number;
  /** How long the application was not served. */
  readonly pausedMs: number;
};

export type ResyncSourceOptions = {
  readonly trees: readonly TreeRoot[];
  readonly channel: RecordChannel;
  readonly dataThread: DataThreadCalls;
  /** Changes to this copy that bypassed the mount. @default none */
  readonly offlineChanges?: OfflineChanges;
  /** Called when a retry no longer needs the offline changes. */
  readonly onOfflineChangesHandled?: () => void;
  /** The last points of a stream that this node received to its end (change-log/stream-end.ts). */
  readonly endedStream?: readonly SyncPointId[];
  /** When this node crashed during the stream of that point (engine/power-cut.ts). */
  readonly powerCutMs?: (point: SyncPointId) => number | undefined;
  readonly clock: ResyncClock;
  readonly bandwidthBytesPerSecond: number | null;
  /** Called a few times a second. */
  readonly progress: (progress: ResyncProgress) => void;
  /** Polled at every record and every wait. */
  readonly isCancelled: () => boolean;
};

/** Runs a whole resync on the primary; blocks until it ended. Never throws for expected failures. */
export type RunResyncSource = (options: ResyncSourceOptions) => Result<ResyncSummary, ResyncError>;

/** The change record of a copy that is brought up to date. All calls block. */
export interface OfferedRecord {
  /** Reads the stored record. Called once, before any change. */
  offer(): TargetRecord;
  /** Requested only by a source whose own record is partial, before any change. */
  activity?(): OfferedActivity | null;
  /** Durably deletes the record before a full pass, whose changes it would not cover. */
  forget(): void;
  /** Durable on return. */
  storeCheckpoint(checkpoint: Checkpoint): void;
  /** Durably records that the flushed copy equals the source at the start of the live stream. */
  complete(): void;
}

/** Files, by `keyOf`, that a resync has created or copied, and that only resyncs have written since. */
export interface RewrittenFiles {
  has(key: string): boolean;
  add(key: string): void;
}

/** What resyncs have done to an incomplete copy (resync-journal/resync-journal.ts). */
export interface TargetJournal {
  /** The state left by earlier attempts. `unfinished` holds their changes after the checkpoint. */
  readonly found: { readonly checkpoint: Checkpoint | null; readonly unfinished: DirtySnapshot };
  readonly rewritten: RewrittenFiles;
  /** The name will be created, replaced or removed, so a retry compares its whole subtree. */
  noteName(tree: number, path: Uint8Array): void;
  /**
   * The entry will get the source's content or attributes: a retry compares its size and attributes.
   * Content is written only where the copies may differ, and a retry compares those ranges anyway.
   */
  noteEntry(tree: number, path: Uint8Array): void;
  /** A file with several names will change: a retry compares it under each of them. */
  noteInode(tree: number, inode: InodeKey): void;
  /** Returns when everything noted is durable. */
  flush(): void;
  /** The copy is complete. */
  finish(clearMarker: () => void): void;
}

export type ResyncTargetOptions = {
  readonly trees: readonly TreeRoot[];
  readonly channel: RecordChannel;
  readonly record: OfferedRecord;
  readonly journal: TargetJournal;
  /** Set before the first change, cleared after syncfs(2) of every tree at the end. */
  readonly marker: IncompleteMarker;
  /**
   * A folder (created when needed) for what would be deleted or overwritten although no recorded
   * operation accounts for it (target/aside-policy.ts). Null: delete.
   */
  readonly setAside: string | null;
  /** An operator has chosen to keep nothing. The choice may arrive during the run. @default false */
  readonly isDiscarding?: () => boolean;
  /** Changes to this copy that bypassed the mount. If absent, every difference is set aside. */
  readonly offlineChanges?: OfflineChanges;
  /** This copy has been replicated before, so it can hold acknowledged writes. @default false */
  readonly wasReplicated?: boolean;
  /** When this node crashed during the stream of that point, unless it has served since. */
  readonly powerCutMs?: (point: SyncPointId) => number | undefined;
  /**
   * A verification found differing files that it could not save, so every difference is set aside.
   */
  readonly hasUnkeptDifferences?: boolean;
  /** Called at the end of a run that set something aside, even a failed one, with the first paths. */
  readonly onSetAside?: (
    count: number,
    paths: readonly string[],
    mayHoldLostWrites: boolean,
  ) => void;
  readonly isCancelled: () => boolean;
  /** Makes the data thread save the blocks that the stream overwrites. False if it cannot. */
  readonly keepBlocks?: (file: BlocksToSave) => boolean;
  /** Makes the data thread allocate the holes of a tree's image. Returns 0 or -errno. */
  readonly reserveImage?: (tree: number) => number;
  /** True: the stream will start with a backfill. False: its last block has been applied. */
  readonly setBackfilling?: (isBackfilling: boolean) => void;
};

export type ResyncTargetSummary = {
  readonly filesChanged: number;
  readonly entriesRemoved: number;
  readonly entriesSetAside: number;
};

/** Runs the secondary's side; blocks until it ended. Never throws for expected failures. */
export type RunResyncTarget = (
  options: ResyncTargetOptions,
) => Result<ResyncTargetSummary, ResyncError>;
