/** Writes out a listed tree: the one from before a restore, or part of a replayed one. Never overwrites. */
import { closeSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import type { RestoreCounts } from "../aside/restore-thread.ts";
import { checkCreated, createOwned } from "../tree/create-owned.ts";
import {
  childOf,
  cName,
  createEntry,
  linkFile,
  nameIn,
  namesIn,
  naming,
  parentOf,
  setMeta,
  typeOf,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import {
  bytesOf,
  CREATE,
  checkCall,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
  showPath,
  type Tree,
  treeAt,
  withOpened,
} from "../tree/tree.ts";
import { sizeFile, writePart } from "./delta-pages.ts";
import type { SourceReader } from "./delta-source.ts";
import { copyContent } from "./delta-stager.ts";
import { type Accept, assemble, replayedBatches } from "./replayed-content.ts";
import type { Entry, FileEntry } from "./tree-list.ts";

/** A directory whose entries are being written. `to` is null if they are skipped. */
type OpenFolder = { readonly entry: Entry; readonly to: string | null; readonly isNew: boolean };

/** A replayed file, which stays empty until all others are written. `path` is in the destination. */
type Unfilled = FileEntry & { readonly links: string[] };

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
  const tree = treeAt(openSafelySync(destination, DIRECTORY, { mkdir: 0o700 }));
  const counts = { restored: 0, renamed: 0, skipped: 0 };
  const open: OpenFolder[] = [];
  const firstNames = new Map<string, string>();
  const unfilled = new Map<string, Unfilled>();
  const setAttributes = (fd: number, entry: Entry): void => {
    if (entry.path !== "") checkCall(checkCreated(fd, entry.meta), "chown");
    if (!setMeta(fd, entry.meta)) onUnsupported?.(entry.path);
  };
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
        if (isNew) setAttributes(fd, entry);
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
    const [linkTo, { content }] = [firstNames.get(entry.linkTo ?? ""), entry];
    create(source, tree, entry, to, linkTo, beforeWrite);
    if (linkTo !== undefined) unfilled.get(linkTo)?.links.push(to);
    else if (content?.spans !== undefined)
      unfilled.set(to, { ...entry, content, path: to, linkTo: undefined, links: [] });
    else if (!isDirectory) tree.with(bytesOf(to), OPEN_ENTRY, (fd) => setAttributes(fd, entry));
    if (entry.linkCount > 1) firstNames.set(entry.linkTo ?? entry.path, to);
  };
  try {
    const isEmpty = tree.with(bytesOf(""), OPEN_DIRECTORY, namesIn)?.length === 0;
    for (const entry of entries()) {
      if (entry.path === "") open.push({ entry, to: "", isNew: isEmpty });
      else if (entry.content !== undefined && source.isLost(entry.content)) onLost(entry.path);
      else naming(entry.path, () => write(entry));
    }
    closeUpTo(null);
    for (const batch of replayedBatches([...unfilled.values()])) {
      using handles = new DisposableStack();
      const files = batch.map((entry) => openUnfilled(tree, entry, unfilled, handles, beforeWrite));
      await assemble(source, files);
      for (const { entry, fd } of files) {
        setAttributes(fd, entry);
        checkCall(file.fsync(fd), "fsync");
        unfilled.delete(entry.path);
      }
    }
    return counts;
  } finally {
    for (const one of [...unfilled.values()].flatMap(({ path, links }) => [path, ...links]))
      tree.with(bytesOf(parentOf(one)), OPEN_DIRECTORY, (fd) => file.unlinkat(fd, cName(one), 0));
    closeSync(tree.rootFd);
  }
}

/** A file that another process has written meanwhile is neither filled nor removed. */
function openUnfilled(
  tree: Tree,
  entry: Unfilled,
  unfilled: Map<string, Unfilled>,
  handles: DisposableStack,
  beforeWrite: (bytes: number) => void,
): { entry: Unfilled; fd: number; accept: Accept } {
  return naming(entry.path, () => {
    const fd = handles.adopt(
      checkCall(tree.open(bytesOf(entry.path), OPEN_TO_CHANGE), "open"),
      file.close,
    );
    if (checkCreated(fd, entry.meta) < 0 || statusOf(fd).sizeBytes > 0) {
      unfilled.delete(entry.path);
      throw new Error(`${showPath(bytesOf(entry.path))} was changed by another process`);
    }
    sizeFile(entry, fd);
    const accept: Accept = (offsetBytes, bytes, isSparse) => {
      beforeWrite(bytes.length);
      writePart(fd, offsetBytes, bytes, isSparse);
    };
    return { entry, fd, accept };
  });
}

function create(
  source: SourceReader,
  tree: Tree,
  entry: Entry,
  to: string,
  linkTo: string | undefined,
  beforeWrite: (bytes: number) => void,
): void {
  const { meta, content } = entry;
  const created = tree.with(bytesOf(parentOf(to)), OPEN_DIRECTORY, (parentFd) => {
    if (linkTo !== undefined)
      return tree.with(
        bytesOf(linkTo),
        OPEN_ENTRY,
        (fd) => checkCreated(fd, meta) || linkFile(fd, parentFd, cName(to)),
      );
    const name = cName(to);
    if (content === undefined)
      return createOwned(parentFd, name, meta, () => createEntry(parentFd, name, meta));
    const createFile = (): number =>
      createOwned(parentFd, name, meta, () => file.openat(parentFd, name, CREATE, 0o600));
    if (content.spans !== undefined) return withOpened(createFile(), () => 0);
    using reader = source.open(content);
    return withOpened(createFile(), (fd) => {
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
