/**
 * The agent's interface to the replication of one mirror module.
 *
 * The module's *data thread* (engine/data-thread.ts) polls the FUSE devices of all trees and the
 * replication socket. The trees thus share one order of operations, and join and leave the in-sync
 * set together. The agent passes on the quorum's decisions (model/quorum) and receives events; the
 * engine never decides which node is primary.
 *
 * Life cycle: `open` (mounted read-only, listening), then `serve` as primary or `follow` as
 * secondary, then `close`. A secondary is promoted by `drain`, then `serve`. A primary is demoted
 * by closing and reopening it, which aborts the mounts, because its held replies must never be
 * sent.
 *
 * `acknowledgeAlone`, `requirePeer` and `follow` act at once, so persist the decision first, on
 * disk or in the witness's record. A call with an outdated epoch is refused.
 */

import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import type { LoneCopy } from "#model/quorum/divergence.ts";
import type { LatencyCounts } from "#model/replication/latency-histogram.ts";
import type { BootMs, Epoch, NodeId } from "#model/shared/ids.ts";
import type { Result } from "#model/shared/result.ts";
import type { ModuleMemory } from "../platform/module-memory.ts";

/** One replicated directory. Its position in the list, from 1, is its `FileId` on both nodes. */
export type ReplicatedTree = {
  /** Absolute path: the mount point, and the real directory beneath it. */
  readonly path: string;
  /** What stays local to this node, as `encodeExclusion` writes it. */
  readonly notReplicated: readonly string[];
  /** Relative paths that must exist, or nothing is opened: a disk may not be mounted (`<tocheck>`). */
  readonly toCheck?: readonly string[];
  /** The relative path of a machine's disk (image/). Absent otherwise, as for earlier releases. */
  readonly image?: string;
};

export type OpenOptions = {
  readonly moduleId: string;
  readonly nodeId: NodeId;
  readonly trees: readonly ReplicatedTree[];
  /** Where the data thread listens for the peer. Port 0: any free one, see `Opened`. */
  readonly listen: { readonly host: string; readonly port: number };
  /** The module's lease cell (node-agent/platform/lease-cell.ts), checked before every reply. */
  readonly leaseCell: ModuleMemory;
  /** A folder of the module in the agent's state directory: resync marker, files set aside. */
  readonly stateDirectory: string;
  /** When a plain write returns to the application. @default "write" */
  readonly syncMode?: SyncMode;
  /** Uses the kernel's writeback cache; for `syncMode` "disk" only. @default false */
  readonly cachesWrites?: boolean;
  /** As primary, compresses the live stream if the peer supports that. @default true */
  readonly compresses?: boolean;
  /** An operation unacknowledged for longer is reported as `stalled`. @default 6000 */
  readonly replTimeoutMs?: number;
  /** A gap in the data thread's own loop longer than this is reported. @default 100 */
  readonly gapMs?: number;
  /** Bytes per second that a resync may send; null for no limit (`reiallowedbw`). @default null */
  readonly resyncBytesPerSecond?: number | null;
  /** The interval between durable points while files change. @default 10000 */
  readonly durablePointMs?: number;
  /** A disk counts as hung if no pending call completes for this long. @default 10000 */
  readonly hangAfterMs?: number;
};

export type Opened = {
  readonly port: number;
  /** False: a resync into this node's trees began and never ended, so the copy is not usable. */
  readonly dataIsComplete: boolean;
  /** True when every tree was found without a single entry (a fresh pair may start by itself). */
  readonly dataIsEmpty: boolean;
  /** `changed`: a directory has offline changes (made while unmounted) that are not resynced. */
  readonly uncovered: "unchanged" | "changed";
  /** For an agent that adopts the data process, which exits on an unknown call. */
  readonly capabilities?: readonly string[];
};

export type ArchiveOptions = {
  /** The spool, in which finished segments appear (archive/segment.ts). */
  readonly folder: string;
  readonly bytesMax: number;
  readonly segmentMs: number;
};

export type ArchiveState = {
  /** The log that is being written. Null on a secondary, and while a primary needs a base. */
  readonly log: string | null;
  /** Where that log joins the previous one. */
  readonly start?: { readonly fromMs: number; readonly follows: string };
  /** Why the last log ended early. */
  readonly failure?: string;
};

/** The module's directories at one stream position, mounted read-only. */
export type MountedSnapshot = {
  readonly id: string;
  /**
   * Where directory `/srv/app` is mounted as `ROOT/srv/app`. The same for every snapshot of a
   * module.
   */
  readonly root: string;
  /** In the order of `OpenOptions.trees`. */
  readonly directories: readonly { readonly path: string; readonly mountedAt: string }[];
  readonly role: "primary" | "secondary";
  readonly epoch: Epoch;
  /** The last operation that the snapshot contains. Each resync restarts the count. */
  readonly sequence: number;
  /** Wall-clock time. */
  readonly frozenAtMs: number;
  /** The archive's log that starts from this snapshot. */
  readonly log?: string | undefined;
};

/** The data thread's current state. Serialised as `standing` in a data process's greeting. */
export type Standing = {
  readonly role: "primary" | "secondary";
  readonly epoch: Epoch;
  /** The live stream of `epoch` runs, and its copy is complete. */
  readonly isAttached: boolean;
  /** Primary: each operation needs the peer's acknowledgement. */
  readonly isPeerRequired: boolean;
};

export type EngineError =
  | { readonly kind: "mountFailed"; readonly path: string; readonly detail: string }
  | { readonly kind: "listenFailed"; readonly errno: number; readonly detail: string }
  | { readonly kind: "staleEpoch"; readonly epoch: Epoch; readonly known: Epoch }
  | { readonly kind: "wrongState"; readonly detail: string }
  | { readonly kind: "detached"; readonly detail: string }
  | { readonly kind: "threadFailed"; readonly detail: string };

/** The part of a mutual-TLS session's keys that replication needs. */
export type SessionKey = Pick<SessionKeys, "sessionId" | "replicationKey" | "peerId">;

/** Where the peer's data thread of this module listens, one per network, best first. */
export type PeerAddress = { readonly host: string; readonly port: number };

export type ResyncProgress = {
  readonly phase: string;
  /** Delta or full, with the reason. Null until the plan is made. */
  readonly comparison: { readonly kind: "delta" | "full"; readonly why: string } | null;
  readonly bytesTotal: number;
  readonly bytesChecked: number;
  readonly bytesSent: number;
  readonly filesTotal: number;
  readonly filesChecked: number;
  readonly bytesPerSecond: number;
  /** Null until there is a reliable estimate. */
  readonly secondsLeft: number | null;
};

export type EngineMetrics = {
  readonly operationsSubmitted: number;
  readonly bytesSubmitted: number;
  readonly bytesUnacknowledged: number;
  /** Time from submission to reply, for operations that waited for the peer. */
  readonly latencies: LatencyCounts;
  /** The time during which a change, not a flush, waited for the peer. */
  readonly changeWaitMs: number;
  /** Primary: changes made without the peer, and bytes they wrote; its copy may lack them. */
  readonly changesAlone: number;
  readonly bytesAlone: number;
  readonly operationsApplied: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  readonly operationsUnacknowledged: number;
  readonly oldestUnacknowledgedMs: number;
  readonly repliesHeld: number;
  readonly requestsPending: number;
};

type StreamFailure = {
  readonly epoch: Epoch;
  readonly reason: string;
  /** Primary: attempts to connect to the peer have failed for several seconds. */
  readonly isUnreachable?: boolean;
};

export type EngineEvent =
  /**
   * Primary: the live stream runs and the peer has everything submitted so far; call
   * `requirePeer`. Secondary: the copy is complete and on stable storage, every later operation
   * arrives in order.
   */
  | { readonly kind: "attached"; readonly epoch: Epoch; readonly attachmentId: string }
  /** The live stream has ended, and the peer needs a resync. */
  | ({ readonly kind: "detached" } & StreamFailure)
  /** Primary: an operation is unacknowledged for longer than `replTimeoutMs`. Sent repeatedly. */
  | { readonly kind: "stalled"; readonly epoch: Epoch; readonly oldestUnacknowledgedMs: number }
  /** The stall ended by itself. */
  | { readonly kind: "caughtUp"; readonly epoch: Epoch }
  /**
   * Secondary: the primary wants to overwrite this copy. Nothing is changed until `admitResync`:
   * first persist that this node is outdated, or a half-written copy could be promoted.
   */
  | { readonly kind: "resyncAsked"; readonly epoch: Epoch; readonly attachmentId: string }
  | { readonly kind: "resyncProgress"; readonly progress: ResyncProgress }
  | ({ readonly kind: "resyncFailed" } & StreamFailure)
  | { readonly kind: "comparisonProgress"; readonly progress: ResyncProgress }
  /** Both nodes report a completed comparison. An aborted one has no `result`; see `why`. */
  | {
      readonly kind: "comparisonEnded";
      readonly result: ComparisonResult | null;
      readonly why: string;
    }
  /** Progress and results of the check for offline changes, and what a resync set aside. */
  | { readonly kind: "copyNotice"; readonly notice: CopyNotice }
  /** The peer could not apply an operation, so its copy is out of sync. */
  | { readonly kind: "peerFault"; readonly errno: number; readonly detail: string }
  /** The peer refused our epoch. `epoch` is the newest one that it knows. */
  | { readonly kind: "peerRefused"; readonly epoch: Epoch; readonly reason: string }
  /** This node could not apply or sync what it received, or its own device failed. */
  | { readonly kind: "localFault"; readonly errno: number; readonly detail: string }
  /** Secondary: a process tried to change this copy. Sent at most once a minute. */
  | { readonly kind: "writeRefused"; readonly process: string; readonly operation: string }
  /** The data thread was stalled for `gapMs`. */
  | { readonly kind: "gapNoticed"; readonly gapMs: number; readonly endedAtBootMs: BootMs }
  /** The data thread exited unexpectedly, so the node must fence itself. */
  | { readonly kind: "threadFailed"; readonly detail: string };

/** One per mirror module. Every promise settles within a bound, also when the peer is silent. */
export interface ReplicationEngine {
  /** Mounts every tree read-only, and starts listening. */
  open(options: OpenOptions): Promise<Result<Opened, EngineError>>;
  /** Adds the key of a mutual-TLS session. Older keys stay valid until they are dropped. */
  addSession(session: SessionKey): void;
  dropSession(sessionId: Uint8Array): void;
  setPeer(addresses: readonly PeerAddress[]): void;
  /** Marks the open directories in the background; null removes the mark. `serve` waits for it. */
  setLoneCopy(copy: LoneCopy | null): void;

  /**
   * Becomes primary of `epoch`: allows mutations, and replies while the lease is live. With `ackBy:
   * "peer"`, replies also wait for the peer's acknowledgement, even while no peer is attached. An
   * unfinished resync is rolled back first, if it kept a rollback log.
   */
  serve(options: {
    readonly epoch: Epoch;
    readonly ackBy: "peer" | "none";
  }): Promise<Result<void, EngineError>>;
  /** The recorded in-sync set is this node alone: releases waiting replies and stops sending. */
  acknowledgeAlone(epoch: Epoch): Promise<Result<void, EngineError>>;
  /**
   * From now on each operation needs the attached peer's acknowledgement (joining). Resolves when
   * everything that was acknowledged without the peer is on it too.
   */
  requirePeer(epoch: Epoch): Promise<Result<void, EngineError>>;

  /** Secondary: receive under this epoch, refuse every older one. */
  follow(options: { readonly epoch: Epoch }): Promise<Result<void, EngineError>>;
  /** A durable vote for `epoch` has been cast: frames of older epochs are refused from here on. */
  refuseBelow(epoch: Epoch): Promise<Result<void, EngineError>>;
  /** Secondary about to be promoted: stop receiving; everything received has been applied. */
  drain(): Promise<Result<{ readonly appliedSequence: number }, EngineError>>;
  /**
   * Secondary: lets the primary overwrite this copy (see `resyncAsked`). `isForeign` means that it
   * may hold writes of a diverged history, which are set aside and listed, never lost or merged.
   */
  admitResync(attachmentId: string, isForeign: boolean): void;

  /** Files whose writes the kernel may still cache, which `flush` misses. Absolute paths in latin1. */
  cachedFiles(): Promise<readonly string[]>;
  /** For a primary's graceful stop: waits for all acknowledgements, and flushes both copies. */
  flush(): Promise<Result<void, EngineError>>;

  /** Holds all replies. Takes effect at once, through the lease cell. */
  fence(): void;
  /** Sends the held replies in order, provided that the lease is live. */
  thaw(): void;

  /**
   * Primary: bring the peer's copy up to date while the application runs, then attach the live
   * stream. Ends in `attached` or `resyncFailed`. Also the way to attach an identical copy.
   */
  startResync(options: { readonly epoch: Epoch }): Promise<Result<void, EngineError>>;
  cancelResync(): void;
  /**
   * Primary: compare the attached copy with this node's while the application runs; neither is
   * changed. Ends in `comparisonEnded`. `bytesPerSecond`: content read on each node; null: no limit.
   */
  startComparison(options: {
    readonly epoch: Epoch;
    readonly bytesPerSecond: number | null;
  }): Promise<Result<void, EngineError>>;
  cancelComparison(): void;

  /**
   * Takes a snapshot on a primary, or on a secondary that receives the live stream. A module has
   * one snapshot at a time: an earlier one is closed. The error is a message for the operator.
   * A *watch* is a snapshot for a restore. It is not mounted, and its undo log outlasts `close`.
   */
  openSnapshot(options?: { readonly isWatch: boolean }): Promise<Result<MountedSnapshot, string>>;
  /**
   * Unmounts the snapshot and frees its space. After an error, discard whatever was read from it.
   */
  closeSnapshot(snapshotId: string): Promise<Result<void, string>>;

  /**
   * Turns the archive of operations on or off. A log starts with each snapshot on a primary, and
   * when a complete copy is promoted. Null if the archive is off, or the engine does not respond.
   */
  archive(options: ArchiveOptions | null): Promise<ArchiveState | null>;

  metrics(): Promise<EngineMetrics | null>;
  /** Unmounts and ends the data thread. `lazy`: do not wait for processes that use the mounts. */
  close(options: { readonly lazy: boolean }): Promise<void>;
  /** Called in order, on the main thread. */
  onEvent(listener: (event: EngineEvent) => void): void;
}

/**
 * Which changes wait until the peer has applied them: all (`write`), all but plain writes
 * (`fsync`), or none (`disk`). An fsync always waits for both disks.
 */
export type SyncMode = "write" | "fsync" | "disk";

/** The keys that both ends derive from one TLS session. They are secrets and never logged. */
export type SessionKeys = {
  /** Public: names the session in the clear part of a datagram or of a replication hello. */
  readonly sessionId: Uint8Array;
  readonly heartbeatKey: Uint8Array;
  readonly replicationKey: Uint8Array;
  readonly peerId: NodeId;
};

/** What a data process reports about its own copy, for events and status. */
export type CopyNotice =
  /** `expected`: the number of entries at the previous check, or 0. */
  | {
      readonly kind: "checkProgress";
      readonly checked: number;
      readonly expected: number;
      /** The progress is that of a rollback. */
      readonly isRollback?: boolean;
    }
  /** `rolledBackToMs`: a rollback has undone the resync that began at this time. */
  | { readonly kind: "checkEnded"; readonly rolledBackToMs?: number | undefined }
  | { readonly kind: "changesFound"; readonly count: number; readonly paths: readonly string[] }
  | {
      readonly kind: "setAside";
      /** The primary may never have received writes that these files hold. */
      readonly mayHoldLostWrites?: boolean;
      readonly count: number;
      readonly paths: readonly string[];
    }
  /** A primary's image lacks blocks. Repeated while it does, and sent once with 0 afterwards. */
  | { readonly kind: "imageUnreserved"; readonly path: string; readonly missingBytes: number }
  /** If `path` is empty, earlier set-aside files in `folder` take the space that the data needs. */
  | { readonly kind: "noRoom"; readonly path: string; readonly folder: string };
