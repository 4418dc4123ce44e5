/**
 * A request for a standing or lent vote has an id, which the peer repeats in its answer. Only the
 * equality of ids matters, so they are renumbered in their order of appearance in the world.
 */
import type { DurableState } from "#model/quorum/durable-state.ts";
import type { LeadingRole } from "#model/quorum/node/state.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import type { ExploredNode, ExploredState } from "./explored-node.ts";
import {
  durableOf,
  IDS,
  type Id,
  peersOf,
  type Strays,
  type World,
  withNode,
} from "./explored-world.ts";
import { memo, memo2 } from "./memo.ts";

type WithId = { readonly id: string } | null | undefined;

const stateOf = (w: World, id: Id): ExploredState | undefined => {
  const node = w.nodes[id];
  return node.kind === "live" ? node.state : undefined;
};

/** The open request to that peer. */
const voteRequestOf = (s: ExploredState | undefined, peer: Id): WithId =>
  s?.role.kind === "leading" ? s.role.secondaries[peer]?.voteRequest : null;

function loanRequestOf(s: ExploredState | undefined, peer: Id): WithId {
  const id = s?.role.kind === "leading" ? s.role.secondaries[peer]?.loanId : undefined;
  return id === undefined ? null : { id };
}

/** The ids of all requests by `id`, wherever they are stored. */
function idsOf(w: World, id: Id): readonly string[] {
  const own = stateOf(w, id);
  const occurrences = peersOf(id).flatMap((peerId): WithId[] => {
    const peer = stateOf(w, peerId);
    return [
      voteRequestOf(own, peerId),
      peer?.peers[id]?.state?.standingVoteAsk,
      // Only the prefix of a vote's id shows which node asked for it.
      peer?.voteGiven?.id.startsWith(id) === true ? peer.voteGiven : null,
      voteFor(id, own?.peers[peerId]?.state?.standingVoteGiven),
      w.strays.beats[`${id}>${peerId}`]?.state.standingVoteAsk,
      voteFor(id, w.strays.beats[`${peerId}>${id}`]?.state.standingVoteGiven),
      ...[
        loanRequestOf(own, peerId),
        durableOf(w.nodes[peerId])?.lentVote,
        peer?.peers[id]?.state?.loan,
        own?.peers[peerId]?.state?.loan,
        w.strays.beats[`${id}>${peerId}`]?.state.loan,
        w.strays.beats[`${peerId}>${id}`]?.state.loan,
      ].map((loan) => voteFor(id, loan)),
    ];
  });
  return [...new Set(occurrences.flatMap((n) => (n === null || n === undefined ? [] : [n.id])))];
}

const voteFor = (id: Id, vote: WithId): WithId => (vote?.id.startsWith(id) === true ? vote : null);

/** Drops standing votes whose request no longer exists anywhere, because they cannot be accepted. */
function withoutObsoleteVotes(w: World): World {
  let next = w;
  for (const id of IDS) {
    for (const peerId of peersOf(id)) {
      const own = stateOf(w, id);
      const peer = stateOf(w, peerId);
      const openIds = [
        voteRequestOf(own, peerId)?.id ?? null,
        peer?.peers[id]?.state?.standingVoteAsk?.id,
        w.strays.beats[`${id}>${peerId}`]?.state.standingVoteAsk?.id,
      ];
      const vote = voteFor(id, peer?.voteGiven)?.id;
      if (vote !== undefined && !openIds.includes(vote)) {
        next = withNode(next, peerId, withoutVote(next.nodes[peerId]));
      }
      const receivedVoteId = own?.peers[peerId]?.state?.standingVoteGiven?.id;
      if (receivedVoteId === undefined || openIds[0] === receivedVoteId) continue;
      next = withNode(next, id, withoutReceived(next.nodes[id], peerId));
    }
  }
  return next;
}

const withoutVote = memo((node: ExploredNode): ExploredNode => {
  if (node.kind === "dead") return node;
  const { outputs } = node.state;
  const published =
    outputs === null ? null : mapPublished(outputs, (p) => ({ ...p, standingVoteGiven: null }));
  return { ...node, state: { ...node.state, voteGiven: null, outputs: published } };
});

const withoutReceived = memo2((node: ExploredNode, from: Id): ExploredNode => {
  if (node.kind === "dead") return node;
  const peers = mapReceived(node.state.peers, (state) =>
    state.nodeId === from ? { ...state, standingVoteGiven: null } : state,
  );
  return { ...node, state: { ...node.state, peers } };
});

type Outputs = NonNullable<ExploredState["outputs"]>;

const mapPublished = (outputs: Outputs, to: (state: PeerState) => PeerState): Outputs => {
  const published = Object.entries(outputs.peerStates).map(([id, state]) => [id, to(state)]);
  return { ...outputs, peerStates: Object.fromEntries(published) };
};

const mapReceived = (
  peers: ExploredState["peers"],
  to: (state: PeerState) => PeerState,
): ExploredState["peers"] =>
  Object.fromEntries(
    Object.entries(peers).map(([id, view]) => [
      id,
      view.state === null ? view : { ...view, state: to(view.state) },
    ]),
  );

export function withCanonicalVoteRequests(original: World): World {
  const w = withoutObsoleteVotes(original);
  const names = new Map<string, string>();
  let isCanonical = true;
  for (const id of IDS) {
    idsOf(w, id).forEach((name, i) => {
      const to = `${id}.ask${i + 1}`;
      if (name !== to) isCanonical = false;
      names.set(name, to);
    });
  }
  if (isCanonical) return w;
  const rename = <N extends WithId>(n: N): N =>
    n === null || n === undefined ? n : { ...n, id: names.get(n.id) ?? n.id };
  const { a, b } = w.nodes;
  const nodes = { a: renamedNode(a, rename), b: renamedNode(b, rename) };
  return { ...w, nodes, strays: renamedStrays(w.strays, rename) };
}

type Rename = <N extends WithId>(n: N) => N;

const renamedState = (s: PeerState, rename: Rename): PeerState => ({
  ...s,
  standingVoteAsk: rename(s.standingVoteAsk),
  standingVoteGiven: rename(s.standingVoteGiven),
  ...(s.loan && { loan: rename(s.loan) }),
});

const renamedDurable = <D extends DurableState | null>(durable: D, rename: Rename): D =>
  durable?.lentVote === undefined ? durable : { ...durable, lentVote: rename(durable.lentVote) };

function renamedRole(role: LeadingRole, rename: Rename): LeadingRole {
  const secondaries = Object.entries(role.secondaries).map(([id, one]) => [
    id,
    {
      ...one,
      voteRequest: rename(one.voteRequest),
      ...(one.loanId && { loanId: rename({ id: one.loanId }).id }),
    },
  ]);
  return { ...role, secondaries: Object.fromEntries(secondaries) };
}

function renamedNode(node: ExploredNode, rename: Rename): ExploredNode {
  if (node.kind === "dead") return { ...node, durable: renamedDurable(node.durable, rename) };
  const { role, peers, outputs, voteGiven } = node.state;
  const renamed = (state: PeerState) => renamedState(state, rename);
  const state = {
    ...node.state,
    role: role.kind === "leading" ? renamedRole(role, rename) : role,
    peers: mapReceived(peers, renamed),
    voteGiven: rename(voteGiven),
    durable: renamedDurable(node.state.durable, rename),
    outputs: outputs === null ? null : mapPublished(outputs, renamed),
  };
  const shell = { ...node.shell, durable: renamedDurable(node.shell.durable, rename) };
  return { ...node, state, shell };
}

function renamedStrays(strays: Strays, rename: Rename): Strays {
  const beats = Object.entries(strays.beats).map(([wire, beat]) => [
    wire,
    { ...beat, state: renamedState(beat.state, rename) },
  ]);
  return { ...strays, beats: Object.fromEntries(beats) };
}
