import { expect, test } from "vitest";
import { BLOCK_BYTES } from "../../tree/content.ts";
import { ADVICE_BYTES, LEAD_BYTES, ReadAhead } from "./read-ahead.ts";

test("read-ahead covers a file once, and stays a bounded distance ahead of the copy", () => {
  const sizeBytes = 4 * LEAD_BYTES;
  const offsets: number[] = [];
  const leads: number[] = [];
  let at = 0;
  const ahead = new ReadAhead(sizeBytes, (offsetBytes) => {
    offsets.push(offsetBytes);
    leads.push(offsetBytes - at);
  });
  for (; at < sizeBytes; at += BLOCK_BYTES) ahead.reach(at);
  expect(offsets).toEqual(
    Array.from({ length: sizeBytes / ADVICE_BYTES }, (_, index) => index * ADVICE_BYTES),
  );
  expect(Math.max(...leads)).toBe(LEAD_BYTES - BLOCK_BYTES);
});

test("read-ahead skips the holes of a sparse file", () => {
  const offsets: number[] = [];
  const ahead = new ReadAhead(2 ** 40, (offsetBytes) => offsets.push(offsetBytes));
  for (const at of [0, 2 ** 30, 2 ** 39]) ahead.reach(at);
  expect(offsets).toEqual([0, 2 ** 30, 2 ** 39]);
});
