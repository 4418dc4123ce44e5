/** Decides whether a node that gives up a module may still run its application as a plain service. */
import { type DurableState, hasOpenVote } from "../quorum/durable-state.ts";
import type { WitnessRecord } from "../quorum/record.ts";
import { isBelow, type Watermarks, watermarkOf } from "../quorum/watermarks.ts";
import type { Epoch, ModuleId, NodeId } from "../shared/ids.ts";

export type RemovalFacts = {
  /** The module continues on other nodes. */
  readonly isMoved: boolean;
  readonly isMirror: boolean;
  /** Null if the mirror's quorum state is missing or damaged. */
  readonly durable: DurableState | null;
  /** The witness's record at the uninstall. Absent if the control plane has not reported one. */
  readonly recorded?:
    | { readonly epoch: Epoch; readonly primary: NodeId; readonly leavesUnit?: boolean | undefined }
    | undefined;
  readonly bootId: string;
};

/** The application's units do not start on a node while this file exists there. */
export const retiredPath = (moduleId: ModuleId): string => `/etc/mirrorfarm/${moduleId}.retired`;

const MOVED = "the module has moved to other nodes";

/** A copy that a move has left behind lacks all later writes. `marker` is the text of `retiredPath`. */
export function retiredCopyRefusal(moduleId: ModuleId, marker: string): string | null {
  if (!marker.includes(MOVED)) return null;
  return (
    `this node has the old copy from before ${moduleId} was moved. Name the last primary with ` +
    `\`module start ${moduleId} --data-from NODE\`. To use the old copy anyway, first run on this node: rm ${retiredPath(moduleId)}`
  );
}

/** Null if this node keeps the service. A copy that may be outdated is retired. */
export function whyRetired(facts: RemovalFacts): string | null {
  const { durable, recorded } = facts;
  if (facts.isMoved) return MOVED;
  if (!facts.isMirror) return null;
  if (durable === null) return "this copy may be outdated";
  const { nodeId, inSync, joining } = durable;
  const { primary } =
    recorded !== undefined && recorded.epoch >= durable.epoch ? recorded : durable;
  if (primary !== null && primary !== nodeId) return `${primary} was the last primary`;
  if (durable.outdated) return "this copy is outdated";
  if (recorded !== undefined || primary === null) return null;
  const successor = [...inSync, joining].find((id) => id !== null && id !== nodeId);
  if (successor !== undefined) return `${successor} may have taken over or may still do so`;
  // A replaced or cloned machine gets no vote, and so never serves again.
  const hasNotResumed = durable.mayBeOld || durable.bootId !== facts.bootId;
  return durable.isStartWanted && hasNotResumed ? "another machine may have taken over" : null;
}

/**
 * A stop of the whole module leaves the peer able to take over. The last primary may end that, and
 * so keep the service, unless it has offered the role to the peer or has not run since its boot.
 */
export function mayExcludePeer(durable: DurableState, bootId: string): boolean {
  const isStopped = !durable.isStartWanted && durable.isStoppedCleanly && durable.bootId === bootId;
  const keepsRole = durable.released === null && !hasOpenVote(durable);
  const isCurrent = durable.primary === durable.nodeId && !durable.outdated;
  return isStopped && keepsRole && isCurrent && durable.inSync.length > 1;
}

/** The witness knows of no later primary, and of no write that this node's disk has forgotten. */
export function isLastPrimary(
  { nodeId, epoch, historyId }: DurableState,
  watermarks: Watermarks,
  record: WitnessRecord,
): boolean {
  const markOf = (marks?: Watermarks) => watermarkOf(marks, historyId, nodeId);
  const isSame = record.epoch === epoch && record.historyId === historyId;
  const isRestored = isBelow(markOf(watermarks), markOf(record.watermarks));
  return isSame && record.primary === nodeId && !isRestored;
}
