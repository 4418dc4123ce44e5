/** Writes out a listed tree: the one from before a restore, or part of a replayed one. Never overwrites. */
import { closeSync, fsyncSync, mkdirSync, mkdtempDisposableSync, openSync } from "node:fs";
import { join } from "node:path";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import type { RestoreCounts } from "../../storage/aside/restore-thread.ts";
import { CREATE } from "../../storage/resync/local-copy.ts";
import { OPEN_DIRECTORY, OPEN_ENTRY, type Tree } from "../../storage/resync/tree.ts";
import { bytesOf, checkCall, withOpened } from "../../storage/undo/inodes.ts";
import { sizeFile, writePart } from "./delta-pages.ts";
import { type SourceReader, treeAt } from "./delta-source.ts";
import { copyContent } from "./delta-stager.ts";
import { statusOf } from "./file-attributes.ts";
import { type Accept, assemble, isReplayed, replayedBatches } from "./replayed-content.ts";
import {
  childOf,
  cName,
  createEntry,
  type Entry,
  type FileEntry,
  linkFile,
  nameIn,
  namesIn,
  naming,
  parentOf,
  setMeta,
  typeOf,
} from "./tree-list.ts";

const RENAME_NOREPLACE = 1;

/** A directory whose entries are being written. `to` is null if they are skipped. */
type OpenFolder = { readonly entry: Entry; readonly to: string | null; readonly isNew: boolean };

export type Export = {
  entries(): Iterable<Entry>;
  readonly destination: string;
  /** Appended to a name that is taken. */
  readonly suffix: string;
  /** Gets each file whose source is gone. */
  onLost(path: string): void;
  /** Gets each entry whose extended attributes the file system cannot store. */
  onUnsupported?(path: string): void;
  beforeWrite?(bytes: number): void;
};

export async function exportTree(source: SourceReader, options: Export): Promise<RestoreCounts> {
  const {
    entries,
    destination,
    suffix,
    onLost,
    onUnsupported,
    beforeWrite = () => undefined,
  } = options;
  mkdirSync(destination, { recursive: true, mode: 0o700 });
  const tree = treeAt(openSync(destination, "r"));
  const counts = { restored: 0, renamed: 0, skipped: 0 };
  const open: OpenFolder[] = [];
  const firstNames = new Map<string, string>();
  /** The replayed files of the current batch, by their paths in the set. */
  let assembled = new Map<string, string>();
  const closeUpTo = (path: string | null): void => {
    for (
      let last = open.at(-1);
      last !== undefined && last.entry.path !== path;
      last = open.at(-1)
    ) {
      const { entry, to, isNew } = last;
      open.pop();
      if (to === null) continue;
      tree.with(bytesOf(to), OPEN_DIRECTORY, (fd) => {
        if (isNew && !setMeta(fd, entry.meta)) onUnsupported?.(entry.path);
        checkCall(file.fsync(fd), "fsync");
      });
    }
  };
  const write = (entry: Entry): void => {
    closeUpTo(parentOf(entry.path));
    const parent = open.at(-1);
    const path = parent?.to == null ? null : childOf(parent.to, nameIn(entry.path));
    const typeAt = (one: string) => tree.with(bytesOf(one), OPEN_ENTRY, (fd) => statusOf(fd).type);
    const isDirectory = typeOf(entry.meta) === file.S_IFDIR;
    if (path !== null && isDirectory && typeAt(path) === file.S_IFDIR) {
      open.push({ entry, to: path, isNew: false });
      return;
    }
    const to =
      (path === null ? [] : [path, path + suffix]).find((one) => typeAt(one) === null) ?? null;
    if (path !== null && (parent?.isNew === false || parent?.to === ""))
      counts[to === null ? "skipped" : to === path ? "restored" : "renamed"] += 1;
    if (isDirectory) open.push({ entry, to, isNew: true });
    if (to === null) return;
    const from = {
      linkTo: firstNames.get(entry.linkTo ?? ""),
      assembled: assembled.get(entry.path),
    };
    create(source, tree, entry, to, from, beforeWrite);
    if (!isDirectory && !tree.with(bytesOf(to), OPEN_ENTRY, (fd) => setMeta(fd, entry.meta)))
      onUnsupported?.(entry.path);
    if (entry.linkCount > 1) firstNames.set(entry.linkTo ?? entry.path, to);
  };
  try {
    const isEmpty = tree.with(bytesOf(""), OPEN_DIRECTORY, namesIn)?.length === 0;
    const isLost = ({ content }: Entry): boolean => content !== undefined && source.isLost(content);
    using batches = replayedBatches(entries(), isLost);
    using scratch = new DisposableStack();
    for (const entry of entries()) {
      if (entry.path === "") open.push({ entry, to: "", isNew: isEmpty });
      else if (isLost(entry)) onLost(entry.path);
      else {
        if (isReplayed(entry) && !assembled.has(entry.path)) {
          const prefix = `/proc/self/fd/${tree.rootFd}/.mirrorfarm-partial-`;
          const { path } = scratch.use(mkdtempDisposableSync(prefix));
          const folderFd = scratch.adopt(openSync(path, OPEN_DIRECTORY), closeSync);
          assembled = await assembleIn(
            `/proc/self/fd/${folderFd}`,
            source,
            batches.next().value ?? [],
            beforeWrite,
          );
        }
        naming(entry.path, () => write(entry));
      }
    }
    // The removal changes the destination's mtime.
    scratch.dispose();
    closeUpTo(null);
    return counts;
  } finally {
    closeSync(tree.rootFd);
  }
}

/** Returns the path of each file. */
async function assembleIn(
  folder: string,
  source: SourceReader,
  entries: readonly FileEntry[],
  beforeWrite: (bytes: number) => void,
): Promise<Map<string, string>> {
  using handles = new DisposableStack();
  const files = entries.map((entry, index) => {
    const path = join(folder, `${index}`);
    const fd = handles.adopt(openSync(path, CREATE, 0o600), closeSync);
    naming(entry.path, () => sizeFile(entry, fd));
    const accept: Accept = (offsetBytes, bytes) => {
      beforeWrite(bytes.length);
      writePart(entry, fd, offsetBytes, bytes);
    };
    return { entry, path, fd, accept };
  });
  await assemble(source, files);
  for (const { fd } of files) fsyncSync(fd);
  return new Map(files.map(({ entry, path }) => [entry.path, path]));
}

function create(
  source: SourceReader,
  tree: Tree,
  entry: Entry,
  to: string,
  { linkTo, assembled }: Readonly<Record<"linkTo" | "assembled", string | undefined>>,
  beforeWrite: (bytes: number) => void,
): void {
  const { meta, content } = entry;
  const created = tree.with(bytesOf(parentOf(to)), OPEN_DIRECTORY, (parentFd) => {
    if (linkTo !== undefined)
      return tree.with(bytesOf(linkTo), OPEN_ENTRY, (fd) => linkFile(fd, parentFd, cName(to)));
    if (content === undefined) return createEntry(parentFd, cName(to), meta);
    if (assembled !== undefined)
      return file.renameat2(
        file.AT_FDCWD,
        cString(assembled),
        parentFd,
        cName(to),
        RENAME_NOREPLACE,
      );
    using reader = source.open(content);
    return withOpened(file.openat(parentFd, cName(to), CREATE, 0o600), (fd) => {
      try {
        copyContent(entry, reader, fd, beforeWrite);
        return checkCall(file.fsync(fd), "fsync");
      } catch (error) {
        file.unlinkat(parentFd, cName(to), 0);
        throw error;
      }
    });
  });
  checkCall(created ?? -ERRNO.ENOENT, "create");
}
