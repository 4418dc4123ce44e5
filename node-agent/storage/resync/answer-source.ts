/** The target's end of the channel: takes the source's messages in order, and says why it cannot. */
import { bootMs } from "../../platform/linux/clock.ts";
import { ChannelClosed, type RecordChannel } from "../transport/record-channel.ts";
import { RECORD_BYTES_MAX } from "./resync.ts";
import { Stop } from "./stop.ts";
import { FileFailure } from "./tree.ts";
import { decodeRecord, type Message, type TargetMessage, writeMessage } from "./wire.ts";
import { RecordWriter } from "./wire-bytes.ts";

const POLL_MS = 200;
const BATCH_BYTES = 4 * 1024 * 1024;
const BATCH_RECORDS = 32;
const LINGER_MS_MAX = 10_000;
/** The source may count millions of files, or wait for its bandwidth; a dead link closes sooner. */
const SILENT_MS_MAX = 30 * 60_000;

type Ports = { readonly channel: RecordChannel; readonly isCancelled: () => boolean };

export class SourceAnswerer {
  readonly #ports: Ports;
  readonly #writer = new RecordWriter(RECORD_BYTES_MAX);

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Calls `apply` for each message, until it returns true: that was the last. `prepare` sees whole batches first. */
  run(apply: (message: Message) => boolean, prepare?: (message: Message) => void): void {
    for (let isOver = false; !isOver; ) {
      const messages = prepare === undefined ? decode(this.#receive()) : this.#receiveBatch();
      applyBatch(messages, prepare, (message) => {
        isOver = this.#handle(message, apply) || isOver;
      });
    }
  }

  send(message: TargetMessage): void {
    writeMessage(this.#writer, message);
    this.#ports.channel.send(this.#writer.take());
  }

  /** The next record, and those that have arrived behind it. */
  #receiveBatch(): Message[] {
    const records: Uint8Array[] = [];
    let bytes = 0;
    for (let next: Uint8Array | null = this.#receive(); next !== null; ) {
      records.push(Buffer.from(next));
      bytes += next.length;
      next =
        bytes < BATCH_BYTES && records.length < BATCH_RECORDS
          ? this.#ports.channel.receive(0)
          : null;
    }
    return records.flatMap(decode);
  }

  #receive(): Uint8Array {
    const sinceMs = bootMs();
    while (bootMs() - sinceMs < SILENT_MS_MAX) {
      if (this.#ports.isCancelled()) throw new Stop({ kind: "cancelled" });
      const record = this.#ports.channel.receive(POLL_MS);
      if (record !== null) return record;
    }
    throw new Stop({ kind: "timedOut" });
  }

  #handle(message: Message, apply: (message: Message) => boolean): boolean {
    try {
      return apply(message);
    } catch (thrown) {
      if (thrown instanceof FileFailure) this.#report(thrown);
      throw thrown;
    }
  }

  /**
   * Tells the source why, and reads on until it has hung up: closing at once would throw away what
   * is still under way to it (a TCP reset). A closed link changes nothing about the failure.
   */
  #report({ errno, operation, place }: FileFailure): void {
    try {
      this.send({ kind: "fault", errno, operation, ...place });
      const sinceMs = bootMs();
      while (bootMs() - sinceMs < LINGER_MS_MAX) this.#ports.channel.receive(POLL_MS);
    } catch (thrown) {
      if (!(thrown instanceof ChannelClosed)) throw thrown;
    }
  }
}

/** What is prepared depends on `begin`, so the messages up to that one are applied first. */
export function applyBatch(
  messages: readonly Message[],
  prepare: ((message: Message) => void) | undefined,
  apply: (message: Message) => void,
): void {
  const start = messages.findLastIndex(({ kind }) => kind === "begin") + 1;
  for (const message of messages.slice(0, start)) apply(message);
  for (const message of messages.slice(start)) prepare?.(message);
  for (const message of messages.slice(start)) apply(message);
}

function decode(record: Uint8Array): readonly Message[] {
  const decoded = decodeRecord(record);
  if (!decoded.ok) throw malformed(decoded.error);
  return decoded.value;
}

export const malformed = (detail: string): Stop => new Stop({ kind: "malformed", detail });
