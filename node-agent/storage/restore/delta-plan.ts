/**
 * Compares a directory with the source of a restore, and stages what differs. It changes nothing in
 * the directory, so the application may run meanwhile.
 */

import { assert } from "#model/shared/assert.ts";
import * as file from "../../platform/linux/file.ts";
import type { Stat } from "../../platform/linux/stat.ts";
import { naming, typeOf } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { bytesOf, NO_PATH, OPEN_ENTRY, pathKey, showPath } from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import { type InodeId, idOf } from "../undo/inodes.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import { FileStager, type Planned, type Reuse } from "./delta-stager.ts";
import { isReplayed, replayedBatches } from "./replayed-content.ts";
import { type Entry, type FileEntry, ListWriter } from "./tree-list.ts";

/** A file of this size is recognized under another name, by its size and mtime. */
const RENAMED_BYTES_MIN = CHUNK_BYTES;
const RENAMED_FILES_MAX = 65_536;

const likenessOf = ({ sizeBytes, mtime }: Pick<Stat, "sizeBytes" | "mtime">): string =>
  `${sizeBytes} ${mtime.seconds}.${mtime.nanoseconds}`;

function largeFiles(folder: DeltaFolder): Map<string, string> {
  const paths = new Map<string, string>();
  const visit = (bytes: Uint8Array, status: Stat): void => {
    const isLarge = status.type === file.S_IFREG && status.sizeBytes >= RENAMED_BYTES_MIN;
    if (
      isLarge &&
      paths.size < RENAMED_FILES_MAX &&
      !folder.isLocal(pathKey(bytes), () => file.S_IFREG)
    )
      paths.set(likenessOf(status), pathKey(bytes));
  };
  forEachBelow(folder.live, NO_PATH.path, visit);
  return paths;
}

/** A missing parent of a graft is created like the replicated directory. */
function planParent({ live, directory }: DeltaFolder, entry: Entry): Entry {
  const type = live.with(bytesOf(entry.path), OPEN_ENTRY, (fd) => statusOf(fd).type);
  if (type !== null && type !== file.S_IFDIR) {
    throw new Error(
      `${directory.path}/${showPath(bytesOf(entry.path))} is no longer a directory, so the files below it have no place: restore them with --to`,
    );
  }
  const { mode, uid, gid } = statusOf(live.rootFd);
  return { ...entry, meta: { ...entry.meta, mode, uid, gid } };
}

export const PLANNED = "planned-";

/** Writes `plan`. Returns the bytes that differ, and the space that they need beside the present files. */
export async function planDirectory(
  folder: DeltaFolder,
): Promise<{ differingBytes: number; stagedBytes: number }> {
  const stager = new FileStager(folder, PLANNED);
  const renamed = largeFiles(folder);
  /** Other files are reached twice only by a rename, which `listSteps` detects. */
  const claimed = new Set<InodeId>();
  const reuseAt = (path: string, entry: FileEntry, mustBeAlike: boolean): Reuse | null =>
    folder.live.with(bytesOf(path), OPEN_ENTRY, (fd) => {
      const status = statusOf(fd);
      const isShared = entry.linkCount > 1 || status.sizeBytes >= RENAMED_BYTES_MIN;
      if (status.type !== file.S_IFREG || claimed.has(idOf(fd))) return null;
      if (mustBeAlike && likenessOf(status) !== likenessOf(entry.meta)) return null;
      const reuse = stager.patch(entry, fd);
      if (reuse !== null && isShared) claimed.add(reuse.inode);
      return reuse && { ...reuse, from: path === entry.path ? undefined : path };
    });
  const planFile = (entry: FileEntry): Planned => {
    const likeness = likenessOf(entry.meta);
    const isAlike = folder.live.with(
      bytesOf(entry.path),
      OPEN_ENTRY,
      (fd) => likenessOf(statusOf(fd)) === likeness,
    );
    const other = isAlike ? undefined : renamed.get(likeness);
    const reuse =
      (other === undefined ? null : reuseAt(other, entry, true)) ??
      reuseAt(entry.path, entry, false);
    return reuse === null ? stager.whole(entry) : { ...entry, reuse };
  };
  using plan = new ListWriter<Planned>(folder.file("plan"));
  const isLocal = ({ path, meta }: Entry): boolean => folder.isLocal(path, () => typeOf(meta));
  const entries = (): Generator<Entry> => folder.source.entries(folder.directory.source, isLocal);
  using batches = replayedBatches(entries());
  const counted = ({ reuse, ...planned }: Planned): Planned => ({
    ...planned,
    // Nothing was staged, so only a file that is equal where it stands can be reused.
    reuse: reuse?.ranges.length === 0 && reuse.from === undefined ? reuse : undefined,
    dataBytes: stager.dataBytes.get(planned.path),
  });
  const add = (planned: Planned): void =>
    plan.add(folder.directory.mode === "count" ? counted(planned) : planned);
  let replayed = new Map<string, Planned>();
  for (const entry of entries()) {
    const { content, linkTo, path } = entry;
    if (entry.isPartial) plan.add(planParent(folder, entry));
    else if (content === undefined || linkTo !== undefined) plan.add(entry);
    else if (!isReplayed(entry)) add(naming(path, () => planFile({ ...entry, content })));
    else {
      if (!replayed.has(path))
        replayed = await stager.inOnePass(batches.next().value ?? [], planFile);
      const planned = replayed.get(path);
      assert(planned !== undefined, "the batches are in the order of the entries");
      add(planned);
    }
  }
  plan.flush();
  stager.requireRoom(stager.undoBytes);
  const { stagedBytes, undoBytes, slackBytes } = stager;
  return { differingBytes: stagedBytes, stagedBytes: stagedBytes + undoBytes + slackBytes };
}
