import type { Epoch, ModuleId, NodeId, UnixMs } from "../shared/ids.ts";
import type { ChosenHistory, DivergedCopy } from "./divergence.ts";
import type { Maintenance } from "./maintenance.ts";
import type { PairDecision, PairVote, Release } from "./pair.ts";

/** Not a valid node name. */
export const WITNESS = "(witness)";

/**
 * A vote without expiry that no peer will become primary. It comes from that peer, from the
 * witness, or from an operator, whom the stored format calls "person".
 */
export type StandingVote = {
  readonly from: NodeId | typeof WITNESS | "person";
  readonly epoch: Epoch;
  /** Taken from a lent vote, so the peer does not know that it is outdated. Since 0.6.0. */
  readonly isLent?: true;
};

/** A forced promotion that the witness has not recorded yet. */
export type Forced = {
  readonly historyId: string;
  readonly epoch: Epoch;
  readonly by: string;
  readonly reason: string;
};

/**
 * A node's durable state for one module. It is checksummed and fsynced before the node acts on it
 * or sends a vote or request. Only `decideNode` changes it. The field names are a stored format.
 */
export type DurableState = {
  readonly format: 1;
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  /** The highest epoch whose primary this node knows; 0 if there has been none. */
  readonly epoch: Epoch;
  readonly historyId: string | null;
  /** Primary of `epoch`. */
  readonly primary: NodeId | null;
  /**
   * On the primary, every node listed holds every acknowledged write, because a node is removed
   * durably before the first write without it. On a secondary, this is the last set that it heard.
   */
  readonly inSync: readonly NodeId[];
  /** This copy may lack acknowledged writes, so the node seeks no promotion until it has rejoined. */
  readonly outdated: boolean;
  /**
   * When this node gave the standing vote that made it outdated, by its wall clock. It has every
   * write acknowledged before then. Used only in messages; null if unknown.
   */
  readonly outdatedSinceMs: UnixMs | null;
  /** The OS restarted without a clean stop and lost its page cache, so a clean peer has priority. */
  readonly isUnclean: boolean;
  /** Primary: a peer that must acknowledge every write, but may not be recorded as in sync yet. */
  readonly joining: NodeId | null;
  /** The epoch of an open promotion request, or 0. It binds this node until the answer is known. */
  readonly asked: Epoch;
  /** A vote for a pair decision. It binds this node until that epoch or a higher one begins. */
  readonly pairVote: PairVote | null;
  /** The pair decision that began `epoch`, kept for a witness that has not adopted it. */
  readonly pairDecision: PairDecision | null;
  /** This node's release of `epoch`. It may request a new epoch, but never resumes this one. */
  readonly released: Release | null;
  /** Primary: the votes that let it serve alone until the peer rejoins. */
  readonly standingVotes: readonly StandingVote[];
  /** Secondary: the primary holds this node's vote, and may have continued alone. Since 0.5.0. */
  readonly lentVote?: { readonly id: string; readonly epoch: Epoch };
  readonly forced: Forced | null;
  /** Since 0.6.0, like the next three. */
  readonly chosen?: ChosenHistory;
  readonly diverged?: DivergedCopy;
  /** This node became primary without having heard its peer, which may know that it was restored. */
  readonly mayHaveForked?: true;
  /** An earlier state was lost, so only the directories can show lone writes (node/lone-copy.ts). */
  readonly mayBeLoneCopy?: true;
  /** /proc/sys/kernel/random/boot_id when this state was written. */
  readonly bootId: string;
  /**
   * This machine has booted as the last primary and has not been primary since, so its disk may be
   * a restored snapshot.
   */
  readonly mayBeOld: boolean;
  /**
   * This state is new or was lost, so the node may have taken part in a later epoch than its peer
   * knows of. It does not vote until the witness has answered.
   */
  readonly hasForgotten: boolean;
  /** False from the start of the data plane until it has been closed and synced. */
  readonly isStoppedCleanly: boolean;
  /** Whether the last start or stop command was a start. */
  readonly isStartWanted: boolean;
  /** Secondary: a boot has ended its stop, and no operator has started it since. Since 0.7.0. */
  readonly isStartedByBoot?: true;
  /** The longest lease that this node has granted. After a restart, promotion waits that long. */
  readonly longestPromiseMs: number;
  /** The witness store that last answered this node. */
  readonly storeId: string | null;
  /** The node that lost the role to `primary`, for `defaultprim="lastprim"`. Null if handed over. */
  readonly previousPrimary: NodeId | null;
  /** The history that this copy's files belong to; null if none of this module's. */
  readonly copyHistoryId: string | null;
  readonly maintenance: Maintenance | null;
  /** The machine that this one replaces was primary of this epoch, and reported its directories. */
  readonly inherited?: { readonly epoch: Epoch; readonly historyId: string };
};

/** No node is known to have been primary since the machine that this one replaces. */
export const isInherited = ({
  inherited,
  epoch,
  historyId,
  primary,
  nodeId,
}: DurableState): boolean =>
  inherited?.epoch === epoch && inherited.historyId === historyId && primary === nodeId;

/** The part of a node's state from which a witness that has lost its store rebuilds the record. */
export type StateReport = {
  readonly epoch: Epoch;
  readonly historyId: string | null;
  readonly primary: NodeId | null;
  readonly inSync: readonly NodeId[];
  readonly outdated: boolean;
  /** The highest epoch that the node has requested or voted for. */
  readonly asked: Epoch;
};

/** The state of a node that has never taken part in this module. */
export function freshDurableState(
  moduleId: ModuleId,
  nodeId: NodeId,
  bootId: string,
  isLost: boolean,
): DurableState {
  return {
    format: 1,
    moduleId,
    nodeId,
    epoch: 0,
    historyId: null,
    primary: null,
    inSync: [],
    // A lost or damaged file does not prove a first start: a newer copy may exist.
    outdated: isLost,
    outdatedSinceMs: null,
    isUnclean: false,
    joining: null,
    asked: 0,
    pairVote: null,
    pairDecision: null,
    released: null,
    standingVotes: [],
    forced: null,
    bootId,
    mayBeOld: false,
    hasForgotten: true,
    isStoppedCleanly: true,
    isStartWanted: false,
    longestPromiseMs: 0,
    storeId: null,
    previousPrimary: null,
    copyHistoryId: null,
    maintenance: null,
  };
}

/**
 * The state for a cloned disk. The original machine may have acknowledged writes and voted since,
 * so the clone counts as outdated and keeps no vote. A diverged copy still awaits its operator.
 */
export const clonedDurableState = (was: DurableState): DurableState => ({
  ...freshDurableState(was.moduleId, was.nodeId, was.bootId, true),
  isStartWanted: was.isStartWanted,
  isStoppedCleanly: was.isStoppedCleanly,
  maintenance: was.maintenance,
  longestPromiseMs: was.longestPromiseMs,
  copyHistoryId: was.copyHistoryId,
  ...(was.diverged && { diverged: { ...was.diverged, unless: null } }),
});

/** Below this epoch, the node neither serves, acknowledges writes nor grants leases. */
export const highestVotedEpoch = (durable: DurableState): Epoch =>
  Math.max(durable.epoch, durable.asked, durable.pairVote?.terms.epoch ?? 0);

/** A request or vote of this node may still begin an epoch above `durable.epoch`. */
export const hasOpenVote = (durable: DurableState): boolean =>
  highestVotedEpoch(durable) > durable.epoch;

export const stateReport = (durable: DurableState): StateReport => ({
  epoch: durable.epoch,
  historyId: durable.historyId,
  primary: durable.primary,
  inSync: durable.inSync,
  outdated: durable.outdated,
  asked: highestVotedEpoch(durable),
});
