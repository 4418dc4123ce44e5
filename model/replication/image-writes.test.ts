import { expect, test } from "vitest";
import { EXTENT_BYTES } from "./activity-log.ts";
import { bytesIn } from "./byte-ranges.ts";
import { IMAGE_PAGES_MAX, type ImageChange, WriteIntents } from "./write-intents.ts";

const PAGE = 4096;
const path = () => Uint8Array.of(105);

function touch(intents: WriteIntents, image: ImageChange, startBytes: number, bytes: number) {
  const endBytes = startBytes + bytes;
  return intents.touch({ kind: "content", tree: 0, inode: 1, startBytes, endBytes, image, path });
}

const hotBytes = (intents: WriteIntents): number =>
  bytesIn(intents.snapshot().entries[0]?.ranges ?? []);

test("the first burst of scattered writes announces only its pages", () => {
  const intents = new WriteIntents();
  for (let write = 0; write < 1000; write += 1) touch(intents, "write", write * 50 * PAGE, PAGE);
  expect(hotBytes(intents)).toBe(1000 * PAGE);
});

test("a journal needs four intents for an extent, and one in the next interval", () => {
  const intents = new WriteIntents();
  const append = (from: number): void => {
    for (let page = from; page < from + 100; page += 1) touch(intents, "write", page * PAGE, PAGE);
  };
  append(0);
  expect(intents.lastTicket).toBe(4);
  intents.beginPoint();
  append(100);
  expect(intents.lastTicket).toBe(5);
});

test("a trim announces exactly its range, once", () => {
  const intents = new WriteIntents();
  touch(intents, "write", 0, PAGE);
  const trim = () => touch(intents, "allocation", EXTENT_BYTES - PAGE, 2 * EXTENT_BYTES + 2 * PAGE);
  expect([trim(), trim()]).toEqual([2, 2]);
  expect(hotBytes(intents)).toBe(2 * EXTENT_BYTES + 3 * PAGE);
});

test("beyond the limit on pages, intents cover whole extents", () => {
  const intents = new WriteIntents();
  const count = IMAGE_PAGES_MAX / 512;
  for (let extent = 0; extent <= count; extent += 1)
    touch(intents, "allocation", 2 * extent * EXTENT_BYTES, 512 * PAGE);
  expect(hotBytes(intents)).toBe(IMAGE_PAGES_MAX * PAGE + EXTENT_BYTES);
});
