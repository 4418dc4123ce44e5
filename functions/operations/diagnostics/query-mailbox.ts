/**
 * Queries to nodes and their answers are stored as records, because on Lambda the caller, the
 * node's poll and the node's answer reach three different processes. Nothing is written while there
 * is no query.
 */
import * as z from "zod/mini";
import {
  NodeQuery,
  type NodeRequest,
  QUERIES_PENDING_MAX,
  QueryAnswer,
} from "#model/contract/agent/node-queries.ts";
import { Count, Id, UnixMs } from "#model/contract/common.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { Collection } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { nodeTopic } from "../../state/signals.ts";

export type NodeKey = { readonly clusterId: string; readonly nodeId: string };

/** Answers rotate through this many records per node, which bounds uncollected answers. */
const SLOTS = 2 * QUERIES_PENDING_MAX;
/** Poll interval on Lambda, where signals do not cross processes. */
const POLL_MS = 150;

const Mailbox = z.object({
  count: Count,
  pending: z.array(z.extend(NodeQuery, { id: Id, slot: Count, expiresAtMs: UnixMs })),
});
type Mailbox = z.infer<typeof Mailbox>;

const mailboxes = (cp: ControlPlane) => new Collection(cp.records, "queries", Mailbox);
const answers = (cp: ControlPlane) => new Collection(cp.records, "query-answers", QueryAnswer);
const answerTopic = ({ clusterId, nodeId }: NodeKey): string => `answers/${clusterId}/${nodeId}`;
const unexpired = (cp: ControlPlane, mailbox: Mailbox | null | undefined): Mailbox["pending"] =>
  mailbox?.pending.filter(({ expiresAtMs }) => expiresAtMs > cp.clock.nowMs()) ?? [];

/** Offers a query to the node for `waitMs`. `key` names the record of its answer. */
export async function postQuery(
  cp: ControlPlane,
  node: NodeKey,
  question: NodeRequest,
  waitMs: number,
  resumeKey?: string,
): Promise<Result<{ id: string; key: string; expiresAtMs: number }, ApiFailure>> {
  const { clusterId, nodeId } = node;
  const id = cp.random.id("q");
  const expiresAtMs = cp.clock.nowMs() + waitMs;
  const posted = await mailboxes(cp).change(clusterId, nodeId, (current) => {
    const pending = unexpired(cp, current);
    if (pending.length >= QUERIES_PENDING_MAX) {
      return err(failure("tooMany", `${pending.length} queries are already waiting: try again`));
    }
    const count = (current?.count ?? 0) + 1;
    const query = { id, question, ...(resumeKey && { resumeKey }) };
    return ok({ count, pending: [...pending, { ...query, slot: count % SLOTS, expiresAtMs }] });
  });
  if (!posted.ok) return posted;
  cp.signals.notify(nodeTopic(clusterId, nodeId));
  const key = `${nodeId}/${posted.value.count % SLOTS}`;
  return ok({ id, key, expiresAtMs });
}

/** Sends a query and waits for its answer. Returns null after `waitMs`. */
export async function queryAndWait(
  cp: ControlPlane,
  node: NodeKey,
  question: NodeRequest,
  waitMs: number,
  signal: AbortSignal,
  resumeKey?: string,
): Promise<Result<QueryAnswer | null, ApiFailure>> {
  const posted = await postQuery(cp, node, question, waitMs, resumeKey);
  if (!posted.ok) return posted;
  const { clusterId } = node;
  const { id, key, expiresAtMs } = posted.value;
  for (;;) {
    const generation = cp.signals.generation(answerTopic(node));
    const found = await answers(cp).read(clusterId, key);
    if (found?.value.id === id) {
      await answers(cp).remove(clusterId, key, found.version);
      return ok(found.value);
    }
    const leftMs = expiresAtMs - cp.clock.nowMs();
    if (leftMs <= 0 || signal.aborted) return ok(null);
    if (cp.signals.isClosed) await new Promise<void>((done) => cp.timers.after(POLL_MS, done));
    else await cp.signals.wait(answerTopic(node), generation, leftMs, signal);
  }
}

export async function pendingQueries(cp: ControlPlane, node: NodeKey): Promise<NodeQuery[]> {
  return unexpired(cp, (await mailboxes(cp).read(node.clusterId, node.nodeId))?.value);
}

/** Ignores an answer that is late, repeated or was never requested from this node. */
export async function storeAnswer(
  cp: ControlPlane,
  node: NodeKey,
  answer: QueryAnswer,
): Promise<void> {
  const { clusterId, nodeId } = node;
  const mailbox = (await mailboxes(cp).read(clusterId, nodeId))?.value;
  const query = unexpired(cp, mailbox).find(({ id }) => id === answer.id);
  if (query === undefined) return;
  await answers(cp).change(clusterId, `${nodeId}/${query.slot}`, () => ok(answer));
  cp.signals.notify(answerTopic(node));
  await mailboxes(cp).change(clusterId, nodeId, (current) =>
    ok({
      count: current?.count ?? 0,
      pending: unexpired(cp, current).filter(({ id }) => id !== answer.id),
    }),
  );
}
