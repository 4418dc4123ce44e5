/** Compresses the recorder's batches and writes them to the spool, so that the data thread need not. */
import { workerData } from "node:worker_threads";
import { describeError } from "#model/shared/describe-error.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import type { Trailer } from "./segment.ts";
import {
  type FromSpool,
  QUEUED_BYTES_MAX,
  type SpoolLink,
  type ToSpool,
  WORD,
} from "./spool-messages.ts";
import { SpoolWriter } from "./spool-writer.ts";

export type SpoolStart = SpoolLink & {
  readonly folder: string;
  readonly bytesMax: number;
  readonly trees: Pick<Trailer, "directories">;
};

/** The first segment is short, because it shows whether the log continues its predecessor. */
const FIRST_SEGMENT_MS = 1_000;

const { port, words, folder, bytesMax, trees }: SpoolStart = workerData;
let writer: SpoolWriter | null = null;
let dueAtMs = 0;

function append(bytes: ArrayBuffer, toMs: number): void {
  const queuedBytes = Atomics.sub(words, WORD.queuedBytes, bytes.byteLength);
  // A bulk write can be faster than the compression.
  writer?.append(new Uint8Array(bytes), toMs, queuedBytes < QUEUED_BYTES_MAX / 4);
  // Frees the memory now, instead of at the next garbage collection.
  bytes.transfer(0);
  if (writer === null || (bootMs() < dueAtMs && !writer.isSegmentFull)) return;
  dueAtMs = bootMs() + Atomics.load(words, WORD.segmentMs);
  writer.finishSegment();
}

function handle(message: ToSpool): void {
  switch (message.kind) {
    case "start": {
      const { id, fromMs, follows } = message;
      writer = new SpoolWriter(folder, bytesMax, { id, fromMs, follows, ...trees });
      dueAtMs = bootMs() + FIRST_SEGMENT_MS;
      return;
    }
    case "records":
      append(message.bytes, message.toMs);
      return;
    case "end":
      writer?.finishSegment(message.end);
      writer = null;
      return;
    case "close":
      port.close();
  }
}

port.on("message", (message: ToSpool) => {
  try {
    handle(message);
  } catch (error) {
    const failed = writer;
    writer = null;
    port.postMessage({ id: failed?.id ?? "", reason: describeError(error) } satisfies FromSpool);
    failed?.abandon();
  }
});
