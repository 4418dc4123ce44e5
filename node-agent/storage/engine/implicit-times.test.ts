// @module-tag extra
/** File systems differ in which calls set an mtime as a side effect. */
import { describe, expect, test } from "vitest";
import { canMountDisks, DiskPair, FILE_SYSTEMS, shell } from "./testing/disk-pair.ts";
import { unwrap } from "./testing/pair.ts";

const exchange = (from: string, to: string): string =>
  `python3 -c 'import ctypes; assert ctypes.CDLL(None).renameat2(-100, b"${from}", -100, b"${to}", 2) == 0'`;
const LIST_TIMES = "find . -mindepth 2 -printf '%T@\\n' | sort";
const FILE_CALLS = [
  "truncate -s 64K",
  "fallocate -l 4K",
  "fallocate --keep-size -l 1M",
  "fallocate --punch-hole -o 1M -l 4K",
  "fallocate --zero-range -l 4K",
  "chmod 600",
  "chown 1:1",
];

describe.skipIf(!canMountDisks).each(FILE_SYSTEMS)(
  "mtimes on %s (needs root and mkfs.xfs)",
  (type) => {
    test("exchanged entries keep theirs, in both copies and in a snapshot", async () => {
      const pair = await DiskPair.create(type, 125);
      await pair.run(`mkdir -p p/a p/b q/a q/c; touch q/b; ln -s ../q p/c
        for entry in */*; do touch -hd @$((++n)).123456789 $entry; done`);
      const before = await pair.run(LIST_TIMES);
      await pair.start();
      const snapshot = await unwrap(pair.b.engine.openSnapshot());
      for (const name of "abc") await pair.run(exchange(`p/${name}`, `q/${name}`));
      await pair.expectInSync();
      expect(await shell(pair.b.tree(), LIST_TIMES)).toBe(before);
      expect(await shell(snapshot.directories[0]?.mountedAt ?? "", LIST_TIMES)).toBe(before);
    });

    test("calls that keep a file's size leave equal copies", async () => {
      const pair = await DiskPair.create(type, 125);
      await pair.run(FILE_CALLS.map((_, name) => `yes | head -c 64K >${name}`).join("\n"));
      await pair.start();
      await pair.run(FILE_CALLS.map((call, name) => `${call} ${name}`).join("\n"));
      await pair.expectInSync();
    });
  },
);
