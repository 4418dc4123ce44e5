import { expect, test } from "vitest";
import { decodeText } from "./decode-text.ts";

const TEXT = "café: 1 €\r\n";

test.each([
  ["UTF-8", Buffer.from(TEXT)],
  ["UTF-8 with a byte order mark", Buffer.from(`\ufeff${TEXT}`)],
  ["UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["big-endian UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
])("%s is decoded", (_name, bytes) => {
  expect(decodeText(bytes)).toBe(TEXT);
});

test("an 8-bit encoding is refused instead of misread", () => {
  expect(decodeText(Buffer.from("café", "latin1"))).toBeNull();
});
