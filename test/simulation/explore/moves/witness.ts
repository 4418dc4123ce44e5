/** Requests to the witness, and answers that are timely, late, lost or duplicated. */
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import { VERSION_NOW } from "../canonical.ts";
import type { Driver } from "../driver.ts";
import type { ExploredNode } from "../explored-node.ts";
import { answerTo, IDS, type Id, type World, withAnswer, withNode } from "../explored-world.ts";
import { isNetworkHealthy, isServedInSync, isServedWithCurrentCopies } from "../in-sync.ts";
import { Interner } from "../interner.ts";
import { memo } from "../memo.ts";
import { healWitness, isCut, type Offer, withCut } from "./move.ts";

export const requestOf = (w: World, id: Id): VoteRequest | null => {
  const node = w.nodes[id];
  return node.kind === "dead" ? null : (node.state.witness.pending?.request ?? null);
};

/** Whether the node's request can reach the witness, which then answers before any timeout. */
export const awaitsWitness = (w: World, id: Id): boolean =>
  !isCut(w, `${id}>w`) && requestOf(w, id) !== null;

export function witnessMoves(driver: Driver, w: World, id: Id, offer: Offer): void {
  const late = answerTo(w, id);
  if (late !== null) {
    offer(`the late answer reaches ${id}: ${late.kind}`, null, (from) =>
      deliverAnswer(driver, from, id, late),
    );
    return;
  }
  const request = requestOf(w, id);
  if (request === null) return;
  const healText = isCut(w, `${id}>w`) ? `${id} reaches the witness again, and ` : "";
  const text = `${healText}the witness answers ${id}'s ${request.kind}`;
  const sendVote = (from: World) => driver.sendVote(healWitness(from, id), request);
  offer(text, null, (from) => {
    const { world, answer } = sendVote(from);
    return deliverAnswer(driver, world, id, answer);
  });
  offer(`${text}, and the answer is late`, "strays", (from) => {
    const { world, answer } = sendVote(from);
    return withAnswer(world, id, answer);
  });
  offer(`${text}, and the answer is lost`, "lostReplies", (from) => {
    const requestId = request.id;
    return driver.apply(sendVote(from).world, id, "unanswered", () => ({
      kind: "unanswered",
      requestId,
    }));
  });
  offer(`the witness receives ${id}'s ${request.kind}, which is then retried`, "strays", (from) => {
    return driver.sendVote(from, request).world;
  });
}

/**
 * An idle node reads the record periodically. It may or may not have done so before the next fault,
 * but does eventually. If the record lists both nodes, the read changes nothing that matters, so it
 * is offered only when the budget resets.
 */
export function idleReads(driver: Driver, w: World, offer: Offer): void {
  if (!isNetworkHealthy(w) || !isServedWithCurrentCopies(w) || !IDS.every((id) => isIdle(w, id)))
    return;
  if (isServedInSync(w) && !driver.resetsWhenIdle) return;
  const behind = IDS.filter((id) => !hasCurrentRecord(w.nodes[id]));
  if (behind.length === 0) return;
  offer(`${behind.join(" and ")} reads the record`, null, (from) => {
    let next = from;
    for (const id of behind) next = withNode(next, id, withReadDue(next.nodes[id]));
    return next;
  });
}

/** The node's streams are attached, and it has no pending request. */
function isIdle(w: World, id: Id): boolean {
  const node = w.nodes[id];
  if (node.kind === "dead" || node.state.witness.pending !== null) return false;
  return Object.values(node.shell.links).every((link) => link === "live");
}

const hasCurrentRecord = (node: ExploredNode): boolean =>
  node.kind === "live" && node.state.witness.record?.known?.version === VERSION_NOW;

const withReadDue = memo((node: ExploredNode): ExploredNode => {
  if (node.kind === "dead") return node;
  const witness = { ...node.state.witness, lastAnswerMs: null };
  return { ...node, state: { ...node.state, witness } };
});

/** Both nodes are about to read the record, and neither reaches the witness. */
export function withoutWitness(w: World): World {
  const nodes = { a: withReadDue(w.nodes.a), b: withReadDue(w.nodes.b) };
  return withCut({ ...w, nodes }, ["a>w", "b>w"]);
}

function deliverAnswer(driver: Driver, w: World, id: Id, answer: VoteAnswer): World {
  const key = answerKey(answer);
  return driver.apply(withAnswer(w, id, null), id, key, () => ({ kind: "answered", answer }));
}

const answerKeys = new Interner<VoteAnswer>();
const answerKey = (answer: VoteAnswer): string => `answer ${answerKeys.idOf(answer)}`;
