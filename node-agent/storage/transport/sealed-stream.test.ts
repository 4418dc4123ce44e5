import { randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import { inMemory, recordOf } from "../engine/testing/records.ts";
import { Opener, RECORD_BYTES_MAX, Sealer } from "./sealed-stream.ts";

const key = randomBytes(32);

function sealAll(texts: readonly string[]): Buffer[] {
  const sealer = new Sealer(key);
  return texts.map((text) => recordOf(sealer, Buffer.from(text)));
}

function openAll(stream: Buffer, withKey = key): { texts: string[]; failed: boolean } {
  const opener = new Opener(withKey);
  const texts: string[] = [];
  const received = inMemory(stream);
  let at = 0;
  for (;;) {
    const opened = opener.open(received, at, stream.length);
    if (!opened.ok) return { texts, failed: true };
    if (opened.value === null) return { texts, failed: false };
    texts.push(opened.value.plaintext.toString());
    at = opened.value.next;
  }
}

describe("encrypted records", () => {
  test("round-trip in order, except for an incomplete last record", () => {
    const stream = Buffer.concat(sealAll(["one", "", "three"]));
    expect(openAll(stream)).toEqual({ texts: ["one", "", "three"], failed: false });
    expect(openAll(stream.subarray(0, stream.length - 1)).texts).toEqual(["one", ""]);
  });

  test("are refused at the header if their length is out of range", () => {
    const stream = Buffer.alloc(4);
    stream.writeUInt32LE(RECORD_BYTES_MAX + 17);
    expect(openAll(stream).failed).toBe(true);
    stream.writeUInt32LE(15);
    expect(openAll(stream).failed).toBe(true);
  });
});
