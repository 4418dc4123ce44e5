import type { NodeId, UnixMs } from "../shared/ids.ts";
import { utcText } from "../shared/utc-text.ts";
import { copyUncertainty, syncModeUncertainty } from "./copy-evidence.ts";

/**
 * The data that a forced promotion may lose. It is reported from recorded facts or as unknown, and
 * is never estimated.
 *
 * Two timestamps bound the start of the loss, and the earlier one counts. Both precede the first
 * write that the copy lacks: the node's own, from its standing vote, and the witness's, from
 * recording a set without the node. An unreachable node may have voted after its last report, so
 * that report's time counts too. The amount comes from the last report of the node that continued alone.
 */
export type PossibleLoss = {
  /** `none`: the copy has every acknowledged write. `lossSince`: it lacks those after `sinceMs`. */
  readonly kind: "none" | "since" | "unknown";
  readonly sinceMs: UnixMs | null;
  /** File changes and bytes written by the node that continued alone, as of its last report. */
  readonly changes: number | null;
  readonly bytes: number | null;
  /** The time of that report. */
  readonly asOfMs: UnixMs | null;
  /** The assessment as a message for the operator. */
  readonly text: string;
};

/** All times must be on the same clock. */
export type LossFacts = {
  readonly node: NodeId;
  /** The witness's record, or the node's own knowledge if the witness is unreachable. */
  readonly record: {
    readonly inSync: readonly NodeId[];
    readonly primary?: NodeId;
    readonly historyId: string | null;
    /** When the witness recorded a set without this node; null if unknown. */
    readonly leftAtMs: UnixMs | null;
  } | null;
  /** The node's last report of its own copy; null if it has never reported. */
  readonly own: {
    readonly epoch: number;
    readonly historyId: string | null;
    readonly outdated: boolean;
    readonly isUnclean: boolean;
    /** A `CopyEvidence`, and the module's `<rfs sync>`; a stored report may have neither. */
    readonly copy?: string | undefined;
    readonly sync?: string | undefined;
    /** The primary may have continued alone on this node's vote, unknown to the witness. */
    readonly hasLentVote?: boolean | undefined;
    /** A comparison found that the copy differs from the primary's. */
    readonly differs?: boolean;
    /** A resync did not finish, so the copy mixes old, new and partial files. */
    readonly isHalfWritten?: boolean;
    /** When that resync began, if the copy can be rolled back to its earlier state. */
    readonly fallbackAtMs?: UnixMs | undefined;
    /** When the node gave its standing vote. */
    readonly outdatedSinceMs: UnixMs | null;
    readonly reportedAtMs?: UnixMs;
    /** The node has stopped reporting, and may have given a standing vote since. */
    readonly isUnreachable?: boolean;
  } | null;
  /** The changes that other nodes made without this one, as of their last reports. */
  readonly alone: readonly {
    readonly nodeId: NodeId;
    readonly changes: number;
    readonly bytes: number;
    readonly asOfMs: UnixMs;
  }[];
};

const NO_DETAILS = { sinceMs: null, changes: null, bytes: null, asOfMs: null } as const;
const unknown = (text: string): PossibleLoss => ({ ...NO_DETAILS, kind: "unknown", text });

const unknownBecause = (uncertainty: string): PossibleLoss =>
  unknown(`Possible data loss is unknown: ${uncertainty}.`);

type ReportedCopy = NonNullable<LossFacts["own"]>;

/** For a copy whose quorum state and timestamps say nothing about its files; otherwise null. */
function alteredCopy(node: NodeId, own: ReportedCopy): PossibleLoss | null {
  if (own.isHalfWritten === true) return unfinishedResyncLoss(node);
  if (own.differs === true) return unknownBecause("a comparison found that the copies differ");
  const uncertainty =
    own.copy === "replaced" || own.copy === "edited" ? copyUncertainty(node, own.copy) : null;
  return uncertainty === null ? null : unknownBecause(uncertainty);
}

/** The recorded time bounds the loss only if the copy had every write until then. */
function withCaveat(loss: PossibleLoss, node: NodeId, own: ReportedCopy): PossibleLoss {
  const uncertainty = copyUncertainty(node, own.copy) ?? syncModeUncertainty(node, own.sync);
  if (uncertainty === null) return loss;
  return {
    ...loss,
    text: `${loss.text} Whether it lacks earlier writes is unknown: ${uncertainty}.`,
  };
}

/** A copy that is rolled back to its state before a resync loses what it lacked at that time. */
function afterRollback(
  own: ReportedCopy,
  lossOf: (own: ReportedCopy) => PossibleLoss,
): PossibleLoss {
  if (own.fallbackAtMs === undefined) return lossOf(own);
  const loss = lossOf({ ...own, isHalfWritten: false });
  const rollback = `The copy returns to its consistent state from before the unfinished resync of ${utcText(own.fallbackAtMs)}.`;
  return { ...loss, text: `${rollback} ${loss.text}` };
}

export function possibleLoss(facts: LossFacts): PossibleLoss {
  const { node, own, record } = facts;
  if (own === null) return unknown(`${node} has never reported: possible data loss is unknown.`);
  if (
    own.fallbackAtMs !== undefined &&
    own.epoch > 0 &&
    record !== null &&
    own.historyId !== record.historyId
  ) {
    return unknown(
      `The copy on ${node} returns to its consistent state from before the last restore or forced promotion. ` +
        "This undoes that operation, and loses all writes since.",
    );
  }
  return afterRollback(own, (copy) => recordedLoss(facts, copy));
}

function recordedLoss({ node, record, alone }: LossFacts, own: ReportedCopy): PossibleLoss {
  const altered = alteredCopy(node, own);
  if (altered !== null) return altered;
  if (record === null) return unknown("No quorum record exists: possible data loss is unknown.");
  if (own.historyId === null && record.primary === node) {
    return unknownBecause(
      `${node} was the last primary, but has lost its quorum state. If it has its original data disk, it has every flushed write`,
    );
  }
  if (own.epoch === 0 || own.historyId === null) {
    return unknown(`The quorum state of ${node} is new or lost: possible data loss is unknown.`);
  }
  if (own.historyId !== record.historyId) {
    return unknown(`The copy on ${node} has diverged: possible data loss is unknown.`);
  }
  if (record.inSync.includes(node) && !own.outdated) {
    if (own.isUnclean) {
      return unknown(
        `${node} crashed and lost any writes not flushed to disk: possible data loss is unknown.`,
      );
    }
    if (own.hasLentVote === true) return lentVoteLoss(node);
    if (own.isUnreachable === true) {
      return unknown(
        `${node} was in sync at its last report but is now unreachable: possible data loss is unknown.`,
      );
    }
    const uncertainty =
      copyUncertainty(node, own.copy) ??
      (record.primary === node ? null : syncModeUncertainty(node, own.sync));
    if (uncertainty !== null) return unknownBecause(uncertainty);
    const set = record.inSync.join(", ");
    return {
      ...NO_DETAILS,
      kind: "none",
      text: `${node} is in the in-sync set {${set}}: no data loss.`,
    };
  }
  const timestamps = [own.outdatedSinceMs, record.leftAtMs].filter((at) => at !== null);
  if (timestamps.length === 0) {
    return unknown(
      `${node} may lack acknowledged writes; the time it was last in sync is unknown.`,
    );
  }
  const lastInSyncReport = own.outdated || own.reportedAtMs === undefined ? [] : [own.reportedAtMs];
  return withCaveat(
    lossSince(node, Math.min(...timestamps, ...lastInSyncReport), alone),
    node,
    own,
  );
}

const lentVoteLoss = (node: NodeId): PossibleLoss =>
  unknownBecause(
    `${node} was in sync at last contact, but the tie-breaker allowed the primary to continue without it. No lease limits that vote, so the primary may still be serving`,
  );

const unfinishedResyncLoss = (node: NodeId): PossibleLoss =>
  unknown(
    `The copy on ${node} is inconsistent because its resync did not finish. It mixes old and new ` +
      "files: possible data loss is unknown.",
  );

function lossSince(node: NodeId, sinceMs: UnixMs, alone: LossFacts["alone"]): PossibleLoss {
  const what = `${node} may lack writes acknowledged after ${utcText(sinceMs)}`;
  // An earlier report says nothing about the changes after `sinceMs`.
  const [report] = alone.filter((one) => one.asOfMs >= sinceMs && one.changes > 0);
  if (report === undefined) {
    return { ...NO_DETAILS, kind: "since", sinceMs, text: `${what}; the amount is unknown.` };
  }
  const { nodeId, changes, bytes, asOfMs } = report;
  const amount = `${changes} changes (${bytes} bytes written)`;
  const text = `${what}: as of ${utcText(asOfMs)}, ${nodeId} had made ${amount} alone.`;
  return { kind: "since", sinceMs, changes, bytes, asOfMs, text };
}

/** The data nodes that have left the recorded set, with the time on the witness's clock. */
export type Leavers = readonly { readonly nodeId: NodeId; readonly atMs: UnixMs }[];

type Recorded = {
  readonly inSync: readonly NodeId[];
  readonly storeId: string;
  readonly isRecovering: boolean;
};

/**
 * Stored beside the witness's record. The time is known only if the witness itself shrank the set.
 * An adopted or rebuilt set shrank at an unknown earlier time.
 */
export function leaversAfter(
  leavers: Leavers,
  previous: Recorded | null,
  now: Recorded,
  isAdopted: boolean,
  nowMs: UnixMs,
): Leavers {
  const isShrunkByWitness =
    previous?.storeId === now.storeId && !previous.isRecovering && !isAdopted;
  if (!isShrunkByWitness) return [];
  const left = previous.inSync.filter((nodeId) => !now.inSync.includes(nodeId));
  const known = leavers.filter(({ nodeId }) => !now.inSync.includes(nodeId));
  return [...known, ...left.map((nodeId) => ({ nodeId, atMs: nowMs }))];
}

/**
 * The assessment from a node's own state, for when no other voter is reachable. Membership in the
 * last known in-sync set proves nothing, because the peer may have continued alone since.
 */
export function localPossibleLoss(node: NodeId, own: ReportedCopy): PossibleLoss {
  return afterRollback(own, (copy) => lossFromLocalState(node, copy));
}

function lossFromLocalState(node: NodeId, own: ReportedCopy): PossibleLoss {
  const altered = alteredCopy(node, own);
  if (altered !== null) return altered;
  if (own.outdatedSinceMs !== null) {
    return withCaveat(lossSince(node, own.outdatedSinceMs, []), node, own);
  }
  if (own.outdated || own.epoch === 0) {
    return unknown(
      `${node} may lack acknowledged writes; the time it was last in sync is unknown.`,
    );
  }
  if (own.hasLentVote === true) return lentVoteLoss(node);
  const heard = `${node} was in sync at last contact`;
  return unknown(
    `${heard}, but another node may have continued without it: possible data loss is unknown.`,
  );
}
