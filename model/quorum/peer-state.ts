import type { Epoch, ModuleId, NodeId } from "../shared/ids.ts";
import type { LoneWrites } from "./divergence.ts";
import type { PublishedMaintenance } from "./maintenance.ts";
import type { PairDecision, PairVote, Release } from "./pair.ts";
import type { Watermark } from "./watermarks.ts";

/** A node's role for one module, as published to its peer. */
export type PublishedRole =
  /** Primary of `epoch`. It serves file operations, or will once its mounts are ready. */
  | "leading"
  /** Primary of `epoch` without quorum. */
  | "fenced"
  /** Secondary. It receives the primary's operations, or waits for the first one. */
  | "following"
  /** Neither primary nor secondary. */
  | "waiting"
  /** A former primary whose application is being stopped. */
  | "steppingDown"
  | "stopped";

/** What the peer must know of an event that the platform announced for a node's machine. */
export type MachineNotice = {
  /** The machine will reboot, move or terminate, so the role is not handed over to it. */
  readonly isGoing: boolean;
  /** The machine will pause: missing heartbeats for this long is no failure. 0 if it will not. */
  readonly patienceMs: number;
};

/** Limits how far an announced pause can extend the heartbeat timeout. */
export const PATIENCE_MS_MAX = 60_000;

/**
 * The state of one module that a node sends in every heartbeat. The newest one replaces all earlier
 * ones, so loss, duplication and reordering are harmless. Fields that mirror `DurableState` are fsynced
 * before they are published. The field names are a wire format, of at most 1 KiB as JSON.
 */
export type PeerState = {
  readonly protocol: 1;
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly role: PublishedRole;
  readonly epoch: Epoch;
  readonly historyId: string | null;
  /** The history of the sender's files. Files of another history are set aside, never merged. */
  readonly copyHistoryId: string | null;
  readonly primary: NodeId | null;
  readonly inSync: readonly NodeId[];
  readonly outdated: boolean;
  /** The sender's directories failed their check (copy-status.ts). Not durable. */
  readonly isCopyInvalid?: true | undefined;
  readonly isUnclean: boolean;
  readonly joining: NodeId | null;
  /** The epoch of the sender's open promotion request, or 0. */
  readonly asked: Epoch;
  readonly pairVote: PairVote | null;
  readonly pairDecision: PairDecision | null;
  readonly release: Release | null;
  /** The content of the replicated directories, which matters at the first start. */
  readonly data: "empty" | "hasData" | "unknown";
  /** The content of directories that are new to the module; omitted if there are none. */
  readonly addedData?: "empty" | "hasData" | undefined;
  readonly isStartWanted: boolean;
  /** The sender is stopping or blocked, so the primary should request its standing vote. */
  readonly isLeaving: boolean;
  /**
   * As secondary: although leaving, it receives until the primary has stopped. As primary: it has
   * heard that (node/module-stop.ts). Since 0.7.0.
   */
  readonly stopsWithPeer?: true | undefined;
  /** The sender has heard the receiver within `detectAfter`. */
  readonly hearsPeer: boolean;
  /** The witness has not answered the sender for `witnessAwayAfter`. */
  readonly witnessIsAway: boolean;
  /** As primary: requests the receiver's standing vote. Each request has a new id. */
  readonly standingVoteAsk: { readonly id: string; readonly epoch: Epoch } | null;
  /** As secondary: the request that the sender has durably answered with its standing vote. */
  readonly standingVoteGiven: { readonly id: string; readonly epoch: Epoch } | null;
  /** As primary: the receiver's standing vote is persisted, so the receiver may stop. */
  readonly isStandingVoteHeld: boolean;
  /** As secondary: resync is complete and the live stream of `epoch` is attached. */
  readonly isAttached: boolean;
  /** As secondary: the sender is following, with no blocking checker and no disk fault. */
  readonly isReady: boolean;
  /** The error of the sender's disk, or null. */
  readonly fault: string | null;
  /** The last maintenance that the sender knows of; omitted if there has been none. */
  readonly maintenance?: PublishedMaintenance | undefined;
  /** An operator forced the sender to be primary, and the witness has not recorded that yet. */
  readonly isForcedUnheard?: true | undefined;
  /** The sender's saved watermark, and the highest that it knows of the receiver. Since 0.3.0. */
  readonly marks?: readonly [own: Watermark, receiver: Watermark] | undefined;
  /** Omitted if no event is announced. */
  readonly notice?: MachineNotice | undefined;
  /** The application last failed to start or was unreachable here, so `defaultprim` does not return the role. */
  readonly hasFailedStart?: true | undefined;
  /** As secondary: its accounts have other ids than the owners of the files. Since 0.3.0. */
  readonly ownersDiffer?: true | undefined;
  /** As primary. No vote reads it (node-agent/modules/mirror/quorum/peer-application.ts). */
  readonly application?: PublishedApplication | undefined;
  /** As secondary of a module that switches over on a failed probe. No vote reads it. Since 0.4.0. */
  readonly probe?: PublishedProbe | undefined;
  /** The tie-breaker (node/tie-breaker.ts). Since 0.5.0. */
  readonly loan?: VoteLoan | undefined;
  /** Present while the sender has a `ChosenHistory`. Since 0.6.0, like the next two. */
  readonly replaces?: string | null | undefined;
  /** The sender accepts no resync until an operator has chosen a history. */
  readonly isDiverged?: true | undefined;
  /** Present while either node is diverged, unless the count is unknown. */
  readonly lone?: LoneWrites | undefined;
};

/** The primary requests and returns the vote, and the secondary lends it. */
export type VoteLoan = { readonly step: "requested" | "lent" | "returned"; readonly id: string };

export const hasLentVote = (peer: PeerState): boolean => peer.loan?.step === "lent";

export type PublishedProbe = {
  readonly isAnswered?: true | undefined;
  /** The endpoint and error of a failed probe that had succeeded before. */
  readonly failure?: string | undefined;
  /** Why the prober should not be given the role. */
  readonly unfit?: string | undefined;
  /** The prober has recently given up the role on a failed probe itself. */
  readonly hasSwitched?: true | undefined;
  /** While the probe fails: a digest of the prober's own firewall rules. Since 0.7.0. */
  readonly firewall?: string | undefined;
};
export const PROBE_TEXT_CHARS_MAX = 80;

export type PublishedApplication = {
  readonly isUp: boolean;
  readonly error?: string | undefined;
  /** The error precedes the start scripts, and a retry may clear it. */
  readonly isBlocked?: boolean | undefined;
  /** A machine's open TCP ports, at which clients wait after its next boot. Since 0.7.0. */
  readonly ports?: readonly number[] | undefined;
};
export const APPLICATION_PORTS_MAX = 64;
export const APPLICATION_ERROR_CHARS_MAX = 300;

/** Below this epoch, the peer neither serves, acknowledges writes nor grants leases. */
export const highestVotedEpochOf = (p: PeerState): Epoch =>
  Math.max(p.epoch, p.asked, p.pairVote?.terms.epoch ?? 0);

/** Limits the JSON of one published state. Exceeding it is a bug. */
export const PEER_STATE_BYTES_MAX = 1024;
