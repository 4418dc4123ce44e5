/** Writes out one file or folder of the trees that delta-replay.ts has listed. */

import { mkdirSync, statfsSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { areNested } from "#model/backup/match-paths.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { RESERVE_TEXT, spareOf } from "../../platform/linux/disk-space.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { bytesOf, pathKey, showPath } from "../tree/tree.ts";
import { exportTree } from "./delta-export.ts";
import type { ReplayedTrees } from "./delta-replay.ts";
import { SourceReader } from "./delta-source.ts";
import type { Entry } from "./tree-list.ts";

export type Extraction = ReplayedTrees & {
  /** Absolute. */
  readonly path: string;
  /** Receives the files under their full paths. It is on the working folders' file system. */
  readonly to: string;
};

/** Returns the first path whose extended attributes the file system cannot store. */
export async function extractReplayed(
  { directories, bases, path, to }: Extraction,
  onBytes: (bytes: number, totalBytes: number) => void,
): Promise<string | undefined> {
  using source = new SourceReader(bases);
  let unsupported: string | undefined;
  for (const directory of directories.filter((one) => areNested(one.path, path))) {
    const inside = isWithin(path, directory.path) ? relative(directory.path, path) : "";
    const only = `/${pathKey(Buffer.from(inside))}`;
    const entries = (): Generator<Entry> =>
      source.entries(directory.source, (entry) => !areNested(`/${entry.path}`, only));
    let [doneBytes, totalBytes, allocatedBytes] = [0, 0, 0];
    for (const { meta, linkTo, isSparse } of entries()) {
      if (linkTo === undefined) totalBytes += meta.sizeBytes;
      if (linkTo === undefined && !isSparse) allocatedBytes += meta.sizeBytes;
    }
    const requireRoom = (bytes: number): void => {
      if (spareOf(statfsSync(directory.work)) >= bytes) return;
      throw new Error(
        `not enough space for ${path}: the restore needs up to ${bytesText(totalBytes)}, and a reserve (${RESERVE_TEXT}). Use another disk`,
      );
    };
    requireRoom(allocatedBytes);
    const destination = join(to, directory.path);
    const show = (entry: string): string => join(directory.path, showPath(bytesOf(entry)));
    mkdirSync(dirname(destination), { recursive: true, mode: 0o755 });
    await exportTree(source, {
      entries,
      destination,
      suffix: "",
      onLost(entry) {
        throw new Error(`cannot read ${show(entry)}: the repository is no longer mounted`);
      },
      onUnsupported(entry) {
        unsupported ??= show(entry);
      },
      beforeWrite(bytes) {
        requireRoom(0);
        doneBytes += bytes;
        onBytes(doneBytes, totalBytes);
      },
    });
  }
  return unsupported;
}
