import { describe, expect, test } from "vitest";
import { joinPath } from "./tree.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);
const text = (path: Uint8Array): string => Buffer.from(path).toString();

describe("paths relative to a tree's root", () => {
  test("a joined path does not share memory with the name", () => {
    for (const directory of ["", "a"]) {
      const name = bytes("name");
      const path = joinPath(bytes(directory), name);
      const before = text(path);
      name.fill(0);
      expect(text(path)).toBe(before);
    }
  });
});
