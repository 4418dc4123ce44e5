import type { BootMs, Epoch, ModuleId, NodeId, UnixMs } from "../shared/ids.ts";
import type { CopyStatus } from "./copy-status.ts";
import type { LoneCopy } from "./divergence.ts";
import type { DurableState } from "./durable-state.ts";
import type { MachineNotice, PeerState } from "./peer-state.ts";
import type { SurvivingPlane } from "./surviving-plane.ts";
import type { QuorumTimers } from "./timers.ts";
import type { VoteAnswer, VoteRequest } from "./votes.ts";
import type { Watermarks } from "./watermarks.ts";

/**
 * The inputs of `decideNode` (events, in the past tense) and its outputs (effects, imperative). The
 * *shell*, the agent code that does the I/O, runs the effects of one decision in order. It
 * completes `persist`, including the fsync, before it runs a later effect. It only starts the other
 * effects, whose outcomes return as events.
 */

export type NodeConfig = {
  readonly moduleId: ModuleId;
  readonly self: NodeId;
  /** The other data node. */
  readonly peers: readonly [NodeId];
  readonly timers: QuorumTimers;
  /** `failover="off"`: the secondary never promotes itself. */
  readonly hasFailover: boolean;
  /** `<splitbrain>`: a promotion without the peer also needs an answered ping. */
  readonly hasSplitbrainCheck?: boolean;
  /** `defaultprim`: the preferred primary once both nodes are in sync. */
  readonly defaultPrimary:
    | { readonly kind: "alone" }
    | { readonly kind: "lastPrimary" }
    | { readonly kind: "node"; readonly nodeId: NodeId };
  /** How the virtual IP moves, which determines whether a switchover needs the witness. */
  readonly addressMovedBy: "nodes" | "probe" | "cloud";
};

export type Command =
  /**
   * `dataFrom` names the good copy for the first start. It is ignored once a record exists.
   * `withPeer`: the peer gets the same command (node/module-stop.ts).
   */
  | { readonly kind: "start"; readonly dataFrom: NodeId | null; readonly withPeer?: boolean }
  | { readonly kind: "stop"; readonly withPeer?: boolean }
  | { readonly kind: "switchover" }
  /** A fenced primary gives up before `giveUpAfter`, so that it can be forced. Others ignore it. */
  | { readonly kind: "giveUp" }
  /**
   * Makes this node primary although it may lack acknowledged writes. `historyId` is a random id
   * from the shell. With `withoutWitness`, the operator vouches that the peer is down.
   */
  | {
      readonly kind: "forcePrimary";
      readonly seenEpoch: Epoch;
      readonly historyId: string;
      readonly by: string;
      readonly reason: string;
      readonly withoutWitness: boolean;
    }
  /** Lets a resync overwrite a diverged copy. Other nodes ignore it. */
  | { readonly kind: "giveUpHistory"; readonly by: string }
  /** Suspends automatic actions for `forMs`. `id` is the same on both nodes. */
  | {
      readonly kind: "maintenanceOn";
      readonly id: string;
      readonly forMs: number;
      readonly nowUnixMs: UnixMs;
      readonly by: string;
      readonly reason: string;
    }
  | { readonly kind: "maintenanceOff"; readonly by: string };

export type NodeEvent =
  /** Must be the first event, and occurs once in each run of the agent. */
  | {
      readonly kind: "started";
      /** Null if there is no quorum file. */
      readonly durable: DurableState | null;
      /** The quorum file exists, but has a bad checksum or format. */
      readonly isStateLost: boolean;
      readonly bootId: string;
      /** Random, new at each start of the agent: makes request ids unique. */
      readonly incarnation: string;
      readonly data: PeerState["data"];
      readonly copy?: CopyStatus | null;
      /** Omitted by a shell that cannot save watermarks, such as the model checker. */
      readonly watermarks?: Watermarks;
      /** The application survived the previous run of the agent, and is adopted. */
      readonly isServiceUp?: boolean;
      /**
       * The process that serves and replicates the files, if it survived the previous run of the
       * agent and may be adopted.
       */
      readonly surviving?: SurvivingPlane;
      /** Whether the module starts after an OS boot. Ignored if only the agent restarted. */
      readonly atBoot: "start" | "stop" | "asBefore";
      /** A random id, used if this node becomes the module's first primary. */
      readonly newHistoryId: string;
      /** The wall clock, for messages and for deadlines that must survive a reboot. */
      readonly nowUnixMs?: UnixMs;
    }
  /** Drives all timeouts. Send it at least once in each heartbeat interval. */
  | { readonly kind: "ticked"; readonly nowUnixMs?: UnixMs }
  /** Send it at least as often as `ticked`, before it. */
  | {
      readonly kind: "heartbeatViewChanged";
      readonly peer: NodeId;
      readonly lastHeardMs: BootMs | null;
      /** The end of the peer's lease on this node's clock: the send time plus 0.9 `peerLease`. */
      readonly peerLeaseUntilMs: BootMs | null;
      readonly peerLeaseEpoch: Epoch | null;
      /** The counted length of that lease, if the peer uses other timers than this node. */
      readonly usablePeerLeaseMs?: number;
      /** This node has just been paused for this long, which explains the missed heartbeats. */
      readonly pausedMs?: number;
    }
  | { readonly kind: "peerStateReceived"; readonly state: PeerState }
  /** Answers `grantLeases{epoch:null}`: no lease is granted until the next `grantLeases`. */
  | {
      readonly kind: "grantingStopped";
      /** The end of the last lease granted (receipt plus `peerLease`); null if there was none. */
      readonly lastLeaseEndsMs: BootMs | null;
    }
  /** Answers `sign`. */
  | { readonly kind: "signed"; readonly text: string; readonly signature: string }
  | { readonly kind: "voteAnswered"; readonly requestId: string; readonly answer: VoteAnswer }
  /** An attempt ended without an answer. The witness may still have granted the request. */
  | {
      readonly kind: "voteFailed";
      readonly requestId: string;
      readonly cause: string;
      /** The control plane was reached and rejected this attempt. An earlier one may be granted. */
      readonly isRejected?: boolean | undefined;
    }
  /** Primary: the peer has not acknowledged an operation within `replTimeout`. */
  | { readonly kind: "replicationStalled"; readonly peer: NodeId; readonly sinceMs: BootMs }
  /**
   * Primary: the resync is complete and flushed on the peer, and the live stream runs. Every
   * operation now needs the peer's acknowledgement, until a `serve` omits the peer from `ackBy`.
   */
  | { readonly kind: "replicationAttached"; readonly peer: NodeId; readonly epoch: Epoch }
  /** Either role: the replication stream has disconnected and was not resumed. */
  | { readonly kind: "replicationDetached"; readonly peer: NodeId; readonly cause: string }
  /** Secondary: this copy is complete and flushed, and the live stream of `epoch` is attached. */
  | { readonly kind: "resyncFinished"; readonly epoch: Epoch }
  /** Primary: an attempt begun by `resyncPeer` ended without attachment. */
  | { readonly kind: "resyncFailed"; readonly peer: NodeId; readonly cause: string }
  /** Answers `drainReceiver`: the receiver has applied every operation and accepts no more. */
  | { readonly kind: "receiverDrained" }
  /** Answers `flushPeer`: the peer has acknowledged every operation, and both disks are synced. */
  | { readonly kind: "peerFlushed"; readonly peer: NodeId }
  | { readonly kind: "flushFailed"; readonly peer: NodeId; readonly cause: string }
  /** Primary: the application has changed or flushed files since the last such event. */
  | {
      readonly kind: "filesChanged";
      /** The changes among them that were made without the peer; omitted if there are none. */
      readonly alone?: { readonly changes: number; readonly bytes: number };
    }
  /** Answers `saveWatermarks`, once they are on stable storage. */
  | { readonly kind: "watermarksSaved"; readonly watermarks: Watermarks }
  /** The control plane or the peer has reported this node's key as revoked. */
  | { readonly kind: "keyRevoked" }
  | { readonly kind: "serviceStarted" }
  /**
   * The application is down. Answers every `killApplication` and every `setTarget` to WAIT or STOP,
   * even if nothing was running.
   */
  | { readonly kind: "serviceStopped" }
  /** Answers `closeData`: the directories are unmounted. `isSynced`: all writes are on disk. */
  | { readonly kind: "dataClosed"; readonly isSynced: boolean }
  /** The replicated directories were checked, or are about to be. `data` is set if inspected. */
  | {
      readonly kind: "copyChecked";
      readonly status: CopyStatus | null;
      readonly data?: PeerState["data"] | undefined;
      readonly loneCopy?: LoneCopy | null;
    }
  /** A write, fsync or read failed on this node's data disk. */
  | { readonly kind: "dataFaulted"; readonly cause: string }
  /**
   * `persist` failed, and the effects after it were skipped. `lastSaved` is the state that is still
   * on the disk, from the last successful `persist`.
   */
  | { readonly kind: "persistFailed"; readonly cause: string; readonly lastSaved: DurableState }
  /** The state disk takes writes again, which may have ended a `dataFaulted` condition. */
  | { readonly kind: "stateDiskRecovered" }
  /** A retry of the failed `persist` has succeeded. */
  | { readonly kind: "persistRecovered"; readonly saved: DurableState }
  /** `blocker` describes a failing checker with the action `wait`; null once it passes. */
  | { readonly kind: "blockingChanged"; readonly blocker: string | null }
  | { readonly kind: "splitbrainAnswered"; readonly sentAtMs: BootMs }
  | { readonly kind: "timersChanged"; readonly timers: QuorumTimers }
  | { readonly kind: "commanded"; readonly command: Command }
  /** The platform announced an event for this machine; null once the event is over. */
  | { readonly kind: "noticeChanged"; readonly notice: MachineNotice | null }
  /** The peer's copy awaits a verification or a repair. */
  | { readonly kind: "doubtChanged"; readonly isInDoubt: boolean }
  /** BOOTTIME may have missed a pause, so the leases counted on it are in doubt. */
  | {
      readonly kind: "stallNoticed";
      readonly lastedMs: number;
      /** How far the wall clock jumped relative to BOOTTIME; absent if only an event loop stalled. */
      readonly jumpedMs?: number;
    };

export type TargetState = "STOP" | "WAIT" | "ALONE" | "PRIM" | "SECOND";

export type NodeEffect =
  | { readonly kind: "persist"; readonly durable: DurableState }
  /** Runs in the background. A later save may supersede it. */
  | { readonly kind: "saveWatermarks"; readonly watermarks: Watermarks }
  /** Holds all file operations, removes the virtual IP and freezes the application. Idempotent. */
  | { readonly kind: "fence"; readonly reason: string }
  /** Undoes `fence`. */
  | { readonly kind: "thaw" }
  /** Fails open file operations with EIO and kills the application. Ends in `serviceStopped`. */
  | { readonly kind: "killApplication"; readonly reason: string }
  /** The heartbeat thread grants leases to the primary of `epoch`; null stops granting. */
  | { readonly kind: "grantLeases"; readonly epoch: Epoch | null; readonly peerLeaseMs: number }
  /** The heartbeat thread requests the peer's lease for `epoch` in every heartbeat. */
  | { readonly kind: "requestPeerLease"; readonly epoch: Epoch | null }
  /** Stores the end of the witness's lease in the lease cell; null revokes the lease. */
  | { readonly kind: "setWitnessLease"; readonly untilMs: BootMs | null }
  /** Stores in the lease cell whether this node holds a standing vote, which never expires. */
  | { readonly kind: "setStandingVote"; readonly isHeld: boolean }
  | { readonly kind: "publishPeerState"; readonly to: NodeId; readonly state: PeerState }
  /** One attempt, limited by `voteTimeout`. Ends in `voteAnswered` or `voteFailed`. */
  | { readonly kind: "sendVoteRequest"; readonly request: VoteRequest }
  | { readonly kind: "sign"; readonly text: string }
  /** The data plane serves as primary. Every write needs the acknowledgement of all of `ackBy`. */
  | { readonly kind: "serve"; readonly epoch: Epoch; readonly ackBy: readonly NodeId[] }
  /** The data plane mounts read-only, accepts operations of `epoch` and rejects older ones. */
  | { readonly kind: "follow"; readonly epoch: Epoch }
  /** Permanently rejects frames of lower epochs, because `epoch` has begun or was voted for. */
  | { readonly kind: "refuseBelow"; readonly epoch: Epoch }
  /** Applies the operations already received, and accepts no more until the next `follow`. */
  | { readonly kind: "drainReceiver" }
  /** With `setAside`, the peer's differing files are preserved and listed. */
  | {
      readonly kind: "resyncPeer";
      readonly peer: NodeId;
      readonly epoch: Epoch;
      readonly setAside: boolean;
    }
  | { readonly kind: "flushPeer"; readonly peer: NodeId; readonly epoch: Epoch }
  | { readonly kind: "closeData" }
  /** The state that the module's life cycle must reach. Not ready means Transient or NotReady. */
  | {
      readonly kind: "setTarget";
      readonly state: TargetState;
      readonly isReady: boolean;
      readonly reason: string;
    }
  | ({ readonly kind: "report" } & Report);

export type CommandFailure = {
  readonly command: "switchover" | "force-primary" | "resync";
  readonly outcome: "refused" | "aborted";
};

export type Report = {
  readonly severity: "critical" | "event" | "info";
  readonly text: string;
  readonly failure?: CommandFailure;
  readonly topic?: "rejoin";
};
