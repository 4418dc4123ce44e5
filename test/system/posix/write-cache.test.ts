/** Compares a mount that uses the kernel's writeback cache with bare ext4. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { Actors } from "./calls/actors.ts";
import type { DiskKind } from "./disks.ts";
import { FAMILIES } from "./families.ts";
import { type Case, parseFamily } from "./language/parse.ts";
import { whyNotRun } from "./served-directory.ts";
import { runSuite } from "./suite.ts";

const KNOWN_DIFFERENCES = new Set([
  // With the cache, the kernel maintains sizes and timestamps instead of the server.
  "times beyond what ext4 can store",
  "beyond what ext4 can address",
  "a file of a tebibyte that is nearly empty",
  "a write updates the mtime, and a read does not",
  "reading updates the access time when it was older than the modification",
  "truncate to the same size updates the mtime",
  // lseek finds no holes.
  "punching a hole frees blocks and reads as zeros",
  "data and holes are found",
  "a file that is one hole",
  "a hole that was just punched",
  "SEEK_DATA moves the position",
  "SEEK_DATA finds data written to a hole through a mapping",
]);

const casesOf = (text: string) => parseFamily(`# cached writes\n${text}`).cases;

const ORDINARY = casesOf(`
## a sparse copy includes data that is still cached
f = open a RDWR|CREAT
ftruncate f 4m
pwrite f cached 2m
lseek f 2m DATA -> 2097152
sh "cp --sparse=always a b && cmp a b" -> 0 ""
`);

const FULL_DISK = casesOf(`
## fsync and close keep failing for a file that lost data, until it has been closed
fill ballast 1m
f = open a RDWR|CREAT
pfill f 6m 0 -> ?
fsync f -> 0 | mount ENOSPC
unlink ballast
pwrite f X 0 -> 1
fsync f -> 0 | mount ENOSPC
other: g = open a RDONLY
other: fsync g -> ?
other: fsync g -> 0 | mount ENOSPC
other: close g -> ?
close f -> 0 | mount ENOSPC
sh "test $(find a -printf %s) -lt 4000000" -> 0 ""
f = open a RDWR
pread f 1 0 -> X
pread f 1 5m -> ""
fsync f -> 0
close f -> 0
why: the writes had returned before the disk refused them

## a reader's close does not hide the error from the writer
fill ballast 6m -> ?
f = open a RDWR|CREAT
pfill f 64k 0 -> ?
other: g = open a RDONLY
other: close g -> ?
close f -> 0 | mount ENOSPC
why: as above

## a later fsync reports the data that an exited writer lost
fill ballast 6m -> ?
fill a 64k -> ?
unlink ballast
f = open a RDWR
fsync f -> 0 | mount ENOSPC
fsync f -> 0
why: as above

## other files can be overwritten and flushed
fill a 512k
fill b 6m -> ?
f = open a RDWR
pwrite f XYZ 5000 -> 3
fsync f -> 0
close f -> 0
`);

const QUOTA = casesOf(`
## cached writes count against the quota
alice: f = open a RDWR|CREAT
alice: pfill f 4m 0 -> ?
alice: fsync f -> 0 | mount EDQUOT
why: the writes had returned before the disk refused them
`);

/** The kernel writes shared mappings back in the same way, even without the cache. */
const MAPPED = casesOf(`
## msync fails if the disk takes only the first of several pages
f = open a RDWR|CREAT
pfill f 4k 0
ftruncate f 128k
fill b 6m -> ENOSPC
mmap m f 128k READ|WRITE SHARED
repeat 120 "" - poke m %000 x -> ?
msync m -> ? | mount ENOSPC
why: ext4 sends SIGBUS instead
`);

describe.skipIf(whyNotRun() !== null)("cached writes", { timeout: 300_000 }, () => {
  let actors: Actors;

  beforeAll(async () => {
    actors = await Actors.start();
  });
  afterAll(() => actors.kill());

  async function failures(diskKind: DiskKind, cases: readonly Case[], cachesWrites = true) {
    const { byCase, faults } = await runSuite(cases, { actors, diskKind, cachesWrites });
    const failed = cases.flatMap(({ name }, at) => byCase[at]?.map((line) => `${name}: ${line}`));
    return [...failed, ...faults];
  }

  for (const [diskKind, share] of [
    ["ordinary", "a fifth"],
    ["ordinary", "all"],
    ["secondary", "all"],
    ["failing", "all"],
  ] as const)
    test(
      `calls behave as on ext4: ${diskKind}, ${share} of the cases`,
      extraUnless(share !== "all"),
      async () => {
        const cases = FAMILIES.filter(({ diskKinds }) => diskKinds.includes(diskKind))
          .flatMap((family) => family.cases)
          .filter(({ isLong }, at) => !isLong && (share === "all" || at % 5 === 1))
          .filter(({ name }) => !KNOWN_DIFFERENCES.has(name));
        expect(
          await failures(diskKind, diskKind === "ordinary" ? [...cases, ...ORDINARY] : cases),
        ).toEqual([]);
      },
    );

  test("a full disk fails fsync and close", async () => {
    expect(await failures("small", FULL_DISK)).toEqual([]);
  });

  test("a quota fails fsync", async () => {
    expect(await failures("quota", QUOTA)).toEqual([]);
  });

  test("a full disk fails the writeback of a mapping", async () => {
    expect(await failures("small", MAPPED, false)).toEqual([]);
  });
});
