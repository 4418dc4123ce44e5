/**
 * The one copier of trees within a node. It keeps attributes, holes and hard links, and overwrites
 * nothing. Each entry is built under a hidden name, and gets its own only when the whole copy is
 * flushed, so an interruption leaves no incomplete file under a final name.
 */
import { hash, randomBytes } from "node:crypto";
import { fstatSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { isShared } from "../../platform/path-walk.ts";
import { isSameFile } from "./compare.ts";
import { copyContent } from "./content.ts";
import { checkCreated, createOwned } from "./create-owned.ts";
import {
  childOf,
  cName,
  createEntry,
  linkFile,
  nameIn,
  parentOf,
  readEntry,
  setMeta,
  stampOf,
  type TreeEntry,
  typeOf,
} from "./entries.ts";
import { statusOf } from "./file-attributes.ts";
import { removeEntry } from "./remove.ts";
import {
  bytesOf,
  CREATE,
  checkCall,
  FileFailure,
  NO_PATH,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  pathKey,
  type Tree,
  withOpened,
} from "./tree.ts";
import { entriesBelow } from "./visit.ts";

/** Begins the name of whatever is incomplete. */
export const PARTIAL = ".mirrorfarm-partial";
const RENAME_NOREPLACE = 1;

/** Counts only the entries that are added to existing directories. */
export type CopyCounts = { restored: number; renamed: number; skipped: number };

export type CopyOptions = {
  /** Merges into existing directories, and appends this to a name that is taken. Without it, that is EEXIST. */
  readonly suffix?: string | undefined;
  /** The commit's `beforeRename` frees the names. */
  readonly replaces?: boolean;
  /** Flushes the file system once, instead of each file. That waits for an application's writes too. */
  readonly flushesDisk?: boolean;
  /** Gets each entry whose extended attributes cannot be stored. Without it, that is an error. */
  readonly onUnsupported?: ((path: string) => void) | undefined;
  /** The files of earlier copies to this tree, to which further names are linked if they are still equal. */
  readonly earlier?: Map<string, string> | undefined;
  /** A source file that changes during the copy is an error. */
  readonly requiresUnchanged?: boolean;
};

type Folder = { readonly at: string; readonly isNew: boolean };

/** All paths are Latin-1. Disposing of it removes what was not committed. */
export class TreeCopy implements Disposable {
  readonly counts: CopyCounts = { restored: 0, renamed: 0, skipped: 0 };
  readonly #to: Tree;
  readonly #options: CopyOptions;
  /** Where each directory is being written. Null if it is skipped. */
  readonly #folders = new Map<string, Folder | null>();
  readonly #newDirectories: (readonly [at: string, entry: TreeEntry])[] = [];
  /** The final path of each hidden name. */
  readonly #hidden = new Map<string, string>();
  readonly #linked = new Map<string, { readonly at: string; readonly path: string }>();

  constructor(to: Tree, options: CopyOptions = {}) {
    this.#to = to;
    this.#options = options;
  }

  /**
   * Adds an entry at its `path`, after its directory. The root gets its attributes only. `fill` writes
   * a regular file's content; if it returns false, the caller must `finish` or `abandon` the file.
   * Returns where the entry is until the commit, or null if nothing was written.
   */
  add(entry: TreeEntry, fill: (fd: number) => boolean): string | null {
    return this.#naming(entry.path, () => {
      const at = entry.path === "" ? "" : this.#reserve(entry);
      if (at === null) return null;
      if (at !== "" && !this.#link(entry, at)) this.#create(entry, at, fill);
      if (typeOf(entry.meta) === file.S_IFDIR) {
        this.#folders.set(entry.path, { at, isNew: at !== "" });
        this.#newDirectories.push([at, entry]);
      }
      return at;
    });
  }

  /** Adds an open regular file. `beforeCopy` is called unless the copy shares its blocks. */
  addFile(fd: number, path: string, linkTo?: string, beforeCopy?: () => void): void {
    const [stamp, entry] = [stampOf(statusOf(fd)), { ...readEntry(fd, path), linkTo }];
    this.add(entry, (toFd) => {
      copyContent(fd, toFd, entry.meta.sizeBytes, NO_PATH, beforeCopy);
      if (this.#options.requiresUnchanged && stampOf(statusOf(fd)) !== stamp)
        throw new Error(`${bytesOf(path)} changed during the copy`);
      return true;
    });
  }

  /** Adds `fromPath` as `toPath`, with all below it. A root adds only its entries. */
  addTree(from: Tree, fromPath: Uint8Array, toPath: Uint8Array = fromPath): void {
    const [top, toTop] = [pathKey(fromPath), pathKey(toPath)];
    for (const found of entriesBelow(from, fromPath)) {
      const path = toTop + found.path.slice(top.length);
      if (path === "") continue;
      if (typeOf(found.meta) !== file.S_IFREG) this.add({ ...found, path }, () => true);
      else {
        from.with(bytesOf(found.path), OPEN_TO_READ, (fd) => {
          this.#recallEarlier(found.linkTo, fd);
          this.addFile(fd, path, found.linkTo);
        });
      }
    }
  }

  /** Completes a file whose content is written. */
  finish(entry: TreeEntry, fd: number): void {
    this.#naming(entry.path, () => {
      if (entry.path !== "") checkCall(checkCreated(fd, entry.meta), "chown");
      if (!setMeta(fd, entry.meta)) {
        if (this.#options.onUnsupported === undefined) checkCall(-ERRNO.EOPNOTSUPP, "setxattr");
        this.#options.onUnsupported?.(entry.path);
      }
      const hasContent = [file.S_IFREG, file.S_IFDIR].includes(typeOf(entry.meta));
      if (hasContent && !this.#options.flushesDisk) checkCall(file.fsync(fd), "fsync");
    });
  }

  /** Takes back a name that `add` has returned. */
  abandon(at: string): void {
    removeEntry(this.#to, bytesOf(at));
    this.#hidden.delete(at);
  }

  /** Gives the entries their names, durably. `beforeRename` is called once all are flushed. */
  commit(beforeRename?: () => void): void {
    // Last, because adding entries changes a directory's mtime.
    const directories = this.#newDirectories.toReversed();
    const finishAll = (isRoot: boolean): void => {
      for (const [at, entry] of directories)
        if ((at === "") === isRoot) this.#inDirectory(at, (fd) => this.finish(entry, fd));
    };
    finishAll(false);
    if (this.#options.flushesDisk) checkCall(file.syncfs(this.#to.rootFd), "syncfs");
    beforeRename?.();
    const parents = new Set([...this.#hidden.keys()].map(parentOf));
    for (const [at, path] of this.#hidden) {
      this.#naming(path, () => this.#inDirectory(parentOf(at), (fd) => rename(fd, at, path)));
      this.#hidden.delete(at);
    }
    finishAll(true);
    for (const path of parents) this.#inDirectory(path, (fd) => checkCall(file.fsync(fd), "fsync"));
    for (const [key, { path }] of this.#linked) this.#options.earlier?.set(key, path);
  }

  [Symbol.dispose](): void {
    try {
      for (const at of this.#hidden.keys()) this.abandon(at);
    } catch {
      // The copy's own failure is the one to report.
    }
  }

  /** Where to create the entry. Null if it is skipped, or merged into an existing directory. */
  #reserve({ path, meta }: TreeEntry): string | null {
    const known = this.#folders.get(parentOf(path));
    const parent = known === undefined ? { at: parentOf(path), isNew: false } : known;
    const isDirectory = typeOf(meta) === file.S_IFDIR;
    if (isDirectory) this.#folders.set(path, null);
    if (parent === null) return null;
    const wanted = childOf(parent.at, nameIn(path));
    if (parent.isNew) return wanted;
    const hidden = this.#hiddenPath(parent.at, nameIn(path));
    const { suffix, replaces } = this.#options;
    const taken = replaces ? null : this.#typeAt(wanted);
    if (taken !== null && suffix === undefined) checkCall(-ERRNO.EEXIST, "copy");
    if (isDirectory && taken === file.S_IFDIR) {
      this.#folders.set(path, { at: wanted, isNew: false });
      return null;
    }
    const name = taken === null ? wanted : wanted + suffix;
    const isFree = taken === null || this.#typeAt(name) === null;
    this.counts[taken === null ? "restored" : isFree ? "renamed" : "skipped"] += 1;
    if (isFree) this.#hidden.set(hidden, name);
    return isFree ? hidden : null;
  }

  /** Removes what an interrupted copy has left under that name. */
  #hiddenPath(directory: string, name: string): string {
    const path = childOf(directory, `${PARTIAL}-${hash("sha256", name).slice(0, 16)}`);
    const type = this.#typeAt(path);
    // Another account may have given that name to a folder that it cannot empty itself.
    if (type === file.S_IFDIR && this.#inDirectory(directory, (fd) => isShared(fstatSync(fd))))
      return `${path}-${randomBytes(4).toString("hex")}`;
    if (type !== null) removeEntry(this.#to, bytesOf(path));
    return path;
  }

  /** False if this is the file's first name, or if the file system has no hard links. */
  #link({ path, meta, linkTo = path, linkCount }: TreeEntry, at: string): boolean {
    const first = this.#linked.get(linkTo);
    if (first === undefined) {
      if (linkCount > 1) this.#linked.set(linkTo, { at, path });
      return false;
    }
    const linked = this.#inDirectory(parentOf(at), (parentFd) =>
      this.#to.with(
        bytesOf(first.at),
        OPEN_ENTRY,
        (fd) => checkCreated(fd, meta) || linkFile(fd, parentFd, cName(at)),
      ),
    );
    if (linked === null || linked === -ERRNO.EPERM || linked === -ERRNO.EOPNOTSUPP) return false;
    return checkCall(linked, "link") === 0;
  }

  #recallEarlier(key: string, fd: number): void {
    const path = this.#linked.has(key) ? undefined : this.#options.earlier?.get(key);
    if (path === undefined) return;
    if (this.#to.with(bytesOf(path), OPEN_TO_READ, (copy) => isSameFile(fd, copy)))
      this.#linked.set(key, { at: path, path });
  }

  #create(entry: TreeEntry, at: string, fill: (fd: number) => boolean): void {
    const [{ meta }, name] = [entry, cName(at)];
    const isFile = typeOf(meta) === file.S_IFREG;
    const created = this.#inDirectory(parentOf(at), (fd) =>
      createOwned(fd, name, meta, () =>
        isFile ? file.openat(fd, name, CREATE, 0o600) : createEntry(fd, name, meta),
      ),
    );
    checkCall(created, "create");
    if (isFile) withOpened(created, (fd) => fill(fd) && this.finish(entry, fd));
    else if (typeOf(meta) !== file.S_IFDIR)
      this.#to.with(bytesOf(at), OPEN_ENTRY, (fd) => this.finish(entry, fd));
  }

  #typeAt(path: string): number | null {
    return this.#to.with(bytesOf(path), OPEN_ENTRY, (fd) => statusOf(fd).type);
  }

  #inDirectory<T>(path: string, use: (fd: number) => T): T {
    const fd = checkCall(this.#to.open(bytesOf(path), OPEN_DIRECTORY), "open");
    try {
      return use(fd);
    } finally {
      file.close(fd);
    }
  }

  #naming<T>(path: string, work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof FileFailure)) throw error;
      throw new FileFailure(-error.errno, error.operation, this.#to.location(bytesOf(path)));
    }
  }
}

function rename(fd: number, from: string, to: string): void {
  let result = file.renameat2(fd, cName(from), fd, cName(to), RENAME_NOREPLACE);
  // NFS lacks the flag.
  if (result === -ERRNO.EINVAL) {
    const isTaken = withOpened(file.openat(fd, cName(to), OPEN_ENTRY, 0), () => true);
    result = isTaken ? -ERRNO.EEXIST : file.renameat2(fd, cName(from), fd, cName(to), 0);
  }
  checkCall(result, "rename");
}

/** Commits what `build` adds. */
export function copyInto(
  to: Tree,
  options: CopyOptions,
  build: (copy: TreeCopy) => void,
): CopyCounts {
  using copy = new TreeCopy(to, options);
  build(copy);
  copy.commit();
  return copy.counts;
}
