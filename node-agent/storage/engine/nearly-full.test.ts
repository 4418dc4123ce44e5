/** Resyncs between equal disks that are over 97 % full. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { cases, EXTRA, extraUnless } from "#model/testing/length.ts";
import { fullWantedMarker } from "../change-log/incomplete-marker.ts";
import { changeRandomly } from "./testing/disk-changes.ts";
import {
  canMountDisks,
  DiskPair,
  FILE_SYSTEMS,
  type FileSystem,
  shell,
} from "./testing/disk-pair.ts";
import { unwrap } from "./testing/pair.ts";

const FREE_MIB = 14;
const random = (size: string): string => `head -c ${size} /dev/urandom`;

type Scenario = {
  readonly name: string;
  /** Runs before the directory is replicated. */
  readonly before?: string;
  readonly inSync?: string;
  readonly alone?: string;
  readonly needsReflinks?: true;
  /** The file system on which the short test run uses this scenario. */
  readonly sample?: FileSystem;
};

const SCENARIOS: readonly Scenario[] = [
  {
    name: "reflinked files",
    before: `mkdir 0; ${random("3000001")} >0/image; ${random("2M")} | split -b 100001 - 0/
      for n in {1..8}; do
        cp -r --reflink=always 0 $n; ${random("5000")} | dd of=$n/image seek=$((n * 500)) conv=notrunc
      done`,
    // The target lacks these names, and the other owners of their blocks are not in the delta.
    alone: "for n in {3..8}; do ln $n/image image$n; rm -r $n; done",
    needsReflinks: true,
    sample: "xfs",
  },
  {
    name: "a file that shares blocks with itself",
    before: `${random("2M")} >a; for n in {1..12}; do xfs_io -c "reflink a 4K $((n * 2))M 2000K" a; done`,
    needsReflinks: true,
  },
  {
    name: "space that moves from holes and preallocation to another file",
    inSync: `${random("3M")} >x; fallocate -l 3M y; echo log >z; fallocate --keep-size -l 3M z`,
    alone: `fallocate -p -l 3M x; fallocate -p -l 3M y; truncate -s 4 z; ${random("11M")} >a`,
    sample: "ext4",
  },
  {
    name: "small holes",
    before: "truncate -s 40M a",
    alone: `for n in {0..1199}; do
        echo "pwrite -q $((n * 32))K 16K"; echo "fpunch $((n * 32 + 4))K 12K"
      done | xfs_io a`,
  },
  {
    name: "a deleted file that makes room for small ones",
    inSync: `mkdir a z; ${random("9M")} >z/old`,
    alone: `rm z/old; ${random("9M")} | split -b 64K - a/`,
  },
  {
    name: "a file that is rewritten in place",
    inSync: `${random("9M")} >a`,
    alone: `${random("9M")} 1<>a`,
  },
  {
    name: "rotated hard-linked snapshots",
    inSync: `mkdir 0; ${random("8M")} | split -b 1M - 0/; cp -al 0 1; cp -al 0 2`,
    alone: `for name in aa ab ac ad; do
        rm -r 2; mv 1 2; mv 0 1; cp -al 1 0; rm 0/$name; ${random("1M")} >0/$name
      done`,
  },
  { name: "a primary without a free block", alone: "cat /dev/urandom >a || test -s a" },
];

describe.skipIf(!canMountDisks).each(FILE_SYSTEMS)("a nearly full %s disk (needs root)", (type) => {
  const scenarios = SCENARIOS.filter(({ needsReflinks }) => type === "xfs" || !needsReflinks);

  for (const { name, sample, before = "", inSync = "", alone = "" } of scenarios)
    test(`can be resynced with ${name}`, extraUnless(sample === type), async () => {
      const pair = await DiskPair.create(type, FREE_MIB);
      await pair.run(before);
      await pair.start();
      await pair.run(inSync);
      await pair.expectInSync();
      await pair.detach();
      await pair.run(alone);
      expect(await pair.resync()).toBe("delta");
      await pair.expectInSync();
    });

  test("sets no outdated hard link aside in a full resync", async () => {
    const pair = await DiskPair.create(type, FREE_MIB);
    await pair.start();
    await pair.run(`mkdir 0; ${random("4M")} | split -b 1M - 0/; cp -al 0 1; cp -al 0 2`);
    await pair.expectInSync();
    await pair.detach();
    await pair.run(`rm -r 2; mv 1 2; mv 0 1; cp -al 1 0; rm 0/aa; ${random("1M")} >0/aa`);
    const state = join(pair.b.folder, "state");
    fullWantedMarker(state).set();
    expect(await pair.resync()).toBe("full");
    await pair.expectInSync();
    expect(existsSync(join(state, "aside"))).toBe(false);
  });

  test.each(Array.from({ length: cases(1) }, (_, seed) => seed))(
    "follows random changes through an interrupted resync (seed %i)",
    EXTRA,
    async (seed) => {
      const pair = await DiskPair.create(type, 100);
      const fill = `fallocate -l $(($(stat -fc '%a*%S' .) - ${FREE_MIB} * 2**20)) rest`;
      await changeRandomly(pair.a.tree(), seed, 300);
      await pair.start();
      await pair.detach();
      for (const { folder } of [pair.a, pair.b]) await shell(folder, `sync -f .; ${fill}`);
      await changeRandomly(pair.a.tree(), seed + 1000, 100);
      await unwrap(pair.b.engine.follow({ epoch: 1 }));
      await unwrap(pair.a.engine.startResync({ epoch: 1 }));
      await changeRandomly(pair.a.tree(), seed + 2000, 60);
      pair.a.engine.cancelResync();
      await pair.b.close();
      await unwrap(pair.a.engine.acknowledgeAlone(1));
      await pair.reopen("b");
      await pair.resync();
      await pair.expectInSync();
    },
  );
});
