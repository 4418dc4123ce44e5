/**
 * Reports the paths that a secondary's operations change, as the FUSE server does on a primary (see
 * model/replication/dirty-set.ts). Failed operations count too, as they may have had an effect.
 */

import type { InodeRef, MutationListener } from "#model/replication/dirty-set.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  O_CLOEXEC,
  O_NOFOLLOW,
  O_PATH,
  readlinkat,
  S_IFDIR,
} from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { allocatedLength, type FileId, type Operation } from "../operation.ts";
import { RENAME_EXCHANGE, RENAME_WHITEOUT } from "../rename-entry.ts";
import { joinPath } from "../tree/tree.ts";
import type { FileTable } from "./file-table.ts";

const END = Number.POSITIVE_INFINITY;
const LINK_BYTES_MAX = 4096;
/** The cache is bounded, because the primary's kernel may reference a million files. */
const CACHED_PATHS_MAX = 8192;
const SLASH = 47;
const DELETED = Buffer.from(" (deleted)");

type OperationOf<K extends Operation["kind"]> = Extract<Operation, { kind: K }>;

type ResolvedFile = {
  readonly tree: number;
  readonly inode: InodeKey;
  readonly isDirectory: boolean;
  /** Null if the file has names, but none is known. */
  readonly path: Uint8Array | null;
  /** The entry is stale once this differs from `#pathVersions`. */
  readonly pathVersion: number;
};

export class AppliedReports {
  listener: MutationListener | null = null;
  readonly #files: FileTable;
  readonly #roots: readonly number[];
  readonly #cache = new Map<FileId, ResolvedFile>();
  readonly #prefixes: (Buffer | null)[];
  readonly #stat = new Stat();
  readonly #link = new Uint8Array(LINK_BYTES_MAX);
  /** Incremented by each operation that may change the path of a file or of a directory. */
  readonly #pathVersions = { file: 0, directory: 0 };

  constructor(roots: readonly number[], files: FileTable) {
    this.#roots = roots;
    this.#files = files;
    this.#prefixes = roots.map(() => null);
  }

  reset(): void {
    this.#cache.clear();
  }

  pathOf(id: FileId): Uint8Array | null {
    return this.#find(id)?.path ?? null;
  }

  /** The file that an fsync or an intent for an existing file names; null if there is none. */
  fileOf(op: Operation): InodeRef | null {
    if (op.kind === "fsync") return this.#find(op.id);
    if (op.kind !== "touch" || (op.what !== "content" && op.what !== "sought")) return null;
    const statResult = this.#statPath(this.#roots[op.tree] ?? -1, op.path);
    return statResult < 0 ? null : { tree: op.tree, inode: this.#stat.inodeKey };
  }

  /** Fills `#stat`. */
  #statPath(rootFd: number, path: Uint8Array): number {
    const fd = openBeneath(rootFd, withNul(path), O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
    const statResult = fd < 0 ? fd : this.#stat.of(fd);
    if (fd >= 0) close(fd);
    return statResult;
  }

  /** Reports a file that is about to lose one of several names. */
  before(op: Operation): void {
    if (op.kind === "unlink") this.#reportLostName(op.parent, op.name);
    else if (op.kind === "rename" && (op.flags & RENAME_EXCHANGE) === 0) {
      this.#reportLostName(op.newParent, op.newName);
    }
  }

  /** `createdInode` is the result of a successful `create`. */
  after(op: Operation, createdInode: InodeKey | null = null): void {
    switch (op.kind) {
      case "write":
        this.#reportFile(op.id, op.offsetBytes, op.data.length);
        return;
      case "truncate":
        this.#reportFile(op.id, op.sizeBytes, END);
        return;
      case "fallocate":
        this.#reportFile(op.id, op.offsetBytes, allocatedLength(op.mode, op.lengthBytes));
        return;
      case "setattr":
      case "setxattr":
      case "removexattr":
        this.#reportFile(op.id, 0, 0);
        return;
      case "touch":
        this.#reportIntent(op);
        return;
      case "forget":
        this.#cache.delete(op.id);
        return;
      default:
        this.#reportNames(op);
        if (op.kind === "create" && createdInode !== null) this.#cacheCreated(op, createdInode);
    }
  }

  /** Saves the path lookup at the file's first write. */
  #cacheCreated({ id, parent, name }: OperationOf<"create">, inode: InodeKey): void {
    const directory = this.listener === null ? null : this.#find(parent);
    if (directory === null || directory.path === null) return;
    const path = joinPath(directory.path, name);
    const { tree } = directory;
    this.#addToCache(id, {
      tree,
      inode,
      isDirectory: false,
      path,
      pathVersion: this.#pathVersions.file,
    });
  }

  #reportNames(op: Operation): void {
    switch (op.kind) {
      case "create":
      case "mkdir":
      case "symlink":
        this.#files.inheritTree(op.id, op.parent);
        this.#reportAdded(op.parent, op.name);
        return;
      case "bind":
        this.#files.inheritTree(op.id, op.parent);
        return;
      case "link":
        this.#pathVersions.file += 1;
        this.#files.inheritTree(op.id, op.parent);
        this.#reportFile(op.id, 0, 0);
        this.#reportAdded(op.parent, op.name);
        return;
      case "unlink":
      case "rmdir":
        this.#pathVersions.file += 1;
        if (op.kind === "rmdir") this.#pathVersions.directory += 1;
        this.#reportFile(op.parent, 0, 0);
        return;
      case "rename":
        this.#pathVersions.file += 1;
        this.#pathVersions.directory += 1;
        if ((op.flags & RENAME_EXCHANGE) !== 0) this.#reportAdded(op.parent, op.name);
        else this.#reportMove(op);
        if ((op.flags & RENAME_WHITEOUT) !== 0) this.#reportAdded(op.parent, op.name);
        this.#reportAdded(op.newParent, op.newName);
        return;
      default:
    }
  }

  #reportFile(id: FileId, offsetBytes: number, lengthBytes: number): void {
    const { listener } = this;
    const found = listener === null ? null : this.#find(id);
    if (listener === null || found === null) return;
    const { tree, path, inode } = found;
    if (path === null) listener.changedInode(tree, inode);
    else if (found.isDirectory) listener.changedDirectory(tree, path);
    else listener.changedFile(tree, path, { inode, offsetBytes, lengthBytes });
  }

  #reportAdded(parent: FileId, name: Uint8Array): void {
    const { listener } = this;
    const found = listener === null ? null : this.#find(parent);
    if (listener === null || found === null) return;
    if (found.path === null) {
      listener.changedEverything();
      return;
    }
    listener.changedDirectory(found.tree, found.path);
    listener.changedSubtree(found.tree, joinPath(found.path, name));
  }

  /** Records the primary's write intent, which changes no file on this node. */
  #reportIntent({ tree, path, what, startBytes, endBytes }: OperationOf<"touch">): void {
    const { listener } = this;
    const rootFd = this.#roots[tree];
    if (listener === null || rootFd === undefined) return;
    if (what === "everything") listener.changedEverything();
    else if (what === "names") listener.changedDirectory(tree, path);
    else if (what === "all") listener.changedSubtree(tree, path);
    else this.#reportFileIntent(listener, rootFd, { tree, path, what, startBytes, endBytes });
  }

  #reportFileIntent(
    listener: MutationListener,
    rootFd: number,
    op: Pick<OperationOf<"touch">, "tree" | "path" | "what" | "startBytes" | "endBytes">,
  ): void {
    const statResult = this.#statPath(rootFd, op.path);
    // The path is too long or does not exist here, so mark all of it.
    if (statResult < 0) listener.changedSubtree(op.tree, op.path);
    else if (op.what === "sought") listener.changedInode(op.tree, this.#stat.inodeKey);
    else {
      const lengthBytes =
        op.endBytes === Number.MAX_SAFE_INTEGER ? END : op.endBytes - op.startBytes;
      const change = { inode: this.#stat.inodeKey, offsetBytes: op.startBytes, lengthBytes };
      listener.changedFile(op.tree, op.path, change);
    }
  }

  #reportMove(op: OperationOf<"rename">): void {
    this.#reportFile(op.parent, 0, 0);
    const [from, to] = [this.#find(op.parent), this.#find(op.newParent)];
    if (from === null || from.path === null || to === null || to.path === null) return;
    this.listener?.renamed(from.tree, joinPath(from.path, op.name), joinPath(to.path, op.newName));
  }

  #reportLostName(parent: FileId, name: Uint8Array): void {
    const tree = this.#files.treeOf(parent);
    const fd = this.#files.descriptor(parent);
    if (tree === null || fd < 0 || this.#stat.at(fd, withNul(name)) < 0) return;
    const { linkCount, type, inodeKey } = this.#stat;
    if (type !== S_IFDIR && linkCount > 1) this.listener?.lostName(tree, inodeKey);
  }

  /** Null if the file has no name, or on an error, which marks everything as changed. */
  #find(id: FileId): ResolvedFile | null {
    const cached = this.#cache.get(id);
    if (cached !== undefined && cached.pathVersion === this.#pathVersionFor(cached.isDirectory))
      return cached;
    const tree = this.#files.treeOf(id);
    const fd = this.#files.descriptor(id);
    // An O_TMPFILE belongs to no tree until it is linked.
    if (tree === null) return null;
    if (fd < 0 || this.#stat.of(fd) < 0) {
      this.listener?.changedEverything();
      return null;
    }
    const { linkCount, type, inodeKey } = this.#stat;
    if (linkCount === 0) return null;
    const isDirectory = type === S_IFDIR;
    const path = id <= this.#roots.length ? new Uint8Array(0) : this.#pathOf(fd, tree);
    const found = {
      tree,
      inode: inodeKey,
      isDirectory,
      path,
      pathVersion: this.#pathVersionFor(isDirectory),
    };
    this.#addToCache(id, found);
    return found;
  }

  #addToCache(id: FileId, found: ResolvedFile): void {
    // Resolving a file again takes only two system calls.
    if (this.#cache.size >= CACHED_PATHS_MAX) this.#cache.clear();
    this.#cache.set(id, found);
  }

  #pathVersionFor(isDirectory: boolean): number {
    return isDirectory ? this.#pathVersions.directory : this.#pathVersions.file;
  }

  #pathOf(fd: number, tree: number): Uint8Array | null {
    const link = this.#readLink(fd);
    if (link === null) return null;
    let prefix = this.#prefixes[tree] ?? null;
    if (prefix === null || !isBelow(link, prefix)) {
      prefix = this.#readLink(this.#roots[tree] ?? -1);
      this.#prefixes[tree] = prefix;
    }
    if (prefix === null || !isBelow(link, prefix)) return null;
    const path = link.subarray(prefix.length === 1 ? 1 : prefix.length + 1);
    // If a real name has this suffix, the file is still found by its inode number.
    return path.subarray(-DELETED.length).equals(DELETED) ? null : path;
  }

  #readLink(fd: number): Buffer | null {
    const length = readlinkat(AT_FDCWD, descriptorPath(fd), this.#link, LINK_BYTES_MAX);
    return length < 0 ? null : Buffer.from(this.#link.subarray(0, length));
  }
}

/** `prefix` is the absolute path of a directory. */
function isBelow(path: Buffer, prefix: Buffer): boolean {
  if (path.length <= prefix.length || !path.subarray(0, prefix.length).equals(prefix)) return false;
  return prefix.length === 1 || path[prefix.length] === SLASH;
}
