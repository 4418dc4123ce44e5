/**
 * Compares both copies of a module while the application writes and the secondary stays in sync.
 * Neither copy is changed: both nodes set aside their version of each difference (evidence.ts), and
 * an operator chooses one (../repair).
 *
 * One thread per node exchanges resync messages (../resync/wire.ts) over a separate channel. The
 * *source* on the primary sends metadata and hashes, and the read-only *target* on the secondary
 * reports mismatches. These are rechecked at a common stream position (classify-difference.ts), so
 * that concurrent writes are never reported.
 *
 * The secondary drops its clean cached pages first, so that it reads its disk. The primary reads
 * the data that its application would get. The root's attributes are not compared, nor is anything
 * that a resync does not replicate.
 */
import type { DirtySnapshot } from "#model/replication/dirty-set.ts";
import type { ResyncClock, ResyncProgress } from "../resync/resync.ts";
import type { RecordChannel } from "../transport/record-channel.ts";
import type { TreeRoot } from "../tree/tree.ts";

/** The source's interface to the data thread. All calls block briefly. */
export interface ComparisonCalls {
  /** Marks the stream position, and waits until the secondary has applied it. False on timeout. */
  mark(): boolean;
  /** This node's changes since the mark. */
  touched(): DirtySnapshot;
  /** Stops serving requests until `resume`, for a few seconds at most. False if refused. */
  pause(): boolean;
  resume(): void;
}

export type ComparisonSourceOptions = {
  readonly stateDirectory: string;
  readonly trees: readonly TreeRoot[];
  readonly channel: RecordChannel;
  readonly dataThread: ComparisonCalls;
  readonly clock: ResyncClock;
  readonly bytesPerSecond: number | null;
  readonly progress: (progress: ResyncProgress) => void;
  readonly isCancelled: () => boolean;
};

export type ComparisonTargetOptions = {
  readonly stateDirectory: string;
  readonly trees: readonly TreeRoot[];
  readonly channel: RecordChannel;
  readonly isCancelled: () => boolean;
};
