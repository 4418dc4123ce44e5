import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { linuxNetwork } from "../../platform/linux/network.ts";
import { POLLIN, POLLOUT } from "../../platform/linux/poll.ts";
import { recordOf } from "../engine/testing/records.ts";
import { Sealer } from "../transport/sealed-stream.ts";
import { WireWriter } from "../transport/wire.ts";
import { encodeFrame } from "./frame.ts";
import { LiveConnection } from "./live-connection.ts";
import { COMPRESSION, RecordCompressor } from "./record-compression.ts";

const WRITE_BYTES = 128 * 1024;

/** One compressed record for each write of zeros. */
function compressedWrites(count: number): Buffer[] {
  const compressor = new RecordCompressor(COMPRESSION, () => 0);
  return Array.from({ length: count }, (_, at) => {
    const writer = new WireWriter();
    const data = Buffer.alloc(WRITE_BYTES);
    const operation = { kind: "write", id: 5, offsetBytes: 0, data } as const;
    encodeFrame(writer, 1, { kind: "operation", sequence: at + 1, operation, isAwaited: false });
    return Buffer.from(compressor.compress(writer.written));
  });
}

/** A connection whose first recv(2) returns all `records`, and whose second finds it closed. */
function receiving(
  records: readonly Buffer[],
  capabilities: "compression"[],
  readsBatches = false,
) {
  const key = randomBytes(32);
  const sealer = new Sealer(key);
  const arrived = [Buffer.concat(records.map((record) => recordOf(sealer, record)))];
  const result = { frames: 0, lostBecause: "" };
  const live = new LiveConnection({
    network: { ...linuxNetwork, receive: (_, into) => arrived.shift()?.copy(into) ?? 0 },
    take: () => {
      result.frames += 1;
      return null;
    },
    preparer: () => (readsBatches ? () => undefined : null),
    onLost: (reason) => {
      result.lostBecause = reason;
    },
  });
  live.open({ fd: -1, sendKey: key, receiveKey: key, capabilities });
  live.onReady(POLLIN);
  return { live, result };
}

test.each([
  { readsBatches: false, framesPerTurn: 2 },
  { readsBatches: true, framesPerTurn: 32 },
])(
  "a burst of compressed writes is delivered $framesPerTurn at a time, without further input",
  ({ readsBatches, framesPerTurn }) => {
    const { live, result } = receiving(compressedWrites(101), ["compression"], readsBatches);
    expect(result).toEqual({ frames: framesPerTurn, lostBecause: "" });
    for (let turn = 0; turn < 101 && (live.events & POLLOUT) !== 0; turn += 1)
      live.onReady(POLLOUT);
    expect(result.frames).toBe(101);
    expect(live.events).toBe(POLLIN);
  },
);

test("a compressed record is refused if compression was not negotiated", () => {
  const { result } = receiving(compressedWrites(1), []);
  expect(result.frames).toBe(0);
  expect(result.lostBecause).not.toBe("");
});

test("a record with a wrong checksum ends the connection, and no later one is delivered", () => {
  const records = compressedWrites(3);
  records[1]?.writeUInt32LE(0, 8);
  const { result } = receiving(records, ["compression"]);
  expect(result).toEqual({ frames: 1, lostBecause: "invalid compressed record" });
});
