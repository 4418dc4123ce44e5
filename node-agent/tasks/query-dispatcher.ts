import { promisify } from "node:util";
import { gzip } from "node:zlib";
import {
  ANSWER_BYTES_MAX,
  type NodeQuery,
  NodeRequest,
  QUERIES_PENDING_MAX,
  type QueryAnswer,
} from "#model/contract/agent/node-queries.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Handlers, NodeTask } from "./node-task.ts";

/** Resolves with false if the answer may not have arrived. */
type SendAnswer = (answer: QueryAnswer) => Promise<boolean>;

/** How long a query's id is kept: longer than the control plane redelivers it. */
const DEDUPLICATION_MS = 30_000;

export const compress = (value: unknown): Promise<Buffer> => promisify(gzip)(JSON.stringify(value));

/**
 * Passes the control plane's questions (reads) and orders (changes) to their handlers. It runs one
 * at a time, so that a hung disk occupies at most one thread of the pool.
 */
export class QueryDispatcher {
  readonly #handlers: Handlers<NodeRequest>;
  readonly #send: SendAnswer;
  readonly #knownIds = new Set<string>();
  #queue: Promise<void> = Promise.resolve();
  #queued = 0;

  constructor(tasks: readonly NodeTask[], send: SendAnswer) {
    this.#handlers = Object.assign(
      {},
      ...tasks.flatMap(({ questions, orders }) => [questions, orders]),
    );
    this.#send = send;
  }

  /** The queries that the next poll must not deliver again. */
  get known(): readonly string[] {
    return [...this.#knownIds];
  }

  take(query: NodeQuery): void {
    const { id } = query;
    if (this.#knownIds.has(id)) return;
    this.#knownIds.add(id);
    const expiry = setTimeout(() => this.#knownIds.delete(id), DEDUPLICATION_MS).unref();
    if (this.#queued >= QUERIES_PENDING_MAX) return;
    this.#queued += 1;
    this.#queue = this.#queue.then(async () => {
      const isSent = this.#knownIds.has(id) && (await this.#send(await this.#answer(query)));
      this.#queued -= 1;
      if (!isSent) return;
      clearTimeout(expiry);
      this.#knownIds.delete(id);
    });
  }

  async #answer({ id, question }: NodeQuery): Promise<QueryAnswer> {
    const parsed = NodeRequest.safeParse(question);
    if (!parsed.success) return { id, outcome: "unsupported" };
    try {
      // The compiler cannot relate a request's kind to the parameter of that kind's handler.
      const handle = this.#handlers[parsed.data.kind] as
        | ((request: NodeRequest) => unknown)
        | undefined;
      const content = await compress((await handle?.(parsed.data)) ?? null);
      if (content.length > ANSWER_BYTES_MAX) {
        return { id, outcome: "failed", text: `the answer exceeds ${ANSWER_BYTES_MAX} bytes` };
      }
      return { id, outcome: "answered", content: content.toString("base64") };
    } catch (error) {
      return { id, outcome: "failed", text: describeError(error).slice(0, 500) };
    }
  }
}
