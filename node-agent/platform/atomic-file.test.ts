import { execFileSync } from "node:child_process";
import {
  linkSync,
  lstatSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { folderForTest } from "../../test/setup/temporary-folder.ts";
import { readRecord, writeRecord } from "./atomic-file.ts";
import { IS_PRIVILEGED } from "./testing/privileges.ts";

let folder = "";
beforeEach(() => {
  folder = folderForTest("mirrorfarm-record-");
});

test("a record is read back as it was last written", () => {
  const path = join(folder, "record");
  writeRecord(path, { epoch: 7, inSync: ["node1"] });
  writeRecord(path, { epoch: 8, inSync: ["node1", "node2"] });
  expect(readRecord(path)).toEqual({
    kind: "read",
    value: { epoch: 8, inSync: ["node1", "node2"] },
  });
});

test.each([symlinkSync, linkSync])(
  "a link at the temporary name is not written through (%#)",
  (link) => {
    const [path, other] = [join(folder, "record"), join(folder, "other")];
    writeFileSync(other, "kept");
    link(other, `${path}.new`);
    writeRecord(path, 1);
    expect([readFileSync(other, "utf8"), lstatSync(path).mode]).toEqual(["kept", 0o100600]);
  },
);

test("a missing file is distinguished from a modified, truncated or empty one", () => {
  const path = join(folder, "record");
  expect(readRecord(path).kind).toBe("none");
  writeRecord(path, { epoch: 7 });
  const content = readFileSync(path, "utf8");
  writeFileSync(path, content.replace('"epoch":7', '"epoch":9'));
  expect(readRecord(path).kind).toBe("damaged");
  writeFileSync(path, content.slice(0, 20));
  expect(readRecord(path).kind).toBe("damaged");
  writeFileSync(path, "");
  expect(readRecord(path).kind).toBe("damaged");
});

test.runIf(IS_PRIVILEGED)("a record that does not fit leaves no partial file (needs root)", () => {
  const path = join(folder, "record");
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=64k", "none", folder]);
  try {
    writeRecord(path, 1);
    expect(() => writeRecord(path, "x".repeat(100_000))).toThrow("ENOSPC");
    expect([readdirSync(folder), readRecord(path)]).toEqual([
      ["record"],
      { kind: "read", value: 1 },
    ]);
  } finally {
    execFileSync("umount", [folder]);
  }
});
