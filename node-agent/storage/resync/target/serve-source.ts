/** The target's end of the channel: handles the source's messages in order; reports failures. */
import { bootMs } from "../../../platform/linux/clock.ts";
import { ChannelClosed, type RecordChannel } from "../../transport/record-channel.ts";
import { WireWriter } from "../../transport/wire.ts";
import { FileFailure } from "../../tree/tree.ts";
import { Stop } from "../abort-run.ts";
import { RECORD_BYTES_MAX } from "../resync.ts";
import { decodeRecord, type Message, type TargetMessage, writeMessage } from "../wire.ts";

const POLL_MS = 200;
const BATCH_BYTES = 4 * 1024 * 1024;
const BATCH_RECORDS = 32;
const LINGER_MS_MAX = 10_000;
/** Long, because the source may be counting files or throttled. A dead link closes sooner. */
const SILENT_MS_MAX = 30 * 60_000;

type Ports = { readonly channel: RecordChannel; readonly isCancelled: () => boolean };

export class SourceConnection {
  readonly #ports: Ports;
  readonly #writer = new WireWriter(RECORD_BYTES_MAX);

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Calls `apply` for each message until it returns true. `prepare` sees each batch first. */
  run(apply: (message: Message) => boolean, prepare?: (message: Message) => void): void {
    for (let isDone = false; !isDone;) {
      const messages = prepare === undefined ? decode(this.#receive()) : this.#receiveBatch();
      applyBatch(messages, prepare, (message) => {
        isDone = this.#handle(message, apply) || isDone;
      });
    }
  }

  send(message: TargetMessage): void {
    this.#writer.clear();
    writeMessage(this.#writer, message);
    this.#ports.channel.send(this.#writer.written);
  }

  #receiveBatch(): Message[] {
    const records: Uint8Array[] = [];
    let bytes = 0;
    for (let next: Uint8Array | null = this.#receive(); next !== null;) {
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

  /** Reports the failure, then lets the source close first: a reset could discard the report. */
  #report({ errno, operation, location }: FileFailure): void {
    try {
      this.send({ kind: "fault", errno, operation, ...location });
      const sinceMs = bootMs();
      while (bootMs() - sinceMs < LINGER_MS_MAX) this.#ports.channel.receive(POLL_MS);
    } catch (thrown) {
      if (!(thrown instanceof ChannelClosed)) throw thrown;
    }
  }
}

/** `prepare` depends on the `begin` message, so the messages up to it are applied first. */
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
