import { promisify } from "node:util";
import { gzip } from "node:zlib";
import {
  ANSWER_BYTES_MAX,
  INSPECTIONS,
  type NodeQuery,
  NodeRequest,
  QUERIES_PENDING_MAX,
  type QueryAnswer,
} from "#model/contract/agent/node-queries.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { InspectionQueue } from "./inspection-queue.ts";
import type { Handlers, NodeTask } from "./node-task.ts";

/** Resolves with false if the answer may not have arrived. */
type SendAnswer = (answer: QueryAnswer) => Promise<boolean>;
type Handle = (request: NodeRequest) => Promise<Buffer>;

/** How long a query's id is kept: longer than the control plane redelivers it. */
const DEDUPLICATION_MS = 30_000;

export const compress = (value: unknown): Promise<Buffer> => promisify(gzip)(JSON.stringify(value));

/**
 * Passes the control plane's questions (reads) and orders (changes) to their handlers. It runs one
 * at a time, so that a hung disk occupies at most one thread of the pool. Inspections can take
 * minutes, so they have a queue of their own.
 */
export class QueryDispatcher {
  readonly #handlers: Handlers<NodeRequest>;
  readonly #send: SendAnswer;
  readonly #knownIds = new Set<string>();
  #queue: Promise<void> = Promise.resolve();
  #queued = 0;
  readonly #inspections = new InspectionQueue<Buffer>();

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
    const request = NodeRequest.safeParse(query.question).data;
    const respond = async (handle: Handle): Promise<void> => {
      if (!this.#knownIds.has(id)) return;
      const answer = await this.#answer(id, request, handle);
      if (!this.#knownIds.has(id) || !(await this.#send(answer))) return;
      clearTimeout(expiry);
      this.#knownIds.delete(id);
    };
    if (request !== undefined && request.kind in INSPECTIONS) {
      const [key, question] = [query.resumeKey ?? id, JSON.stringify(request)];
      void respond(() => this.#inspections.run(key, question, () => this.#handle(request)));
    } else if (this.#queued < QUERIES_PENDING_MAX) {
      this.#queued += 1;
      this.#queue = this.#queue.then(async () => {
        await respond(this.#handle);
        this.#queued -= 1;
      });
    }
  }

  readonly #handle: Handle = async (request) => {
    // The compiler cannot relate a request's kind to the parameter of that kind's handler.
    const handle = this.#handlers[request.kind] as ((request: NodeRequest) => unknown) | undefined;
    return await compress((await handle?.(request)) ?? null);
  };

  async #answer(
    id: string,
    request: NodeRequest | undefined,
    handle: Handle,
  ): Promise<QueryAnswer> {
    if (request === undefined || this.#handlers[request.kind] === undefined)
      return { id, outcome: "unsupported" };
    try {
      const content = await handle(request);
      if (content.length > ANSWER_BYTES_MAX) {
        return { id, outcome: "failed", text: `the answer exceeds ${ANSWER_BYTES_MAX} bytes` };
      }
      return { id, outcome: "answered", content: content.toString("base64") };
    } catch (error) {
      return { id, outcome: "failed", text: describeError(error).slice(0, 500) };
    }
  }
}
