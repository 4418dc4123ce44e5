import { assert } from "../../shared/assert.ts";
import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import type { CopyStatus } from "../copy-status.ts";
import type { LoneCopy, LoneWrites } from "../divergence.ts";
import type { DurableState } from "../durable-state.ts";
import type { PairTerms, Release } from "../pair.ts";
import type { MachineNotice, PeerState } from "../peer-state.ts";
import type { WitnessRecord } from "../record.ts";
import type { SurvivingPrimary } from "../surviving-plane.ts";
import type { CommandFailure, NodeConfig, Report } from "../types.ts";
import type { VoteRequest } from "../votes.ts";
import type { Watermarks } from "../watermarks.ts";
import type { Outputs } from "./outputs.ts";

/**
 * One node's state for one module: its durable state, its view of the other voters, and its role.
 * It is plain JSON, so that a simulation can copy, compare and print it.
 *
 * A decision has two phases. The event first updates the node's knowledge. The role is then
 * re-evaluated, level-triggered: the same knowledge leads to the same role, in whatever order it
 * arrived. `Outputs` is a function of the resulting state, and the effects are the difference from
 * the previous outputs (effects.ts).
 */
export type NodeState = {
  readonly config: NodeConfig;
  readonly incarnation: string;
  readonly durable: DurableState;
  readonly role: Role;
  readonly startedMs: BootMs;
  /** Only the agent restarted, not the OS. */
  readonly isSameBoot: boolean;
  /** Until then, this node waits for a peer that may have a better copy. */
  readonly bootWaitUntilMs: BootMs;
  /** Leases granted by an earlier run of the agent may last until then. */
  readonly promotableAtMs: BootMs;
  readonly data: PeerState["data"];
  readonly copy: CopyStatus | null;
  /** The mark that the last check found on the directories. */
  readonly loneCopy?: LoneCopy | null;
  readonly newHistoryId: string;
  /** The good copy, as named by an operator for the first start. */
  readonly dataFrom: NodeId | null;
  /** Secondary: the primary should get the same start or stop by then (module-stop.ts). */
  readonly peerCommandDueMs?: BootMs;
  readonly peers: Readonly<Record<NodeId, PeerView>>;
  readonly grantedLeases: {
    /** `grantLeases{epoch:null}` effects that still await their `grantingStopped`. */
    readonly closesPending: number;
    readonly lastEndsMs: BootMs | null;
  };
  readonly witness: WitnessView;
  readonly watermarks?: WatermarkView;
  /** `drainReceiver` effects that still await their `receiverDrained`. */
  readonly drainsPending: number;
  /** The terms being signed. The vote is cast only if they still hold when the signature arrives. */
  readonly pairing: PairTerms | null;
  /** Secondary: this copy is complete and receives the live stream of this epoch. */
  readonly attachedEpoch: Epoch | null;
  /** The last standing vote given, which every heartbeat repeats. */
  readonly voteGiven: { readonly id: string; readonly epoch: Epoch } | null;
  /** Set by a stall: no lease counts until a voter answers a message sent after this time. */
  readonly unconfirmedSinceMs: BootMs | null;
  /** The end of this node's last stall. Heartbeats missed before it do not count. */
  readonly timeoutsCountFromMs: BootMs;
  readonly blocker: string | null;
  /** When the last answered `<splitbrain>` ping was sent. */
  readonly splitbrainPingMs?: BootMs;
  /** A blocker that takes effect only when maintenance ends. */
  readonly heldBlocker: string | null;
  /** The event that the platform has announced for this machine. */
  readonly notice: MachineNotice | null;
  /** Delays the return to the preferred primary, and never a failover. */
  readonly isPeerCopyInDoubt?: boolean;
  /** The wall clock minus BOOTTIME; null until an event has carried the wall clock. */
  readonly unixAheadMs: number | null;
  /** The data disk's error; null if the disk works or is being retried. */
  readonly fault: string | null;
  readonly faultSinceMs: BootMs;
  readonly isServiceUp: boolean;
  /**
   * A primary's data plane and application that survived an agent restart. They stay fenced until
   * this node resumes as primary, and are killed before it takes any other role.
   */
  readonly surviving: SurvivingPrimary | null;
  /** The source of unique numbers for requests and resync attempts. */
  readonly counter: number;
  /** Log messages that the current decision emits. */
  readonly reports: readonly Report[];
  readonly outputs: Outputs | null;
};

export type WatermarkView = {
  /** This node's own watermark, and the highest that each peer has published. */
  readonly known: Watermarks;
  /** On stable storage. Only these are published, so a crash never looks like a restore. */
  readonly saved: Watermarks;
  /** Primary: files have changed since `raisedMs`. */
  readonly hasChanges: boolean;
  /** The running count, which `known` takes over with each raise. Undefined if unknown. */
  readonly lone?: LoneWrites | undefined;
  readonly raisedMs: BootMs;
  /** Primary: the epoch, members and handover at `raisedMs`. A change raises the watermark. */
  readonly raisedFor: string | null;
};

export type PeerView = {
  readonly lastHeardMs: BootMs | null;
  /** The end of the lease from this peer, on this node's clock. */
  readonly leaseUntilMs: BootMs | null;
  readonly leaseEpoch: Epoch | null;
  /** The counted length of that lease, if it differs from this node's own timers. */
  readonly usableLeaseMs?: number | undefined;
  /** The last state received from this peer, however old. */
  readonly state: PeerState | null;
};

export const NEVER_HEARD: PeerView = {
  lastHeardMs: null,
  leaseUntilMs: null,
  leaseEpoch: null,
  state: null,
};

export type WitnessView = {
  /** Null until the first answer in this run of the agent. */
  readonly record: { readonly known: WitnessRecord | null; readonly storeId: string } | null;
  readonly pending: PendingVote | null;
  readonly lastAnswerMs: BootMs | null;
  /** The read interval that the witness's last answer asked for. */
  readonly idleReadMs?: number | undefined;
  /** The first send time of the oldest request since the last answer, once it has failed. */
  readonly unansweredSinceMs: BootMs | null;
  /** Why the control plane rejected the last attempt, if it did. Only messages depend on it. */
  readonly rejection?: string | undefined;
  /** After a refusal, no request is sent before this time. */
  readonly notBeforeMs: BootMs;
  /** The end of the witness's lease, on this node's clock. */
  readonly leaseUntilMs: BootMs | null;
  /** The length of that lease, if the witness uses other timers than this node. */
  readonly leaseMs?: number | undefined;
  /** The state report that the witness has accepted, as JSON. */
  readonly reported: string | null;
  /** The watermarks of the last request that the witness accepted. */
  readonly reportedWatermarks?: Watermarks;
};

export type PendingVote = {
  readonly request: VoteRequest;
  /** The request's `WitnessIntent` as JSON. A different intent makes a new request. */
  readonly intentKey: string;
  /** A lease is counted from this time, whichever attempt was answered. */
  readonly firstSentMs: BootMs;
  readonly lastSentMs: BootMs;
  readonly isInFlight: boolean;
  readonly attempts: number;
};

export type Purpose =
  | {
      readonly kind: "promote";
      readonly release: Release | null;
      readonly isLastResort: boolean;
    }
  | { readonly kind: "first"; readonly because: "person" | "bothEmpty" }
  | {
      readonly kind: "force";
      readonly historyId: string;
      readonly by: string;
      readonly reason: string;
      readonly withoutWitness: boolean;
    };

export type LeadingRole = {
  readonly kind: "leading";
  readonly epoch: Epoch;
  readonly secondaries: Readonly<Record<NodeId, Secondary>>;
  /** This primary has begun to serve file operations in this epoch, so its application may start. */
  readonly hasServed: boolean;
  readonly fencedSinceMs: BootMs | null;
  readonly handover: Handover | null;
};

/** The primary's view of one peer. */
export type Secondary = {
  /** The peer has every write, and every new write needs its acknowledgement. */
  readonly isAttached: boolean;
  /** Since when the peer has reported that it is detached, although `isAttached` is set. */
  readonly deniedSinceMs: BootMs | null;
  /** The open request for the peer's standing vote. */
  readonly voteRequest: { readonly id: string; readonly sinceMs: BootMs } | null;
  /** The open request to borrow the peer's vote (tie-breaker.ts). */
  readonly loanId?: string | undefined;
  readonly resync: { readonly attempt: number; readonly setAside: boolean } | null;
  readonly resyncNotBeforeMs: BootMs;
  /** `defaultprim` has tried to return the role to this peer. It tries once for each absence. */
  readonly hasTriedReturn: boolean;
};

/** A graceful switchover or stop. The primary keeps all its duties until it has released. */
export type Handover = {
  readonly to: NodeId | null;
  readonly goal: "follow" | "stop" | "wait";
  readonly step: "probing" | "stoppingService" | "flushing" | "signing" | "excluding";
  /** The peer is leaving too: it is flushed, or else `excluding` removes it from the in-sync set. */
  readonly withPeer?: true;
  readonly sinceMs: BootMs;
};

export type Role =
  | { readonly kind: "stopped" }
  | { readonly kind: "waiting"; readonly sinceMs: BootMs; readonly retryAtMs: BootMs }
  | { readonly kind: "following"; readonly epoch: Epoch }
  | {
      readonly kind: "candidate";
      readonly purpose: Purpose;
      readonly step: "closing" | "requesting";
      readonly sinceMs: BootMs;
    }
  | LeadingRole
  | {
      readonly kind: "released";
      readonly epoch: Epoch;
      readonly goal: Handover["goal"];
      readonly sinceMs: BootMs;
    }
  | { readonly kind: "steppingDown"; readonly because: string }
  | {
      readonly kind: "stopping";
      readonly step: "leaving" | "stoppingService" | "closing";
      readonly goal: "stop" | "wait";
      readonly sinceMs: BootMs;
    }
  | { readonly kind: "broken"; readonly because: string };

export function secondaryOf(role: LeadingRole, id: NodeId): Secondary {
  const secondary = role.secondaries[id];
  assert(secondary !== undefined, `${id} is no peer`);
  return secondary;
}

export const withSecondary = (
  s: NodeState,
  role: LeadingRole,
  id: NodeId,
  part: Partial<Secondary>,
): NodeState => {
  const secondaries = { ...role.secondaries, [id]: { ...secondaryOf(role, id), ...part } };
  return withRole(s, { ...role, secondaries });
};

export const patch = (s: NodeState, part: Partial<NodeState>): NodeState => ({ ...s, ...part });

export const patchDurable = (s: NodeState, part: Partial<DurableState>): NodeState => ({
  ...s,
  durable: { ...s.durable, ...part },
});

export const withRole = (s: NodeState, role: Role): NodeState => ({ ...s, role });

export const toWaiting = (s: NodeState, nowMs: BootMs, retryInMs = 0): NodeState =>
  withRole(s, { kind: "waiting", sinceMs: nowMs, retryAtMs: nowMs + retryInMs });

export const report = (s: NodeState, severity: Report["severity"], text: string): NodeState => ({
  ...s,
  reports: [...s.reports, { severity, text }],
});

/** Reports a routine step of a secondary's return, which the console folds into the resync. */
export const reportRejoin = (s: NodeState, text: string): NodeState => ({
  ...s,
  reports: [...s.reports, { severity: "event", text, topic: "rejoin" }],
});

/** Reports that a command was refused, or that a switchover was aborted. */
export function reportFailure(s: NodeState, failure: CommandFailure, cause: string): NodeState {
  const text = `${failure.command} ${failure.outcome}: ${cause}`;
  return { ...s, reports: [...s.reports, { severity: "event", text, failure }] };
}
