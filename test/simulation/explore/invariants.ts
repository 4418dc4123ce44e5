/**
 * Checks the guarantees of docs/internals/quorum.md in every state. The application writes
 * continuously, so every write that could be acknowledged is: the worst case for a later promotion.
 */

import { withCanonicalVoteRequests } from "./canonical-vote-requests.ts";
import type { Driver } from "./driver.ts";
import { type ExploredNode, isLinkUp, linkOf } from "./explored-node.ts";
import { NOW_MS } from "./explored-timers.ts";
import {
  dataPlaneOf,
  durableOf,
  IDS,
  type Id,
  peersOf,
  pruneRequests,
  servedEpoch,
  type World,
  withNode,
} from "./explored-world.ts";
import {
  type Holders,
  lacksWrites,
  withAckedWrite,
  withCachesDurable,
  withPrimary,
} from "./ledger.ts";
import { memo2 } from "./memo.ts";
import { InvariantViolation } from "./violation.ts";

/** S1 and S4 at the moment a node begins to serve. */
export function recordServed(w: World, id: Id, epochs: readonly number[]): World {
  let next = w;
  for (const epoch of epochs) {
    if (isUnprotected(next, id, epoch)) continue;
    const primary = next.ledger.primaries[epoch];
    if (primary !== undefined && primary !== id) {
      throw new InvariantViolation(`S1: epoch ${epoch} has two primaries`);
    }
    if (lacksWrites(next.ledger, id)) {
      throw new InvariantViolation(`S4: ${id} serves epoch ${epoch} and lacks acknowledged writes`);
    }
    next = { ...next, ledger: withPrimary(next.ledger, id, epoch) };
  }
  return next;
}

/**
 * A primary that was forced without the witness, or superseded by a force. The guarantees do not
 * cover its writes (see "Limits" in docs/internals/quorum.md).
 */
function isUnprotected(w: World, id: Id, epoch: number): boolean {
  return durableOf(w.nodes[id])?.forced !== null || epoch < w.ledger.forcedEpoch;
}

/**
 * Applies the automatic consequences of a move: closed connections are noticed, and writes are
 * acknowledged. `cannotCrash`: the budget allows no further crash.
 */
export function settle(driver: Driver, w: World, cannotCrash: boolean): World {
  let next = w;
  for (const id of IDS) for (const peer of peersOf(id)) next = breakLink(driver, next, id, peer);
  for (const id of IDS) next = acknowledge(next, id);
  if (driver.hasSharedClock) checkSingleServer(next);
  if (cannotCrash) next = { ...next, ledger: withCachesDurable(next.ledger) };
  return withCanonicalVoteRequests(pruneRequests(next));
}

/** S1: two nodes never serve at once, except after a force. */
function checkSingleServer(w: World): void {
  const serving = IDS.flatMap((id) => {
    const epoch = liveEpoch(w, id);
    return epoch === null || isUnprotected(w, id, epoch) ? [] : [`epoch ${epoch} of ${id}`];
  });
  if (serving.length < 2) return;
  throw new InvariantViolation(`S1: two may serve at once, ${serving.join(" and ")}`);
}

/** Marks a stream as broken once its other end is gone, before the decision learns of it. */
function breakLink(driver: Driver, w: World, id: Id, peerId: Id): World {
  const node = w.nodes[id];
  if (!isUp(node, peerId)) return w;
  if (linkOf(dataPlaneOf(w.nodes[peerId]), id) !== "none") return w;
  const broken = withNode(w, id, withBrokenLink(node, peerId));
  // A primary may notice much later. A secondary learns at once, as a delay changes nothing.
  if (node.kind === "dead" || node.shell.data.kind === "serve") return broken;
  return driver.apply(broken, id, `linkReported ${peerId}`, () => ({
    kind: "linkReported",
    peer: peerId,
  }));
}

const withBrokenLink = memo2((node: ExploredNode, peer: Id): ExploredNode => {
  const links = { ...dataPlaneOf(node)?.links, [peer]: "broken" } as const;
  if (node.kind === "live") return { ...node, shell: { ...node.shell, links } };
  return node.plane === null ? node : { ...node, plane: { ...node.plane, links } };
});

const isUp = (node: ExploredNode, peer: Id): boolean => isLinkUp(linkOf(dataPlaneOf(node), peer));

/** Acknowledges a write if every required peer is receiving the stream. */
function acknowledge(w: World, id: Id): World {
  const plane = dataPlaneOf(w.nodes[id]);
  if (plane === null || plane.isFenced || plane.data.kind !== "serve") return w;
  const { epoch, ackBy } = plane.data;
  if (isUnprotected(w, id, epoch)) return w;
  const peers = peersOf(id);
  if (!peers.every((peer) => !ackBy.includes(peer) || isReceiving(w, id, peer, epoch))) return w;
  const excluded = peers.filter((peer) => !ackBy.includes(peer));
  for (const peer of excluded) checkAckWithout(w, id, peer, epoch);
  const nodeIds = IDS.filter((n) => n === id || ackBy.includes(n));
  return { ...w, ledger: withAckedWrite(w.ledger, holders(IDS, nodeIds)) };
}

/** Ignores cuts, because a write and its acknowledgement may already have been in flight. */
function isReceiving(w: World, id: Id, peerId: Id, epoch: number): boolean {
  const [node, peer] = [w.nodes[id], w.nodes[peerId]];
  const data = dataPlaneOf(peer)?.data;
  const isFollowing = data?.kind === "follow" && data.epoch === epoch;
  return isFollowing && isUp(node, peerId) && isUp(peer, id);
}

const knownHolders = new Map<string, Holders>();

/** Returns the same object for the same nodes, as a memoization key. */
function holders(all: readonly Id[], nodeIds: readonly Id[]): Holders {
  const key = `${all.join()}:${nodeIds.join()}`;
  const known = knownHolders.get(key) ?? { all, nodeIds };
  knownHolders.set(key, known);
  return known;
}

/** S5: no write is acknowledged without a peer until that peer has durably left the set. */
function checkAckWithout(w: World, id: Id, peer: Id, epoch: number): void {
  const { record, ledger } = w;
  const isRecorded = record !== null && record.epoch === epoch && record.inSync.includes(peer);
  const durable = durableOf(w.nodes[peer]);
  if (isRecorded && durable?.outdated !== true && durable?.lentVote?.epoch !== epoch) {
    throw new InvariantViolation(`S5: ${id} acknowledges alone while ${peer} may be promoted`);
  }
  const newest = Math.max(0, ...Object.keys(ledger.primaries).map(Number));
  if (newest > epoch) {
    throw new InvariantViolation(
      `S5: ${id} acknowledges under epoch ${epoch} beside epoch ${newest}`,
    );
  }
}

/** The epoch in which a file operation would be answered now, given the node's leases. */
export function liveEpoch(w: World, id: Id): number | null {
  const node = w.nodes[id];
  const epoch = servedEpoch(node);
  if (node.kind === "dead" || epoch === null || node.shell.isFenced) return null;
  const { outputs } = node.state;
  const leases = Object.entries(node.shell.leases).filter(
    ([, lease]) => lease.epoch === epoch && lease.untilMs > NOW_MS,
  );
  const hasWitnessLease = (outputs?.witnessLeaseUntilMs ?? 0) > NOW_MS;
  const hasQuorum = outputs?.isStandingVoteHeld === true || hasWitnessLease || leases.length > 0;
  return hasQuorum ? epoch : null;
}
