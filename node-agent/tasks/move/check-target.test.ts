import { randomBytes } from "node:crypto";
import { linkSync, mkdirSync, readdirSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import type { CopyFacts } from "#model/contract/jobs/moves.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { checkTarget } from "./check-target.ts";
import { measureCopy } from "./measure-copy.ts";

const MIB = 1_048_576;
const EMPTY: CopyFacts = { owners: [], sizes: [], isPartial: false };
let path: string;

beforeEach(() => {
  path = folderForTest("mirrorfarm-move-");
});

test("a copy's size counts a hard-linked file once, and no excluded file", async () => {
  mkdirSync(join(path, "base"));
  for (const name of ["base/table", "cache"]) writeFileSync(join(path, name), randomBytes(MIB));
  linkSync(join(path, "base/table"), join(path, "link"));
  const trees = [{ path, notReplicated: ["cache"] }];
  const { sizes, isPartial } = await measureCopy(trees, new AbortController().signal);
  expect([sizes.map(({ bytes }) => Math.round(bytes / MIB)), isPartial]).toEqual([[1], false]);
  expect(await measureCopy(trees, AbortSignal.abort())).toMatchObject({ isPartial: true });
});

test("directories on one disk share its free space, and are not created", async () => {
  const { bavail, bsize } = statfsSync(path);
  const sizes = ["a", "b"].map((name) => ({ path: join(path, name), bytes: 0.7 * bavail * bsize }));
  expect(await checkTarget({ ...EMPTY, sizes })).toEqual({
    obstacles: [expect.stringContaining(`the disk of ${path}/b has`)],
    occupied: [],
  });
  expect(readdirSync(path)).toEqual([]);
});

test("existing files are reported, and a file at a directory's path prevents the move", async () => {
  const file = join(path, "file");
  writeFileSync(file, "");
  const sizes = [path, file].map((one) => ({ path: one, bytes: 0 }));
  expect(await checkTarget({ ...EMPTY, sizes })).toEqual({
    obstacles: [`${file} is not a directory`],
    occupied: [path],
  });
});

test("an owner that is missing or has another id prevents the move", async () => {
  const owners: CopyFacts["owners"] = [
    { kind: "uid", id: 0, name: "root" },
    { kind: "gid", id: 7, name: "root" },
    { kind: "uid", id: 8, name: "no-such-user" },
  ];
  expect((await checkTarget({ ...EMPTY, owners })).obstacles).toEqual([
    expect.stringContaining("group root needs gid 7, but has 0"),
    "user no-such-user needs uid 8, but does not exist",
  ]);
});
