/**
 * Comparing both copies of a module while the application goes on writing and the secondary stays in
 * the in-sync set. Neither copy is changed: both nodes set aside their version of what differs
 * (evidence.ts), and an operator chooses one (../repair).
 *
 * Two threads, one per node, over a channel of their own, in the messages of a resync
 * (node-agent/storage/resync/wire.ts): the *source* on the primary (source.ts) walks its directories and
 * sends metadata and hashes, the *target* on the secondary (target.ts) opens everything for reading
 * only and answers what is not the same. What differed is looked at again at a common instant of the
 * stream (judge-difference.ts), so that a file that is being written is never told as different.
 *
 * The secondary reads its disk, not its memory: what is clean there is dropped from its page cache
 * first. The primary reads what its application would get.
 *
 * Not compared: attributes of the replicated directory itself, and what a resync does not carry.
 */
import type { DirtySnapshot } from "#model/replication/dirty-set.ts";
import type { ResyncClock, ResyncProgress, ResyncTree } from "../resync/resync.ts";
import type { RecordChannel } from "../transport/record-channel.ts";

/** What the source asks of the core thread, which serves the mounts. All calls block briefly. */
export interface ComparisonCore {
  /**
   * Marks this instant of the stream and returns when the secondary has applied everything up to
   * there. False: it did not in time.
   */
  mark(): boolean;
  /** What was touched here since the mark. */
  touched(): DirtySnapshot;
  /** No request is handled until `resume`, for at most a few seconds. False: not now. */
  pause(): boolean;
  resume(): void;
}

export type ComparisonSourceOptions = {
  readonly stateDirectory: string;
  readonly trees: readonly ResyncTree[];
  readonly channel: RecordChannel;
  readonly core: ComparisonCore;
  readonly clock: ResyncClock;
  /** Of content read on each node; null for no limit. */
  readonly bytesPerSecond: number | null;
  readonly progress: (progress: ResyncProgress) => void;
  readonly isCancelled: () => boolean;
};

export type ComparisonTargetOptions = {
  readonly stateDirectory: string;
  readonly trees: readonly ResyncTree[];
  readonly channel: RecordChannel;
  readonly isCancelled: () => boolean;
};
