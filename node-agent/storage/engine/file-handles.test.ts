import * as fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ERRNO } from "../../platform/linux/errno.ts";
import { O_RDONLY } from "../../platform/linux/file.ts";
import { handleOf, openHandle } from "../../platform/linux/file-handle.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { InodeTable, type Node } from "../fuse/inode-table.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { canMountDisks, DiskPair } from "./testing/disk-pair.ts";
import type { TestNode } from "./testing/pair.ts";

const NAMES = ["a", "b", "c", "d"];

function handlesOf(node: TestNode, names: readonly string[]): Uint8Array[] {
  return names.flatMap((name) => {
    const fd = fs.openSync(join(node.tree(), name), "r");
    const handle = handleOf(fd);
    fs.closeSync(fd);
    return handle ?? [];
  });
}

function read(node: TestNode, handle: Uint8Array): string | number {
  const fd = withDirectory(node.tree(), (mount) => openHandle(mount, handle, O_RDONLY));
  if (fd < 0) return fd;
  const text = fs.readFileSync(fd, "utf8");
  fs.closeSync(fd);
  return text;
}

test.skipIf(!canMountDisks)(
  "a handle is stale on the other node and after a remount (needs root)",
  async () => {
    const pair = await DiskPair.create("ext4", 12);
    for (const name of NAMES) fs.writeFileSync(join(pair.a.tree(), name), name);
    await pair.start();
    const handles = handlesOf(pair.a, NAMES);
    expect(handles.map((handle) => read(pair.a, handle))).toEqual(NAMES);
    await pair.a.close();
    await pair.promote();
    await pair.reopen("a");
    for (const node of [pair.b, pair.a]) {
      handlesOf(node, NAMES.toReversed());
      expect(handles.map((handle) => read(node, handle))).toEqual(NAMES.map(() => -ERRNO.ESTALE));
    }
  },
);

test.skipIf(!canMountDisks)(
  "a node id does not pass to a new file with the same name and inode number (needs root)",
  async () => {
    const root = (await DiskPair.create("ext4", 12)).a.tree();
    const stat = new Stat();
    const open = (path: string, flags: string): number => {
      const fd = fs.openSync(path, flags);
      stat.of(fd);
      return fd;
    };
    const table = new InodeTable(open(root, "r"), stat, 0);
    onTestFinished(() => table.closeAll());
    const lookUp = (): Node => table.remember(open(`${root}/file`, "a"), stat, table.root, false);
    const old = lookUp();
    table.trim();
    fs.rmSync(`${root}/file`);
    fs.writeFileSync(`${root}/file`, "new");

    expect(table.descriptor(table.get(old.id) ?? old)).toBe(-ERRNO.ESTALE);
    const successor = lookUp();
    expect(successor.key).toBe(old.key);
    expect(successor.id).not.toBe(old.id);
  },
);
