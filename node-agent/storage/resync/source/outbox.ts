/**
 * The source's end of the channel. It packs messages into records, and pipelines requests so that
 * both nodes read and hash in parallel. Outstanding responses stay below the 64 KiB that the channel
 * buffers, so the two sides cannot deadlock in `send`.
 */

import type { RecordChannel } from "../../transport/record-channel.ts";
import { WireWriter } from "../../transport/wire.ts";
import { Stop } from "../abort-run.ts";
import { RECORD_BYTES_MAX, type ResyncClock } from "../resync.ts";
import {
  decodeRecord,
  EXTRA_NAMES_MAX,
  type SourceMessage,
  type TargetMessage,
  writeMessage,
} from "../wire.ts";
import { HASH_BYTES, NAME_BYTES_MAX } from "../wire-entry.ts";
import type { Bandwidth } from "./bandwidth.ts";
import type { Pacer } from "./pacer.ts";
import type { Progress } from "./progress.ts";

/** Limits on requests in flight: their number, their responses' size, and the target's reads. */
const REQUESTS_MAX = 128;
const RESPONSE_BYTES_MAX = 40 * 1024;
const CONTENT_BYTES_MAX = 32 * 1024 * 1024;
/** Requests are sent at once until this many are in flight, and in batches after that. */
const EAGER_REQUESTS = 4;
const BATCH_BYTES = 16 * 1024;
/** Leaves room in a record for the longest message, a list (walk.ts). */
const FLUSH_BYTES = 384 * 1024;
const POLL_MS = 200;
const DATA_THREAD_POLL_MS_MAX = 16;
/** Allows for comparing a few times 32 MiB on a slow disk. */
const RESPONSE_MS_MAX = 120_000;
/** Allows for a syncfs(2) of a fully dirty page cache on a slow disk. */
const FINISH_MS_MAX = 1_800_000;

export type TargetResponse = Exclude<TargetMessage, { kind: "fault" }>;
type Pending =
  | {
      readonly kind: "request";
      readonly cost: Cost;
      readonly onResponse: (response: TargetResponse) => void;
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
  readonly #writer = new WireWriter(RECORD_BYTES_MAX);
  #pending: Pending[] = [];
  #requests = 0;
  #responseBytes = 0;
  #contentBytes = 0;
  /** Runs before each message with a file's hashes or attributes. It may call `post`. */
  beforeFileMessage: (() => void) | null = null;
  /** Null while the run must not yield to the application. */
  pacer: Pacer | null = null;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** Queues a message that has no response. It is sent before the next wait for a response. */
  post(message: SourceMessage): void {
    const { kind } = message;
    if (kind === "list" || kind === "ranges" || kind === "fileEnd" || kind === "defer")
      this.beforeFileMessage?.();
    if (this.#writer.length > FLUSH_BYTES) this.#flush();
    writeMessage(this.#writer, message);
  }

  /**
   * Sends a request. `onResponse` runs in request order, within a later `request`, `drain` or
   * `roundTrip`. It may call `post` and `after`, but not `request`.
   */
  request(message: SourceMessage, onResponse: (response: TargetResponse) => void): void {
    this.yieldToApplication();
    const cost = costOf(message);
    while (!this.#hasRoomFor(cost)) this.#awaitResponse(RESPONSE_MS_MAX);
    this.post(message);
    this.#pending.push({ kind: "request", cost, onResponse });
    this.#requests += 1;
    this.#responseBytes += cost.responseBytes;
    this.#contentBytes += cost.contentBytes;
    // Keep the target busy while the source prepares the next request.
    if (this.#requests <= EAGER_REQUESTS || this.#writer.length >= BATCH_BYTES) this.#flush();
  }

  #hasRoomFor({ responseBytes, contentBytes }: Cost): boolean {
    if (this.#requests === 0) return true;
    return (
      this.#requests < REQUESTS_MAX &&
      this.#responseBytes + responseBytes <= RESPONSE_BYTES_MAX &&
      this.#contentBytes + contentBytes <= CONTENT_BYTES_MAX
    );
  }

  after(run: () => void): void {
    if (this.#requests === 0) run();
    else this.#pending.push({ kind: "then", run });
  }

  drain(isEnough: () => boolean = () => false): void {
    while (this.#requests > 0 && !isEnough()) this.#awaitResponse(RESPONSE_MS_MAX);
    this.#flush();
  }

  roundTrip(message: SourceMessage): TargetResponse {
    this.drain();
    const responses: TargetResponse[] = [];
    this.request(message, (response) => responses.push(response));
    const waitsForDisk = ["finish", "checkpoint", "keep"].includes(message.kind);
    const timeoutMs = waitsForDisk ? FINISH_MS_MAX : RESPONSE_MS_MAX;
    while (responses[0] === undefined) this.#awaitResponse(timeoutMs);
    return responses[0];
  }

  #flush(): void {
    this.#stopIfCancelled();
    if (this.#writer.length === 0) return;
    const record = this.#writer.written;
    this.#writer.clear();
    this.#options.channel.send(record);
    this.countSent(record.length);
  }

  countSent(bytes: number): void {
    const { bandwidth, progress } = this.#options;
    progress.bytesSent += bytes;
    const waitMs = bandwidth.spend(bytes);
    this.rest(waitMs);
    this.pacer?.rested(waitMs);
    progress.tick();
  }

  yieldToApplication(): void {
    this.pacer?.pace((milliseconds) => this.#sleep(milliseconds));
  }

  /** Repeats a call to the data thread that depends on the live stream, until it returns a result. */
  poll<T>(attempt: () => T | null): T {
    const { clock } = this.#options;
    const sinceMs = clock.nowMs();
    for (let waitMs = 1; ; waitMs = Math.min(2 * waitMs, DATA_THREAD_POLL_MS_MAX)) {
      const result = attempt();
      if (result !== null) return result;
      if (clock.nowMs() - sinceMs > RESPONSE_MS_MAX) throw new Stop({ kind: "timedOut" });
      this.#sleep(waitMs);
    }
  }

  rest(waitMs: number): void {
    if (waitMs <= 0) return;
    this.#options.progress.whileWaiting("bandwidthLimit", () => this.#sleep(waitMs));
  }

  /** Sleeps in short intervals, to notice a cancellation. */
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

  #awaitResponse(timeoutMs: number): void {
    this.#flush();
    const response = this.#receive(timeoutMs);
    const next = this.#pending.shift();
    if (next?.kind !== "request") throw malformed("unsolicited response");
    this.#requests -= 1;
    this.#responseBytes -= next.cost.responseBytes;
    this.#contentBytes -= next.cost.contentBytes;
    next.onResponse(response);
    while (this.#pending[0]?.kind === "then") {
      const then = this.#pending.shift();
      if (then?.kind === "then") then.run();
    }
  }

  #receive(timeoutMs: number): TargetResponse {
    const { channel, clock, progress } = this.#options;
    const sinceMs = clock.nowMs();
    for (;;) {
      this.#stopIfCancelled();
      const record = channel.receive(POLL_MS);
      progress.waitsFor = record === null ? "target" : null;
      if (record !== null) return decodeResponse(record);
      progress.tick();
      if (clock.nowMs() - sinceMs > timeoutMs) throw new Stop({ kind: "timedOut" });
    }
  }
}

type Cost = {
  readonly responseBytes: number;
  readonly contentBytes: number;
};

const RESPONSE_HEAD_BYTES = 64;
const EXTRA_NAMES_BYTES_MAX = EXTRA_NAMES_MAX * (NAME_BYTES_MAX + 2);

function costOf(message: SourceMessage): Cost {
  switch (message.kind) {
    case "list": {
      const extraNamesBytes = message.ends ? EXTRA_NAMES_BYTES_MAX : 0;
      const hashed = message.entries.filter(({ hash }) => hash !== null);
      return {
        responseBytes: RESPONSE_HEAD_BYTES + message.entries.length + extraNamesBytes,
        contentBytes: hashed.reduce((sum, { meta }) => sum + meta.sizeBytes, 0),
      };
    }
    case "digestsAsked":
      return {
        responseBytes: RESPONSE_HEAD_BYTES + message.extents.length * (1 + HASH_BYTES),
        contentBytes: 0,
      };
    case "names":
      return { responseBytes: RESPONSE_HEAD_BYTES + message.names.length, contentBytes: 0 };
    case "ranges": {
      const hashed = message.items.filter(({ hash }) => hash !== null);
      return {
        responseBytes: RESPONSE_HEAD_BYTES + message.items.length,
        contentBytes: hashed.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0),
      };
    }
    default:
      return { responseBytes: RESPONSE_HEAD_BYTES, contentBytes: 0 };
  }
}

const malformed = (detail: string): Stop => new Stop({ kind: "malformed", detail });

/** The target sends one message per record. */
function decodeResponse(record: Uint8Array): TargetResponse {
  const decoded = decodeRecord(record);
  if (!decoded.ok) throw malformed(decoded.error);
  const [message, ...more] = decoded.value;
  if (message === undefined || more.length > 0) throw malformed("expected exactly one response");
  switch (message.kind) {
    case "fault": {
      const { errno, operation, tree, path } = message;
      const location = { tree, path: Uint8Array.from(path) };
      throw new Stop({ kind: "targetFault", errno, operation, location });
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
