/**
 * The source's end of the channel: packs messages into records, keeps a few questions under way so
 * that both nodes read and hash at the same time, and hands each answer to whoever asked.
 *
 * What the answers under way may come to stays below the 64 KiB that the channel takes without the
 * reader's help: the two sides cannot block each other in `send`.
 */

import type { RecordChannel } from "../transport/record-channel.ts";
import type { Bandwidth } from "./bandwidth.ts";
import type { Pacer } from "./pacer.ts";
import type { Progress } from "./progress.ts";
import { RECORD_BYTES_MAX, type ResyncClock } from "./resync.ts";
import { Stop } from "./stop.ts";
import {
  decodeRecord,
  type SourceMessage,
  STRANGERS_MAX,
  type TargetMessage,
  writeMessage,
} from "./wire.ts";
import { RecordWriter } from "./wire-bytes.ts";
import { HASH_BYTES, NAME_BYTES_MAX } from "./wire-entry.ts";

/** Under way at once: many, where each is about one small file; few, where the target has to read. */
const QUESTIONS_MAX = 128;
const ANSWER_BYTES_MAX = 40 * 1024;
const CONTENT_BYTES_MAX = 32 * 1024 * 1024;
/** Until the target has so many to work on, each leaves at once; then they travel together. */
const EAGER_QUESTIONS = 4;
const TOGETHER_BYTES = 16 * 1024;
/** The longest message (a list, see source-walk.ts) fits into what a record has left below this. */
const FLUSH_BYTES = 384 * 1024;
const POLL_MS = 200;
const CORE_POLL_MS_MAX = 16;
/** Longest silence while the target compares at most a few times 32 MiB, on a slow disk. */
const ANSWER_MS_MAX = 120_000;
/** syncfs(2) on a slow disk with all of its memory dirty. */
const FINISH_MS_MAX = 1_800_000;

export type Answer = Exclude<TargetMessage, { kind: "fault" }>;
type Pending =
  | {
      readonly kind: "question";
      readonly cost: Cost;
      readonly answered: (answer: Answer) => void;
    }
  | { readonly kind: "then"; readonly run: () => void };

export type OutboxOptions = {
  readonly channel: RecordChannel;
  readonly bandwidth: Bandwidth;
  readonly clock: ResyncClock;
  readonly progress: Progress;
  readonly isCancelled: () => boolean;
};

export class Outbox {
  readonly #options: OutboxOptions;
  readonly #writer = new RecordWriter(RECORD_BYTES_MAX);
  #pending: Pending[] = [];
  #questions = 0;
  #answerBytes = 0;
  #contentBytes = 0;
  /** Runs before each message that describes what the source has read of a file. It may `post`. */
  beforeDescribing: (() => void) | null = null;
  /** Null while the run must not yield to the application. */
  pacer: Pacer | null = null;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Sends a message that has no answer, some time before the next answer is awaited. */
  post(message: SourceMessage): void {
    const { kind } = message;
    if (kind === "list" || kind === "ranges" || kind === "fileEnd" || kind === "defer")
      this.beforeDescribing?.();
    if (this.#writer.length > FLUSH_BYTES) this.#flush();
    writeMessage(this.#writer, message);
  }

  /**
   * Sends a question; `answered` runs later, in the order of the questions, from within `ask`,
   * `drain` or `settle`. It may `post` and `then`, but not `ask`.
   */
  ask(message: SourceMessage, answered: (answer: Answer) => void): void {
    this.yieldToApplication();
    const cost = costOf(message);
    while (!this.#hasRoomFor(cost)) this.#awaitAnswer(ANSWER_MS_MAX);
    this.post(message);
    this.#pending.push({ kind: "question", cost, answered });
    this.#questions += 1;
    this.#answerBytes += cost.answerBytes;
    this.#contentBytes += cost.contentBytes;
    // The target gets to work while the source prepares the next question.
    if (this.#questions <= EAGER_QUESTIONS || this.#writer.length >= TOGETHER_BYTES) this.#flush();
  }

  #hasRoomFor({ answerBytes, contentBytes }: Cost): boolean {
    if (this.#questions === 0) return true;
    return (
      this.#questions < QUESTIONS_MAX &&
      this.#answerBytes + answerBytes <= ANSWER_BYTES_MAX &&
      this.#contentBytes + contentBytes <= CONTENT_BYTES_MAX
    );
  }

  /** Runs after the answers to all questions asked so far have been handled. */
  after(run: () => void): void {
    if (this.#questions === 0) run();
    else this.#pending.push({ kind: "then", run });
  }

  /** Waits for every answer, or until `isEnough`. */
  drain(isEnough: () => boolean = () => false): void {
    while (this.#questions > 0 && !isEnough()) this.#awaitAnswer(ANSWER_MS_MAX);
    this.#flush();
  }

  /** Asks alone and waits: for the messages at the joints of a run. */
  settle(message: SourceMessage): Answer {
    this.drain();
    const answers: Answer[] = [];
    this.ask(message, (answer) => answers.push(answer));
    const flushes = ["finish", "checkpoint", "keep"].includes(message.kind);
    const patienceMs = flushes ? FINISH_MS_MAX : ANSWER_MS_MAX;
    while (answers[0] === undefined) this.#awaitAnswer(patienceMs);
    return answers[0];
  }

  #flush(): void {
    this.#stopIfCancelled();
    if (this.#writer.length === 0) return;
    const record = this.#writer.take();
    this.#options.channel.send(record);
    this.countSent(record.length);
  }

  /** Keeps the bandwidth limit. */
  countSent(bytes: number): void {
    const { bandwidth, progress } = this.#options;
    progress.bytesSent += bytes;
    const waitMs = bandwidth.spend(bytes);
    this.rest(waitMs);
    this.pacer?.rested(waitMs);
    progress.tick();
  }

  yieldToApplication(): void {
    this.#sleep(this.pacer?.takeRestMs() ?? 0);
  }

  /** Repeats a call to the core that depends on the live stream, until it returns a result. */
  poll<T>(attempt: () => T | null): T {
    const { clock } = this.#options;
    const sinceMs = clock.nowMs();
    for (let waitMs = 1; ; waitMs = Math.min(2 * waitMs, CORE_POLL_MS_MAX)) {
      const result = attempt();
      if (result !== null) return result;
      if (clock.nowMs() - sinceMs > ANSWER_MS_MAX) throw new Stop({ kind: "timedOut" });
      this.#sleep(waitMs);
    }
  }

  /** Waits for the sake of a limit. */
  rest(waitMs: number): void {
    if (waitMs <= 0) return;
    this.#options.progress.whileWaiting("bandwidthLimit", () => this.#sleep(waitMs));
  }

  /** In short pieces, so that a cancelled run ends soon even at a low rate. */
  #sleep(milliseconds: number): void {
    for (let left = milliseconds; left > 0; left -= POLL_MS) {
      this.#stopIfCancelled();
      this.#options.clock.sleepMs(Math.min(left, POLL_MS));
      this.#options.progress.tick();
    }
  }

  #stopIfCancelled(): void {
    if (this.#options.isCancelled()) throw new Stop({ kind: "cancelled" });
  }

  #awaitAnswer(patienceMs: number): void {
    this.#flush();
    const answer = this.#receive(patienceMs);
    const next = this.#pending.shift();
    if (next?.kind !== "question") throw malformed("unsolicited response");
    this.#questions -= 1;
    this.#answerBytes -= next.cost.answerBytes;
    this.#contentBytes -= next.cost.contentBytes;
    next.answered(answer);
    while (this.#pending[0]?.kind === "then") {
      const then = this.#pending.shift();
      if (then?.kind === "then") then.run();
    }
  }

  #receive(patienceMs: number): Answer {
    const { channel, clock, progress } = this.#options;
    const sinceMs = clock.nowMs();
    for (;;) {
      this.#stopIfCancelled();
      const record = channel.receive(POLL_MS);
      progress.waitsFor = record === null ? "target" : null;
      if (record !== null) return answerIn(record);
      progress.tick();
      if (clock.nowMs() - sinceMs > patienceMs) throw new Stop({ kind: "timedOut" });
    }
  }
}

type Cost = {
  /** What the answer may come to, with all that seals it. */
  readonly answerBytes: number;
  /** What the target reads for it. */
  readonly contentBytes: number;
};

const ANSWER_HEAD_BYTES = 64;
/** Names that only the target has: see `STRANGERS_MAX`. */
const STRANGERS_BYTES_MAX = STRANGERS_MAX * (NAME_BYTES_MAX + 2);

function costOf(message: SourceMessage): Cost {
  switch (message.kind) {
    case "list": {
      const strangers = message.ends ? STRANGERS_BYTES_MAX : 0;
      const hashed = message.entries.filter(({ hash }) => hash !== null);
      return {
        answerBytes: ANSWER_HEAD_BYTES + message.entries.length + strangers,
        contentBytes: hashed.reduce((sum, { meta }) => sum + meta.sizeBytes, 0),
      };
    }
    case "digestsAsked":
      return {
        answerBytes: ANSWER_HEAD_BYTES + message.extents.length * (1 + HASH_BYTES),
        contentBytes: 0,
      };
    case "names":
      return { answerBytes: ANSWER_HEAD_BYTES + message.names.length, contentBytes: 0 };
    case "ranges": {
      const hashed = message.items.filter(({ hash }) => hash !== null);
      return {
        answerBytes: ANSWER_HEAD_BYTES + message.items.length,
        contentBytes: hashed.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0),
      };
    }
    default:
      return { answerBytes: ANSWER_HEAD_BYTES, contentBytes: 0 };
  }
}

const malformed = (detail: string): Stop => new Stop({ kind: "malformed", detail });

/** The target sends one message a record. */
function answerIn(record: Uint8Array): Answer {
  const decoded = decodeRecord(record);
  if (!decoded.ok) throw malformed(decoded.error);
  const [message, ...more] = decoded.value;
  if (message === undefined || more.length > 0) throw malformed("expected exactly one response");
  switch (message.kind) {
    case "fault": {
      const { errno, operation, tree, path } = message;
      const place = { tree, path: Uint8Array.from(path) };
      throw new Stop({ kind: "targetFault", errno, operation, place });
    }
    case "welcome":
    case "record":
    case "answer":
    case "listed":
    case "digests":
    case "cursor":
    case "entry":
    case "bytes":
    case "passDone":
    case "finished":
      return message;
    default:
      throw malformed("unexpected request from the secondary");
  }
}
