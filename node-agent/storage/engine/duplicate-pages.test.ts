import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { cachedPages, touchCachedPages } from "./testing/cached-pages.ts";
import { canMountDisks, DiskPair, FILE_SYSTEMS, type FileSystem } from "./testing/disk-pair.ts";
import { unwrap } from "./testing/pair.ts";

const POINT_MS = 150;
const PAGES = 1024;

const write = (name: string, options = ""): string =>
  `dd if=/dev/urandom of=${name} bs=64k count=${PAGES / 16} conv=notrunc,fsync ${options}`;

async function start(type: FileSystem) {
  const pair = await DiskPair.create(type, 128);
  await pair.start({ options: { durablePointMs: POINT_MS } });
  const real = (name: string): string => join(pair.a.real(), name);
  /** Waits for over two periods, and returns whether each file still has most pages beneath the mount. */
  const areKept = async (...names: string[]): Promise<boolean[]> => {
    for (let step = 0; step < 8; step += 1) {
      for (const name of names) touchCachedPages(real(name));
      await sleep(POINT_MS);
    }
    return names.map((name) => cachedPages(real(name)) > PAGES / 2);
  };
  /** Repeats the transfer, because a slow flush can leave the pages dirty when they are due. */
  const expectDropped = async (name: string, transfer: string): Promise<void> => {
    const isKept = async (): Promise<boolean[]> => {
      await pair.run(transfer);
      return await areKept(name);
    };
    await expect.poll(isKept, { timeout: 30_000 }).toEqual([false]);
  };
  return { pair, areKept, expectDropped };
}

describe.skipIf(!canMountDisks)("pages that are cached twice", { timeout: 120_000 }, () => {
  test.each(FILE_SYSTEMS)(
    "%s: written and read pages are dropped, and overwriting whole pages reads none back",
    async (type) => {
      const { pair, expectDropped } = await start(type);
      await expectDropped("file", write("file"));
      await expectDropped("file", "dd if=file iflag=nocache count=0; cat file > /dev/null");
      const diskReads = async (): Promise<number> =>
        Number.parseInt(await pair.run("cat /sys/dev/block/$(stat -c %Hd:%Ld ..)/stat"), 10);
      const before = await diskReads();
      await pair.run("dd if=/dev/urandom of=file bs=4k count=500 conv=notrunc");
      // The file system may read a few blocks of metadata.
      expect((await diskReads()) - before).toBeLessThan(10);
      await pair.expectInSync();
    },
  );

  test(
    "pages stay if the mount does not cache them, or their file has small overwrites",
    EXTRA,
    async () => {
      const { pair, areKept, expectDropped } = await start("ext4");
      await pair.run(`${write("direct", "oflag=direct")}
      dd if=/dev/urandom of=log bs=2000 count=2000 conv=fsync
      echo old > patched; printf n | dd of=patched conv=notrunc; ${write("patched")}`);
      expect(await areKept("direct", "log", "patched")).toEqual([true, true, true]);
      await expectDropped("log", "echo more >> log; dd if=log iflag=nocache count=0; wc -l log");
      await pair.expectInSync();
    },
  );

  test("nothing is dropped during a snapshot or without a secondary", EXTRA, async () => {
    const { pair, areKept, expectDropped } = await start("ext4");
    const { id } = await unwrap(pair.a.engine.openSnapshot());
    await pair.run(write("saved"));
    expect(await areKept("saved")).toEqual([true]);
    await unwrap(pair.a.engine.closeSnapshot(id));
    await expectDropped("saved", write("saved"));
    await pair.detach();
    await pair.run(write("unsent"));
    expect(await areKept("unsent")).toEqual([true]);
  });
});
