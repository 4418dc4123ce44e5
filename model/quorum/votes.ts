import type { Epoch, ModuleId, NodeId, UnixMs } from "../shared/ids.ts";
import type { StateReport } from "./durable-state.ts";
import type { PairDecision, PairVote, Release } from "./pair.ts";
import type { WitnessRecord } from "./record.ts";
import type { QuorumTimers } from "./timers.ts";
import type { Watermark, Watermarks } from "./watermarks.ts";

/** The header of every request. A retry with the same `id` gets the same answer. */
type RequestHead = {
  /** Never reused by a node. */
  readonly id: string;
  readonly nodeId: NodeId;
  readonly moduleId: ModuleId;
  /** The store that the node addresses. Null until its first answer, which allows only a read. */
  readonly storeId: string | null;
  /** The `record.version` that the request assumes; 0 if the node saw no record. */
  readonly version: number;
  /** The witness adopts it before deciding the request, if its epoch is above the record's. */
  readonly pairDecision: PairDecision | null;
  /** As saved by the requester, to be recorded. */
  readonly watermarks?: Watermarks | undefined;
  /** The requester's own watermark, saved or not, to be checked against the record. */
  readonly reached?: Watermark | undefined;
};

/** Reads the record. Changes nothing but its watermarks. */
export type ReadRequest = RequestHead & { readonly kind: "read" };

/** From the primary: renews its lease and records `inSync`, a subset of the recorded set. */
export type RenewLeaseRequest = RequestHead & {
  readonly kind: "grant";
  readonly epoch: Epoch;
  readonly inSync: readonly NodeId[];
};

export type Ballot = { readonly nodeId: NodeId } & PairVote;

/** Requests promotion to `toEpoch`. With the primary's release, no lease must expire first. */
export type PromoteRequest = RequestHead & {
  readonly kind: "promote";
  readonly fromEpoch: Epoch;
  readonly toEpoch: Epoch;
  readonly release: Release | null;
  /** Reserved: the wire format accepts it, no node sends it, and the witness ignores it. */
  readonly ballots?: readonly Ballot[] | undefined;
  /** The requester lost its page cache and has no clean peer, so the event is logged as critical. */
  readonly isLastResort: boolean;
};

/** From the primary: records a larger in-sync set and drops the witness's lease. */
export type GrowRequest = RequestHead & {
  readonly kind: "grow";
  readonly epoch: Epoch;
  readonly inSync: readonly NodeId[];
};

/** Requests the first epoch: an operator ("person") named this copy, or both copies are empty. */
export type FirstPrimaryRequest = RequestHead & {
  readonly kind: "firstPrimary";
  readonly toEpoch: Epoch;
  readonly historyId: string;
  readonly because: "person" | "bothEmpty";
};

/** Voids an earlier promotion request that may still be in flight. */
export type WithdrawRequest = RequestHead & { readonly kind: "withdraw" };

/** Only adopts the pair decision in the header. */
export type AdoptRequest = RequestHead & { readonly kind: "adopt" };

/** Reports the node's state to a witness whose store was wiped or restored. */
export type ReportRequest = RequestHead & { readonly kind: "report"; readonly disk: StateReport };

/** Starts a new history with the requester as primary. An operator has accepted the data loss. */
export type ForceRequest = RequestHead & {
  readonly kind: "force";
  readonly toEpoch: Epoch;
  readonly historyId: string;
  readonly by: string;
  readonly reason: string;
  /** The requester was forced without the witness, and is primary already. Since 0.6.0. */
  readonly isServing?: true | undefined;
};

export type VoteRequest =
  | ReadRequest
  | RenewLeaseRequest
  | PromoteRequest
  | GrowRequest
  | FirstPrimaryRequest
  | WithdrawRequest
  | AdoptRequest
  | ReportRequest
  | ForceRequest;

/**
 * The reason for a refusal. A refusal is final for its request id: a delayed copy of the request is
 * refused too, even after the conflicting lease has expired.
 */
export type Refusal =
  /** A newer epoch exists. */
  | "deposed"
  /** The requester's epoch is above the record's, and no pair decision proves it. */
  | "witnessBehind"
  /** The record has changed since the requester read it. The answer has the current one. */
  | "versionMoved"
  /** Another node still holds the witness's lease. */
  | "grantLive"
  /** The requester may lack acknowledged writes. */
  | "notInSync"
  /** Reserved in the wire format: the witness never answers with it. */
  | "noMajority"
  /** The requester is not the primary of this epoch. */
  | "notPrimary"
  /** No record exists. An operator must first name the good copy. */
  | "noRecord"
  /** A record exists, so this is not a first start. */
  | "recordExists"
  /** The store was wiped or restored, and awaits every data node's report. */
  | "recovering"
  /** The request has another store's id. */
  | "storeChanged"
  /** The request contradicts itself or the module's configuration. */
  | "invalid";

export type VoteAnswer =
  | {
      readonly kind: "granted";
      readonly requestId: string;
      readonly storeId: string;
      /** The current record. A newer epoch in it means that the grant has been superseded. */
      readonly record: WitnessRecord;
      /** The length of the lease, which the holder counts from its first attempt. */
      readonly leaseMs: number;
      readonly reason: string;
    }
  | {
      readonly kind: "refused";
      readonly requestId: string;
      readonly storeId: string;
      readonly refusal: Refusal;
      readonly record: WitnessRecord | null;
      readonly reason: string;
    }
  | {
      /** Answer to `read`. */
      readonly kind: "record";
      /** Lets an idle node read less often than `witnessCheckMs`, where each request is billed. */
      readonly idleReadMs?: number | undefined;
      readonly requestId: string;
      readonly storeId: string;
      readonly record: WitnessRecord | null;
      readonly reason: string;
    };

/** The shell runs these only after it has stored the record. */
export type VoteEffect =
  /** The primary or epoch changed, or a recovery ended, so the addresses must follow. */
  | { readonly kind: "reconcile"; readonly epoch: Epoch; readonly primary: NodeId }
  | {
      readonly kind: "report";
      readonly severity: "critical" | "event" | "info";
      readonly text: string;
    };

export type VoteDecision = {
  /** The input object itself if nothing needs to be stored. */
  readonly record: WitnessRecord | null;
  readonly answer: VoteAnswer;
  readonly effects: readonly VoteEffect[];
  readonly reason: string;
};

export type WitnessSettings = {
  readonly storeId: string;
  readonly nodes: readonly NodeId[];
  readonly timers: Pick<QuorumTimers, "witnessLeaseMs" | "witnessMarginMs">;
};

/** See decide-vote.ts. */
export type DecideVote = (
  record: WitnessRecord | null,
  request: VoteRequest,
  nowMs: UnixMs,
  settings: WitnessSettings,
) => VoteDecision;
