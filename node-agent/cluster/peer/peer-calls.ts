/** Requests to the peer's agent, over the link. */
import * as z from "zod/mini";
import { describeError } from "#model/shared/describe-error.ts";
import type { PeerLink } from "./link.ts";

const REQUEST = "request";
const RESPONSE = "response";
const REQUESTS_MAX = 16;

const Message = z.object({
  id: z.string(),
  body: z.optional(z.unknown()),
  error: z.optional(z.string()),
});

const Kind = z.object({ kind: z.string() });

type Link = Pick<PeerLink, "send" | "onMessage" | "onSessionUp">;

/** The request may succeed if it is repeated. */
export class PeerUnavailable extends Error {}

export class PeerCalls {
  /** Its result must fit one frame of the link. Null: there is nothing to answer with. */
  answer: (request: unknown) => Promise<unknown> = async () => null;
  /** Each replaces `answer` for the requests of its `kind`. */
  readonly answers = new Map<unknown, PeerCalls["answer"]>();
  readonly #link: Link;
  readonly #pending = new Map<string, PromiseWithResolvers<unknown>>();
  #answering = 0;

  constructor(link: Link) {
    this.#link = link;
    link.onSessionUp(() => {
      for (const { reject } of this.#pending.values())
        reject(new PeerUnavailable("the link was interrupted"));
    });
    link.onMessage(({ topic, body }) => {
      const message =
        topic === REQUEST || topic === RESPONSE ? Message.safeParse(body).data : undefined;
      if (message === undefined) return;
      if (topic === REQUEST) void this.#respond(message.id, message.body);
      else if (message.error === undefined) this.#pending.get(message.id)?.resolve(message.body);
      else this.#pending.get(message.id)?.reject(new Error(message.error));
    });
  }

  /** `id` must not repeat, even after a restart. `deadline` ends the wait. */
  async call(id: string, body: unknown, deadline: AbortSignal): Promise<unknown> {
    if (!this.#link.send(REQUEST, { id, body })) throw new PeerUnavailable("the link is down");
    const pending = Promise.withResolvers<unknown>();
    const giveUp = (): void => pending.reject(new PeerUnavailable("it does not answer"));
    deadline.addEventListener("abort", giveUp);
    this.#pending.set(id, pending);
    try {
      return await pending.promise;
    } finally {
      deadline.removeEventListener("abort", giveUp);
      this.#pending.delete(id);
    }
  }

  async #respond(id: string, request: unknown): Promise<void> {
    this.#answering += 1;
    try {
      if (this.#answering > REQUESTS_MAX) throw new Error("too many requests");
      const answer = this.answers.get(Kind.safeParse(request).data?.kind) ?? this.answer;
      if (!this.#link.send(RESPONSE, { id, body: await answer(request) }))
        throw new Error("the response could not be sent");
    } catch (error) {
      this.#link.send(RESPONSE, { id, error: describeError(error).slice(0, 500) });
    } finally {
      this.#answering -= 1;
    }
  }
}
