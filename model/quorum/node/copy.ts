/** What a node may do, given the status of its copy (copy-status.ts). */
import type { BootMs } from "../../shared/ids.ts";
import type { CopyStatus } from "../copy-status.ts";
import { advisingForce, type Explanation } from "../explanation.ts";
import type { PeerState } from "../peer-state.ts";
import type { NodeEvent } from "../types.ts";
import { lastPrimary, livePeer } from "./facts.ts";
import { type NodeState, type Purpose, patch } from "./state.ts";

export function takeCopyStatus(
  s: NodeState,
  { status, data = s.data, loneCopy }: Extract<NodeEvent, { kind: "copyChecked" }>,
): NodeState {
  // A primary's copy has been accepted. Only a failure to mount it changes that.
  const isAccepted = s.role.kind === "leading" && status?.kind !== "unusable";
  return isAccepted
    ? s
    : patch(s, { copy: status, data, ...(loneCopy === undefined ? {} : { loneCopy }) });
}

/** The directories may be mounted and overwritten by a resync. */
export const mayReceive = ({ copy }: NodeState): boolean =>
  copy === null || copy.kind === "replaced" || copy.kind === "edited" || copy.kind === "added";

/** The copy may lack acknowledged writes, even if the in-sync set lists this node. */
export function isCopyInvalid({ copy, durable, config }: NodeState): boolean {
  if (copy === null || copy.kind === "checking" || copy.kind === "added") return false;
  return copy.kind !== "edited" || durable.primary !== config.self;
}

/** In every decision about a published state, an invalid copy counts as outdated. */
export const effectiveState = (state: PeerState): PeerState =>
  state.isCopyInvalid === true ? { ...state, outdated: true } : state;

/** Names only the nodes that could serve: an unreachable or outdated one would be waited for. */
export function copyChoiceText(s: NodeState, peer: PeerState | null): string {
  const { moduleId, self } = s.config;
  const areAllNew = s.durable.epoch === 0 || (s.copy?.kind === "added" && s.copy.areAllNew);
  const copies = [{ nodeId: self, outdated: s.durable.outdated }, ...(peer === null ? [] : [peer])];
  const able = copies.filter(({ outdated }) => areAllNew || !outdated).map(({ nodeId }) => nodeId);
  const [first = lastPrimary(s), second] = able.sort();
  const other = second === undefined ? "" : ` or \`--data-from ${second}\``;
  return `name the good copy with \`module start ${moduleId} --data-from ${first}\`${other}`;
}

/** An operator has yet to name a copy that can serve. */
export function awaitsCopyChoice({ role, dataFrom, durable, copy, config }: NodeState): boolean {
  if (role.kind !== "waiting") return false;
  const isUnable = durable.outdated && copy?.kind === "added" && !copy.areAllNew;
  return dataFrom === null || (dataFrom === config.self && isUnable);
}

/** Why the copy prevents this node from becoming primary; null if it does not. */
export function copyObstacle(
  s: NodeState,
  nowMs: BootMs,
): (Explanation & { cause?: "addedCopy" }) | null {
  const { copy, dataFrom, config } = s;
  if (copy === null) return null;
  if (copy.kind === "checking" || isCopyInvalid(s))
    return copy.kind === "edited" ? advisingForce(copy.reason) : { reason: copy.reason };
  if (copy.kind !== "added" || dataFrom === config.self) return null;
  if (dataFrom !== null) {
    const named = livePeer(s, dataFrom, nowMs);
    if (named?.outdated !== true || copy.areAllNew)
      return { reason: `${copy.reason}: waiting for ${dataFrom}, named as the good copy` };
    const reason = `${copy.reason} and ${dataFrom} cannot serve: ${copyChoiceText(s, named)}`;
    return { reason, advice: "dataFrom", cause: "addedCopy" };
  }
  for (const id of config.peers) {
    const peer = livePeer(s, id, nowMs);
    const added = peer?.addedData;
    if (added === "empty") continue;
    const cause = added === "hasData" ? `${id} has files there` : `${id} may have files there`;
    const connect = peer === null ? `start ${id} or check its heartbeats; if it is lost, ` : "";
    const reason = `${copy.reason} and ${cause}: ${connect}${copyChoiceText(s, peer)}`;
    return { reason, advice: "dataFrom", ...(added === "hasData" && { cause: "addedCopy" }) };
  }
  return null;
}

/** If every directory is new on every node, the chosen copy becomes primary even if outdated. */
export function freshStart(s: NodeState, nowMs: BootMs): Purpose | null {
  const { copy, dataFrom, config } = s;
  if (copy?.kind !== "added" || !copy.areAllNew || dataFrom !== config.self) return null;
  if (config.peers.some((id) => livePeer(s, id, nowMs)?.addedData === undefined)) return null;
  return {
    kind: "force",
    historyId: s.newHistoryId,
    by: "--data-from",
    reason: "all replicated directories are new",
    withoutWitness: false,
  };
}

/** The copy status of a new primary. If it is not null, the node steps down without serving. */
export function copyOfPrimary(s: NodeState, nowMs: BootMs): CopyStatus | null {
  if (s.copy?.kind === "checking" || s.copy?.kind === "unusable") return s.copy;
  const isForced = s.role.kind === "candidate" && s.role.purpose.kind === "force";
  return isForced || copyObstacle(s, nowMs) === null ? null : s.copy;
}
