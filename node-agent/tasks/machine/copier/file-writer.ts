/** Changes the files below a directory for a copy. Its arguments and results can cross a network. */
import { randomBytes } from "node:crypto";
import { ERRNO } from "../../../platform/linux/errno.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { PARTIAL } from "../../../storage/tree/copy.ts";
import {
  childOf,
  cName,
  createEntry,
  type EntryMeta,
  linkFile,
  namesIn,
  naming,
  parentOf,
  setMeta,
  stampOf,
  typeOf,
} from "../../../storage/tree/entries.ts";
import { readMeta, statusOf } from "../../../storage/tree/file-attributes.ts";
import { removeEntry } from "../../../storage/tree/remove.ts";
import {
  bytesOf,
  CREATE,
  checkCall,
  isGone,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
  pathKey,
  type Tree,
  withOpened,
} from "../../../storage/tree/tree.ts";
import { childrenOf } from "../../../storage/tree/visit.ts";
import { type Flags, setFlags } from "./file-flags.ts";
import { type Described, withFile, withTree } from "./file-reader.ts";
import { keepWindows, type Window, writeRun, writeWindow } from "./windows.ts";

const LABEL = "security.selinux";

/** Anything but a directory. All paths are Latin-1. */
export type Placed = Described & {
  /** The first is written, and the others become links to it. */
  readonly names: readonly string[];
  /** The first name has an earlier version of this same file, so its other links may change too. */
  readonly isSame: boolean;
};

/** A file whose windows are being written. `stamp` is that of its earlier version. */
export type Draft = { readonly at: string; readonly isEmpty: boolean; readonly stamp: string };

/** Creates the missing parents too. */
function inDirectory<T>(tree: Tree, path: string, use: (fd: number) => T, mode = 0o755): T {
  let fd = tree.open(bytesOf(path), OPEN_DIRECTORY);
  if (fd === -ERRNO.ENOENT) {
    const create = (parent: number): number => file.mkdirat(parent, cName(path), mode);
    checkCall(inDirectory(tree, parentOf(path), create, mode), "mkdir");
    fd = tree.open(bytesOf(path), OPEN_DIRECTORY);
  }
  checkCall(fd, "open");
  try {
    return use(fd);
  } finally {
    file.close(fd);
  }
}

/** `create` returns -errno if it fails. It is repeated after the removal of what has the name. */
function replace(
  tree: Tree,
  path: string,
  create: (fd: number, name: Uint8Array) => number,
): number {
  return inDirectory(tree, parentOf(path), (fd) => {
    const result = create(fd, cName(path));
    if (result !== -ERRNO.EEXIST) return checkCall(result, "create");
    removeEntry(tree, bytesOf(path));
    return checkCall(create(fd, cName(path)), "create");
  });
}

const typeAt = (tree: Tree, path: string): number | null =>
  tree.with(bytesOf(path), OPEN_ENTRY, (fd) => statusOf(fd).type);

/** False if `from` is missing. */
const link = (tree: Tree, from: string, to: string): boolean =>
  tree.with(bytesOf(from), OPEN_ENTRY, (fd) =>
    replace(tree, to, (directory, name) => linkFile(fd, directory, name)),
  ) !== null;

function writeMeta(fd: number, meta: EntryMeta): void {
  if (!setMeta(fd, meta)) checkCall(-ERRNO.EOPNOTSUPP, "setxattr");
}

export class FileWriter {
  readonly #root: string;
  readonly #isLive: boolean;

  /** In a system that `isLive`, no file is changed in place, or ever incomplete under its name. */
  constructor(root: string, isLive: boolean) {
    this.#root = root;
    this.#isLive = isLive;
  }

  #each<Item, T>(
    items: Iterable<Item>,
    pathOf: (item: Item) => string,
    change: (tree: Tree, item: Item) => T,
  ): T[] {
    return withTree(this.#root, (tree) =>
      Array.from(items, (item) => naming(`/${pathOf(item)}`, () => change(tree, item))),
    );
  }

  /** With all that is below them. */
  remove(paths: readonly string[]): void {
    this.#each(paths, String, (tree, path) => removeEntry(tree, bytesOf(path)));
  }

  /** A directory stays if it has other entries. */
  removeIfEmpty(paths: readonly string[]): void {
    this.#each(paths.toSorted().toReversed(), String, (tree, path) => {
      if (childrenOf(tree, bytesOf(path)).length === 0) removeEntry(tree, bytesOf(path));
    });
  }

  /** Removes the incomplete files that an interrupted copy has left in these directories. */
  removeDrafts(directories: readonly string[]): void {
    this.#each(directories, String, (tree, path) =>
      tree.with(bytesOf(path), OPEN_DIRECTORY, (fd) => {
        for (const name of namesIn(fd))
          if (name.startsWith(`${PARTIAL}-`)) file.unlinkat(fd, cName(name), 0);
      }),
    );
  }

  /** Parents come first. Only root can enter a new one until `setDirectories`. */
  makeDirectories(paths: readonly string[]): void {
    this.#each(paths, String, (tree, path) => {
      if (typeAt(tree, path) !== file.S_IFDIR)
        replace(tree, path, (fd, name) => file.mkdirat(fd, name, 0o700));
    });
  }

  setDirectories(directories: readonly (readonly [string, EntryMeta])[]): void {
    this.#each(
      directories,
      ([path]) => path,
      (tree, [path, meta]) => tree.with(bytesOf(path), OPEN_DIRECTORY, (fd) => writeMeta(fd, meta)),
    );
  }

  setFlags(flags: Flags): void {
    withTree(this.#root, (tree) => {
      for (const [path, one] of flags) withFile(tree, path, (fd) => setFlags(fd, one));
    });
  }

  /** Returns whether each `from` was a regular file. */
  link(pairs: readonly (readonly [from: string, to: string])[]): boolean[] {
    return this.#each(
      pairs,
      ([from]) => from,
      (tree, [from, to]) => typeAt(tree, from) === file.S_IFREG && link(tree, from, to),
    );
  }

  /** Links each file into `folder`, which only root can enter. A repetition replaces none. */
  keep(folder: string, pairs: readonly (readonly [from: string, below: string])[]): void {
    const isOwn = (fd: number): boolean => statusOf(fd).uid === 0;
    if (!withTree(this.#root, (tree) => inDirectory(tree, folder, isOwn, 0o700)))
      throw new Error(`/${bytesOf(folder)} belongs to another account: remove it`);
    this.#each(
      pairs,
      ([from]) => from,
      (tree, [from, below]) => {
        const to = childOf(folder, below);
        const isDue = ![null, file.S_IFDIR].includes(typeAt(tree, from));
        const parent = tree.open(bytesOf(parentOf(to)), OPEN_DIRECTORY);
        if (parent >= 0) file.close(parent);
        // An earlier attempt has kept a file where this path has a directory.
        const isBlocked = parent !== -ERRNO.ENOENT && isGone(parent);
        if (isDue && !isBlocked && typeAt(tree, to) === null) link(tree, from, to);
      },
    );
  }

  /** For all but the files with windows. Returns the number of bytes that it has written. */
  put(files: readonly Placed[]): number {
    const written = this.#each(
      files,
      ({ names }) => names[0] ?? "",
      (tree, one) => {
        const { at, fd, isEmpty } = this.#open(tree, one);
        const bytes = withOpened(fd, () => {
          const count =
            one.content && writeRun(fd, { offsetBytes: 0, bytes: one.content }, isEmpty);
          writeMeta(fd, one.meta);
          return count;
        });
        this.#name(tree, at, one.names);
        return bytes ?? 0;
      },
    );
    return written.reduce((sum, bytes) => sum + bytes, 0);
  }

  #withPlaced<T>({ names: [path = ""] }: Placed, use: (tree: Tree) => T | null): T {
    const result = withTree(this.#root, (tree) => naming(`/${path}`, () => use(tree)));
    if (result === null) throw new Error(`/${bytesOf(path)} was removed while it was written`);
    return result;
  }

  begin(one: Placed): Draft {
    return this.#withPlaced(one, (tree) => {
      const { fd, ...draft } = this.#open(tree, one);
      return withOpened(fd, () => {
        if (!draft.isEmpty) keepWindows(fd, one.windows ?? [], one.meta.sizeBytes);
        return draft;
      });
    });
  }

  /** Returns the number of bytes that it has written. */
  write(one: Placed, { at, isEmpty }: Draft, window: Window): number {
    return this.#withPlaced(one, (tree) =>
      tree.with(bytesOf(at), OPEN_TO_CHANGE, (fd) =>
        writeWindow(fd, window, one.meta.sizeBytes, isEmpty),
      ),
    );
  }

  /** Returns the file's new stamp. */
  finish(one: Placed, { at }: Draft): string {
    return this.#withPlaced(one, (tree) =>
      tree.with(bytesOf(at), OPEN_TO_CHANGE, (fd) => {
        writeMeta(fd, one.meta);
        this.#name(tree, at, one.names);
        return versionOf(fd);
      }),
    );
  }

  /** A regular file has its final size afterwards. */
  #open(tree: Tree, { names: [path = ""], meta, isSame }: Placed): Draft & { fd: number } {
    const at = this.#isLive ? hiddenPath(path) : path;
    if (typeOf(meta) !== file.S_IFREG) {
      replace(tree, at, (fd, name) => createEntry(fd, name, meta));
      const fd = checkCall(tree.open(bytesOf(at), OPEN_ENTRY), "open");
      return { at, fd, isEmpty: true, stamp: "" };
    }
    const isBase = (fd: number): boolean => {
      const { type, linkCount } = statusOf(fd);
      return type === file.S_IFREG && (isSame || linkCount === 1);
    };
    const isEmpty = this.#isLive || tree.with(bytesOf(at), OPEN_ENTRY, isBase) !== true;
    const fd = isEmpty
      ? replace(tree, at, (directory, name) => file.openat(directory, name, CREATE, 0o600))
      : checkCall(tree.open(bytesOf(at), OPEN_TO_CHANGE), "open");
    const stamp = isEmpty ? "" : versionOf(fd);
    if (statusOf(fd).sizeBytes !== meta.sizeBytes)
      checkCall(file.ftruncate(fd, meta.sizeBytes), "ftruncate");
    return { at, fd, isEmpty, stamp };
  }

  #name(tree: Tree, at: string, [first = "", ...others]: readonly string[]): void {
    if (this.#isLive) rename(tree, at, first);
    for (const path of others) {
      const linked = this.#isLive ? hiddenPath(path) : path;
      link(tree, first, linked);
      if (this.#isLive) rename(tree, linked, path);
    }
  }
}

function versionOf(fd: number): string {
  const status = statusOf(fd);
  return `${stampOf(status)} ${status.sizeBytes}`;
}

/** Another account could give a predictable name to a folder that it cannot empty itself. */
const hiddenPath = (path: string): string =>
  childOf(parentOf(path), `${PARTIAL}-${randomBytes(8).toString("hex")}`);

/** The new file gets the SELinux label of the one that it replaces. */
function rename(tree: Tree, from: string, to: string): void {
  const label = tree
    .with(bytesOf(to), OPEN_ENTRY, readMeta)
    ?.xattrs.find(({ name }) => pathKey(name) === LABEL);
  if (label !== undefined)
    tree.with(bytesOf(from), OPEN_ENTRY, (fd) => {
      const { name, value } = label;
      const result = file.setxattr(file.descriptorPath(fd), withNul(name), value, value.length, 0);
      checkCall(result, "setxattr");
    });
  inDirectory(tree, parentOf(to), (fd) => {
    if (typeAt(tree, to) === file.S_IFDIR)
      checkCall(file.unlinkat(fd, cName(to), file.AT_REMOVEDIR), "rmdir");
    checkCall(file.renameat2(fd, cName(from), fd, cName(to), 0), "rename");
  });
}
