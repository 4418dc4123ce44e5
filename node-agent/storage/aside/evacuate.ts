/** Moves set-aside files to the state disk when the replicated data needs their space. */

import { existsSync, globSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { syncDirectory } from "../../platform/atomic-file.ts";
import { spareBytes } from "../../platform/linux/disk-space.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { copyInto, PARTIAL } from "../tree/copy.ts";
import { removeEntry } from "../tree/remove.ts";
import { Tree } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { requireRoom } from "./aside.ts";
import { withDiskRoot } from "./aside-disk.ts";
import { EVACUATED, ON_DATA_DISK } from "./aside-sets.ts";

/** The name of an incomplete copy in release 0.4.0. */
const UNFINISHED = "evacuating";

/** Returns a folder of set-aside files that remains on a nearly full data disk, or null. */
export function evacuateFullDisks(setsFolder: string, rootFds: readonly number[]): string | null {
  let remaining: string | null = null;
  for (const name of globSync(`*/*${ON_DATA_DISK}`, { cwd: setsFolder })) {
    const link = join(setsFolder, name);
    for (const rootFd of rootFds.filter((fd) => spareBytes(fd) < 0)) {
      remaining = withDiskRoot(rootFd, (diskFd) => evacuate(diskFd, link)) ?? remaining;
    }
  }
  return remaining;
}

function evacuate(diskFd: number, link: string): string | null {
  let target: string | null = null;
  try {
    target = readlinkSync(link);
    const part = basename(target);
    const folder = join(pathThrough(diskFd), ASIDE_FOLDER);
    if (!existsSync(join(folder, part))) return null;
    withTree(folder, (from) => {
      copyIntoSet(from, Buffer.from(part), link);
      removeEntry(from, Buffer.from(part));
    });
    rmSync(link);
    return null;
  } catch {
    return target;
  }
}

/** Readers prefer the evacuated copy, which has that name only when it is complete. */
function copyIntoSet(from: Tree, part: Uint8Array, link: string): void {
  const [set, name] = [dirname(link), basename(link, ON_DATA_DISK) + EVACUATED];
  if (!existsSync(join(set, name))) {
    withTree(set, (to) => {
      for (const old of readdirSync(set))
        if (old === UNFINISHED || old.startsWith(PARTIAL)) removeEntry(to, Buffer.from(old));
      requireRoom(from, part, to);
      copyInto(to, { flushesDisk: true }, (copy) => copy.addTree(from, part, Buffer.from(name)));
    });
  }
  syncDirectory(set);
}

function withTree(path: string, use: (tree: Tree) => void): void {
  withDirectory(path, (rootFd) => use(new Tree(0, { rootFd, exclusions: [] })));
}
