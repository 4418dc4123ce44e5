/**
 * Feeds tampered and invalid streams to a secondary. It must apply only complete operations of the
 * followed epoch, once and in order, and nothing after the first invalid byte.
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import { ReceiverOrder } from "#model/replication/receiver-order.ts";
import { bound, cases } from "#model/testing/length.ts";
import { fc } from "#model/testing/random-cases.ts";
import { POLLIN } from "../../platform/linux/poll.ts";
import type { Network } from "../../platform/linux/socket-port.ts";
import { recordOf } from "../engine/testing/records.ts";
import type { Operation } from "../operation.ts";
import { RECORD_BYTES_MAX, Sealer } from "../transport/sealed-stream.ts";
import { WireWriter } from "../transport/wire.ts";
import { encodeFrame } from "./frame.ts";
import { LiveConnection } from "./live-connection.ts";
import { Receiver } from "./receiver.ts";

const EPOCH = 7;
const key = randomBytes(32);
const replyKey = randomBytes(32);

class TestSecondary {
  readonly applied: number[] = [];
  lostBecause: string | null = null;
  #arrived: Buffer = Buffer.alloc(0);
  readonly #live: LiveConnection;

  constructor() {
    const order = new ReceiverOrder();
    order.follow(EPOCH);
    order.beginResync(EPOCH, "one");
    order.openStream(EPOCH, "one");
    const receiver = new Receiver({
      order,
      applier: {
        apply: (operation: Operation) => {
          if (operation.kind === "truncate") this.applied.push(operation.sizeBytes);
          return 0;
        },
        files: { hold: () => 9, releaser: () => () => undefined },
      },
      blocking: { submit: () => true },
      onFault: (_, detail) => {
        throw new Error(`nothing fails here: ${detail}`);
      },
    });
    this.#live = new LiveConnection({
      network: this.#network(),
      take: (decoded) => {
        const taken = receiver.take(decoded);
        return taken.ok ? null : taken.error.reason;
      },
      onBatch: () => receiver.finishBatch(),
      onLost: (reason) => {
        this.lostBecause = reason;
        this.#live.close();
      },
    });
    this.#live.open({ fd: 5, sendKey: replyKey, receiveKey: key, capabilities: [] });
    receiver.use(this.#live);
    receiver.begin(0);
  }

  /** Delivers chunks of at most `pieceBytes` until the connection is closed. */
  feed(bytes: Buffer, pieceBytes: number): void {
    for (let at = 0; at < bytes.length && this.lostBecause === null;) {
      this.#arrived = bytes.subarray(at, at + pieceBytes);
      at += this.#arrived.length;
      while (this.#arrived.length > 0 && this.lostBecause === null) this.#live.onReady(POLLIN);
    }
  }

  #network(): Network {
    const never = (): never => {
      throw new Error("not used by an established connection");
    };
    return {
      connectTo: never,
      connectError: never,
      acceptFrom: never,
      tune: never,
      randomBytes,
      resetOnClose: () => undefined,
      close: () => undefined,
      send: (_, data) => data.length,
      receive: (_, into, length) => {
        const chunk = this.#arrived.subarray(0, length);
        into.set(chunk);
        this.#arrived = this.#arrived.subarray(chunk.length);
        return chunk.length;
      },
    };
  }
}

function secondaryFedWith(chunks: readonly Buffer[], pieceBytes: number): TestSecondary {
  const secondary = new TestSecondary();
  secondary.feed(Buffer.concat(chunks), pieceBytes);
  return secondary;
}

type Header = { readonly epoch: number; readonly sequence: number };

/** Operation n truncates a file to n bytes, which identifies it once applied. */
function frames(headers: readonly Header[]): Buffer {
  const writer = new WireWriter(64);
  for (const { epoch, sequence } of headers) {
    const operation = { kind: "truncate", id: 5, sizeBytes: sequence } as const;
    encodeFrame(writer, epoch, { kind: "operation", sequence, operation, isAwaited: true });
  }
  return writer.take();
}

const sealAll = (plaintexts: readonly Buffer[]): Buffer[] => {
  const sealer = new Sealer(key);
  return plaintexts.map((plaintext) => recordOf(sealer, plaintext));
};

const FRAMES_PER_RECORD = 5;
const history = (records: number): Buffer[] =>
  Array.from({ length: records }, (_, record) =>
    frames(
      Array.from({ length: FRAMES_PER_RECORD }, (_, index) => ({
        epoch: EPOCH,
        sequence: record * FRAMES_PER_RECORD + index + 1,
      })),
    ),
  );

const isPrefix = (applied: readonly number[]): boolean =>
  applied.every((sequence, index) => sequence === index + 1);

const pieces = fc.constantFrom(1, 7, 64, 4096);
const records = fc.integer({ min: 2, max: 6 });
/** At about 20 frames per run, the short form covers over 100,000 frames. */
const RUNS = 1250;

describe("a stream that a third party can tamper with", () => {
  test("is applied in full if it is only fragmented", () => {
    const secondary = secondaryFedWith(sealAll(history(6)), 3);
    expect(secondary.applied).toHaveLength(6 * FRAMES_PER_RECORD);
    expect(isPrefix(secondary.applied)).toBe(true);
    expect(secondary.lostBecause).toBeNull();
  });

  const damage: readonly (readonly [string, (sealed: Buffer[], at: number) => Buffer[]])[] = [
    ["a record comes twice", (sealed, at) => sealed.toSpliced(at, 0, sealed[at] ?? key)],
    ["a record is left out", (sealed, at) => sealed.toSpliced(at, 1)],
    [
      "two records are swapped",
      (sealed, at) => {
        const other = (at + 1) % sealed.length;
        return sealed.with(at, sealed[other] ?? key).with(other, sealed[at] ?? key);
      },
    ],
    [
      "a record of another connection is inserted",
      (sealed, at) => sealed.toSpliced(at, 0, recordOf(new Sealer(replyKey), frames([]))),
    ],
    [
      "a length is beyond the limit",
      (sealed, at) => {
        const length = Buffer.alloc(4);
        length.writeUInt32LE(RECORD_BYTES_MAX + 17);
        return sealed.toSpliced(at, 0, length);
      },
    ],
  ];
  test.each(damage)(
    "is refused if %s",
    async (_, change) => {
      await fc.assert(
        fc.property(records, fc.nat(), pieces, (count, position, pieceBytes) => {
          const sealed = sealAll(history(count));
          const at = position % count;
          const secondary = secondaryFedWith(change(sealed, at), pieceBytes);
          // Earlier records are applied. The loss of the last record cannot be detected.
          expect(isPrefix(secondary.applied)).toBe(true);
          expect(secondary.applied.length).toBeLessThanOrEqual((at + 1) * FRAMES_PER_RECORD);
          if (secondary.applied.length < count * FRAMES_PER_RECORD && at < count - 1) {
            expect(secondary.lostBecause).not.toBeNull();
          }
        }),
        { numRuns: cases(RUNS / 5) },
      );
    },
    bound(60_000),
  );

  test(
    "is applied only up to the first corrupted or truncated record",
    async () => {
      await fc.assert(
        fc.property(
          records,
          fc.nat(),
          fc.nat(7),
          fc.boolean(),
          pieces,
          (count, position, bit, isCut, piece) => {
            const sealed = sealAll(history(count));
            const stream = Buffer.concat(sealed);
            const at = position % stream.length;
            const corrupted = isCut ? stream.subarray(0, at) : Buffer.from(stream);
            if (!isCut) corrupted[at] = (corrupted[at] ?? 0) ^ (1 << bit);
            const recordBytes = sealed[0]?.length ?? 1;
            const secondary = secondaryFedWith([corrupted], piece);
            expect(secondary.applied).toHaveLength(
              Math.floor(at / recordBytes) * FRAMES_PER_RECORD,
            );
            expect(isPrefix(secondary.applied)).toBe(true);
          },
        ),
        { numRuns: cases(2 * RUNS) },
      );
    },
    bound(60_000),
  );
});

describe("an authenticated peer that violates the protocol", () => {
  const deviation = fc.oneof(
    // Outdated and unknown epochs.
    fc.record({
      epoch: fc.constantFrom(0, 1, EPOCH - 1, EPOCH + 1, 2 ** 53 - 1),
      skip: fc.constant(1),
    }),
    // Gaps, duplicates and very large sequence numbers.
    fc.record({ epoch: fc.constant(EPOCH), skip: fc.integer({ min: -5, max: 5 }) }),
    fc.record({ epoch: fc.constant(EPOCH), skip: fc.constantFrom(2 ** 32, 2 ** 52) }),
  );

  test(
    "gets only consecutive operations of the followed epoch applied, once each",
    async () => {
      await fc.assert(
        fc.property(
          fc.array(deviation, { minLength: 10, maxLength: 40 }),
          pieces,
          (deviations, pieceBytes) => {
            let sequence = 0;
            const headers = deviations.map(({ epoch, skip }) => {
              sequence = Math.min(Math.max(1, sequence + skip), Number.MAX_SAFE_INTEGER);
              return { epoch, sequence };
            });
            const sealed = sealAll(headers.map((header) => frames([header])));
            const secondary = secondaryFedWith(sealed, pieceBytes);
            let next = 1;
            for (const header of headers) {
              if (header.epoch !== EPOCH || header.sequence > next) break;
              if (header.sequence === next) next += 1;
            }
            expect(secondary.applied).toEqual(
              Array.from({ length: next - 1 }, (_, index) => index + 1),
            );
          },
        ),
        { numRuns: cases(RUNS) },
      );
    },
    bound(60_000),
  );

  test(
    "gets nothing applied from a corrupted frame header on",
    async () => {
      await fc.assert(
        fc.property(
          records,
          fc.nat(),
          fc.nat(255),
          pieces,
          (count, position, value, pieceBytes) => {
            const plain = history(count);
            const frameBytes = (plain[0]?.length ?? 0) / FRAMES_PER_RECORD;
            const at = position % (count * FRAMES_PER_RECORD * frameBytes);
            const record = Math.floor(at / (FRAMES_PER_RECORD * frameBytes));
            const corrupted = plain[record] ?? Buffer.alloc(0);
            const inRecord = at % (FRAMES_PER_RECORD * frameBytes);
            const isSame = corrupted[inRecord] === value;
            corrupted[inRecord] = value;
            const secondary = secondaryFedWith(sealAll(plain), pieceBytes);
            const before = Math.floor(at / frameBytes);
            expect(isPrefix(secondary.applied.slice(0, before))).toBe(true);
            expect(secondary.applied.length).toBeGreaterThanOrEqual(before);
            if (isSame) expect(secondary.applied).toHaveLength(count * FRAMES_PER_RECORD);
            // A wrong length, kind, epoch or sequence stops the applying.
            const [SEQUENCE_AT, HEADER_BYTES] = [16, 24];
            const isFlag = at % frameBytes === 5;
            if (!isSame && at % frameBytes < HEADER_BYTES && !isFlag) {
              expect(secondary.applied).toHaveLength(before);
              // A lower sequence looks like a duplicate after a reconnect, which is allowed.
              if (at % frameBytes < SEQUENCE_AT) expect(secondary.lostBecause).not.toBeNull();
            }
          },
        ),
        { numRuns: cases(RUNS) },
      );
    },
    bound(60_000),
  );
});
