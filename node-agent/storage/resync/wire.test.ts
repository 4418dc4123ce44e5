import { describe, expect, test } from "vitest";
import { cases } from "#model/testing/length.ts";
import { fc } from "#model/testing/random-cases.ts";
import { WireWriter } from "../transport/wire.ts";
import { BLOCK_BYTES } from "../tree/content.ts";
import { RECORD_BYTES_MAX } from "./resync.ts";
import { COMPARE, decodeRecord, type Message, writeMessage } from "./wire.ts";
import { isName, isRelativePath } from "./wire-entry.ts";

const bytes = (lengthMax: number, lengthMin = 0) =>
  fc.uint8Array({ minLength: lengthMin, maxLength: lengthMax });
const name = bytes(255, 1).filter(isName);
const path = fc
  .array(name, { maxLength: 4 })
  .map((names) => Uint8Array.from(names.flatMap((part, at) => [...(at > 0 ? [47] : []), ...part])));
const count = fc.nat({ max: 2 ** 31 });
const size = fc.nat({ max: 2 ** 53 - 1 });
const location = { tree: fc.nat({ max: 255 }), path };
const meta = fc.record({
  mode: fc.nat({ max: 0xffff }),
  uid: count,
  gid: count,
  sizeBytes: size,
  mtime: fc.record({
    seconds: fc.integer({ min: -(2 ** 40), max: 2 ** 40 }),
    nanoseconds: fc.nat({ max: 999_999_999 }),
  }),
  rdev: count,
  xattrs: fc.array(
    fc.record({ name: bytes(255, 1).filter((it) => !it.includes(0)), value: bytes(300) }),
    { maxLength: 3 },
  ),
});
const hash = bytes(32, 32);
const entry = fc.record({
  name,
  meta,
  linkCount: count,
  group: size,
  linkTo: fc.option(path.filter((it) => it.length > 0)),
  hash: fc.option(hash),
  target: fc.option(bytes(400).filter((it) => !it.includes(0))),
});
const item = fc.record({
  offsetBytes: count,
  lengthBytes: fc.integer({ min: 1, max: BLOCK_BYTES }),
  hash: fc.option(hash),
});
const flags = { begins: fc.boolean(), ends: fc.boolean() };
const message: fc.Arbitrary<Message> = fc.oneof(
  fc.record({
    kind: fc.constant("hello" as const),
    version: fc.nat({ max: 65535 }),
    trees: fc.nat({ max: 255 }),
  }),
  fc.record({
    kind: fc.constant("list" as const),
    ...location,
    ...flags,
    compare: fc.constantFrom(COMPARE.content, COMPARE.existence),
    entries: fc.array(entry, { maxLength: 4 }),
  }),
  fc.record({
    kind: fc.constant("names" as const),
    ...location,
    ...flags,
    names: fc.array(fc.record({ type: fc.nat({ max: 15 }), name }), { maxLength: 5 }),
  }),
  fc.record({
    kind: fc.constant("ranges" as const),
    ...location,
    items: fc.array(item, { maxLength: 5 }),
  }),
  fc.record({
    kind: fc.constant("data" as const),
    ...location,
    offsetBytes: size,
    bytes: bytes(500),
  }),
  fc.record({
    kind: fc.constantFrom("fileEnd" as const, "directoryEnd" as const),
    ...location,
    meta,
  }),
  fc.record({ kind: fc.constant("pin" as const), ...location, number: fc.nat({ max: 4095 }) }),
  fc.record({
    kind: fc.constant("digests" as const),
    digests: fc.array(fc.oneof(hash, fc.constantFrom("hole" as const, "unknown" as const))),
  }),
  fc.record({
    kind: fc.constant("checkpoint" as const),
    point: fc.string(),
    cursor: fc.option(fc.record({ ...location, path: name })),
  }),
  fc.record({ kind: fc.constant("remove" as const), ...location }),
  fc.record({ kind: fc.constantFrom("passEnd" as const, "finish" as const, "finished" as const) }),
  fc.record({
    kind: fc.constant("answer" as const),
    isMissing: fc.boolean(),
    verdicts: bytes(600),
  }),
  fc.record({ kind: fc.constant("passDone" as const), dropped: count }),
  fc.record({
    kind: fc.constant("fault" as const),
    ...location,
    errno: count,
    operation: fc.constantFrom("write", "renameat2"),
  }),
);

function encode(messages: readonly Message[]): Uint8Array {
  const writer = new WireWriter(RECORD_BYTES_MAX);
  for (const each of messages) writeMessage(writer, each);
  return Uint8Array.from(writer.take());
}

/** Normalizes byte arrays, so that their class does not affect a comparison. */
const plain = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_, it) =>
      it instanceof Uint8Array || it?.type === "Buffer" ? Buffer.from(it).toString("hex") : it,
    ),
  );

describe("resync records", () => {
  test("round-trip unchanged", async () => {
    await fc.assert(
      fc.property(fc.array(message, { maxLength: 5 }), (messages) => {
        const decoded = decodeRecord(encode(messages));
        expect(decoded.ok).toBe(true);
        if (decoded.ok) expect(plain(decoded.value)).toEqual(plain(messages));
      }),
      { numRuns: cases(300) },
    );
  });

  test("are refused if truncated", async () => {
    await fc.assert(
      fc.property(message, fc.double({ min: 0, max: 1, noNaN: true }), (each, part) => {
        const record = encode([each]);
        const length = Math.floor(part * (record.length - 1));
        // An empty record is valid and holds no message.
        expect(decodeRecord(record.subarray(0, length)).ok).toBe(length === 0);
      }),
      { numRuns: cases(300) },
    );
  });

  test("of arbitrary bytes never make the decoder throw", async () => {
    const mutated = fc
      .tuple(
        fc.array(message, { minLength: 1, maxLength: 3 }),
        fc.array(fc.tuple(fc.nat(), fc.nat({ max: 255 })), { maxLength: 4 }),
      )
      .map(([messages, changes]) => {
        const record = encode(messages);
        for (const [at, value] of changes) record[at % record.length] = value;
        return record;
      });
    await fc.assert(
      fc.property(fc.oneof(bytes(400), mutated), (record) => {
        decodeRecord(record);
      }),
      { numRuns: cases(5000) },
    );
  });

  test.each(["..", ".", "a/..", "../a", "a//b", "/a", "a/", "a/./b", "a\0b", `${"n".repeat(256)}`])(
    "whose path is %j are refused",
    (text) => {
      expect(isRelativePath(Buffer.from(text))).toBe(false);
      expect(decodeRecord(encode([{ kind: "remove", tree: 0, path: Buffer.from(text) }])).ok).toBe(
        false,
      );
    },
  );

  test.each(["a", "..a", ".a", "a/b", "...", "a/..b"])("whose path is %j are accepted", (text) => {
    expect(isRelativePath(Buffer.from(text))).toBe(true);
  });
});
