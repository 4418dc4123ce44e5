import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { PAGE_BYTES, PageStore, ScratchContent } from "./scratch-content.ts";

const SIZE = 5 * PAGE_BYTES;
const ORIGINAL = Buffer.from(Array.from({ length: 3 * PAGE_BYTES + 7 }, (_, at) => (at % 250) + 1));

function openStore(bytesMax: number): PageStore {
  const fd = openSync(join(folderForTest("scratch-"), "pages"), "w+");
  onTestFinished(() => closeSync(fd));
  return new PageStore(fd, bytesMax);
}

const copyOf = (store: PageStore) =>
  new ScratchContent(store, ORIGINAL.length, (offset, into) => ORIGINAL.copy(into, 0, offset));

test("writes and truncations give the content of a plain file, and a deleted file frees its pages", async () => {
  const store = openStore(2 * SIZE);
  const position = fc.oneof(
    fc.nat(SIZE),
    fc.nat(5).map((page) => page * PAGE_BYTES),
  );
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.constantFrom(null, 0, 255), position, position)),
      (changes) => {
        const content = copyOf(store);
        const plain = Buffer.concat([ORIGINAL], 2 * SIZE);
        let size = ORIGINAL.length;
        for (const [byte, offset, length] of changes) {
          if (byte === null) content.resize(offset);
          else expect(content.write(offset, Buffer.alloc(length, byte))).toBe(true);
          plain.fill(byte ?? 0, offset, byte === null ? undefined : offset + length);
          size = byte === null ? offset : Math.max(size, offset + length);
        }
        const read = Buffer.alloc(content.sizeBytes, 9);
        content.read(0, read);
        expect(read.equals(plain.subarray(0, size))).toBe(true);
        content.resize(0);
        expect(store.usedBytes).toBe(0);
      },
    ),
  );
});

test("only written pages take space, up to the limit", () => {
  const store = openStore(PAGE_BYTES);
  const content = copyOf(store);
  expect(content.write(10 * PAGE_BYTES, Buffer.alloc(SIZE))).toBe(true);
  expect(content.write(1, Buffer.from("x"))).toBe(true);
  expect(store).toMatchObject({ peakBytes: PAGE_BYTES, hasRunOut: false });
  expect(content.write(PAGE_BYTES, Buffer.from("x"))).toBe(false);
  expect(store.hasRunOut).toBe(true);
});
