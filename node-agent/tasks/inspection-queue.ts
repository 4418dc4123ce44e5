/** Runs inspections one at a time, and keeps their results for the repetitions of a request. */
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";

/** A client that still waits repeats its request much sooner. */
const ABANDONED_MS = 120_000;
const ENTRIES_MAX = 64;

type Entry<T> = { readonly result: Promise<T>; expiry?: NodeJS.Timeout };

export class InspectionQueue<T> {
  readonly #entries = new Map<string, Entry<T>>();
  /** By question. Requests share only work that has not begun, so that no result predates its request. */
  readonly #waiting = new Map<string, Promise<T>>();
  #last: Promise<unknown> = Promise.resolve();

  /** The same `resumeKey` and `question` get the same result. */
  run(resumeKey: string, question: string, inspect: () => Promise<T>): Promise<T> {
    const key = `${resumeKey} ${question}`;
    const entry = this.#entries.get(key) ?? {
      result: this.#waiting.get(question) ?? this.#enqueue(question, inspect),
    };
    this.#remove(key);
    const [oldest = ""] = this.#entries.keys();
    if (this.#entries.size >= ENTRIES_MAX) this.#remove(oldest);
    entry.expiry = setTimeout(() => this.#remove(key), ABANDONED_MS).unref();
    this.#entries.set(key, entry);
    return entry.result;
  }

  #remove(key: string): void {
    clearTimeout(this.#entries.get(key)?.expiry);
    this.#entries.delete(key);
  }

  #enqueue(question: string, inspect: () => Promise<T>): Promise<T> {
    if (this.#waiting.size >= ENTRIES_MAX)
      return Promise.reject(new Error(`${ENTRIES_MAX} inspections are already waiting`));
    const result: Promise<T> = this.#last.then(() => {
      this.#waiting.delete(question);
      if ([...this.#entries.values()].some((entry) => entry.result === result))
        return bounded(inspect());
      throw new Error("the inspection timed out behind others");
    });
    this.#waiting.set(question, result);
    this.#last = result.catch(() => undefined);
    return result;
  }
}

function bounded<T>(work: Promise<T>): Promise<T> {
  const timeout = Promise.withResolvers<never>();
  const error = new Error("the inspection timed out: check the node's load and its network mounts");
  const timer = setTimeout(() => timeout.reject(error), WORK_MS_MAX).unref();
  return Promise.race([work, timeout.promise]).finally(() => clearTimeout(timer));
}
