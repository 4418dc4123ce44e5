/**
 * A writable copy of a tree that never changes its original. Entries are read when they are first
 * used, names and attributes change in memory, and only written pages take disk space.
 * Paths and names are in Latin-1. The kernel checks permissions and types before it calls.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import { S_IFCHR, S_IFDIR, S_IFLNK, S_IFMT } from "../../platform/linux/file.ts";
import { ROOT_NODE_ID } from "../fuse/protocol/opcodes.ts";
import { statOf } from "../undo/inodes.ts";
import { type FoundOriginal, Originals } from "./originals.ts";
import { type PageStore, ScratchContent } from "./scratch-content.ts";
import { currentTime, isDirectory, markModified, type ScratchInode } from "./scratch-inode.ts";

/** For a path of the copy, the path that is shown there instead; null for an empty directory. */
export type Grafts = ReadonlyMap<string, string | null>;
export type NewInode = Pick<ScratchInode, "mode" | "uid" | "gid"> &
  Partial<Pick<ScratchInode, "rdev" | "target" | "content">>;
export type Name = { readonly directory: ScratchInode; readonly name: string };

const S_ISGID = 0o2000;
const RENAME_EXCHANGE = 2;
const RENAME_WHITEOUT = 4;
const DEFAULT_ACL = "system.posix_acl_default";
const ACCESS_ACL = "system.posix_acl_access";
const EMPTY_DIRECTORY = { mode: S_IFDIR | 0o755, uid: 0, gid: 0 };

export class ScratchTree {
  readonly store: PageStore;
  readonly #originals = new Originals();
  readonly #grafts: Grafts;
  /** For each directory above a graft, the names that lead to grafts. */
  readonly #graftNames = new Map<string, Set<string>>();
  readonly #inodes = new Map<number, ScratchInode>();
  /** By the identity of their original. */
  readonly #hardLinks = new Map<string, ScratchInode>();
  #nextId = ROOT_NODE_ID;

  /** `root` is the original's path, without a trailing slash. */
  constructor(root: string, grafts: Grafts, store: PageStore) {
    this.store = store;
    this.#grafts = grafts;
    for (const path of grafts.keys()) {
      const names = path.split("/");
      for (let depth = 1; depth < names.length; depth += 1) {
        const parent = names.slice(0, depth).join("/");
        const known = this.#graftNames.get(parent) ?? new Set();
        this.#graftNames.set(parent, known.add(names[depth] ?? ""));
      }
    }
    const found = this.#originals.at(root);
    if (found === null) throw new Error(`${root} does not exist`);
    this.#adopt(found, "");
  }

  get(id: number): ScratchInode | undefined {
    return this.#inodes.get(id);
  }

  child({ directory, name }: Name): ScratchInode | null {
    const known = directory.entries.get(name);
    if (known !== undefined) return known;
    const found = this.#load({ directory, name });
    if (found !== null) directory.entries.set(name, found);
    return found;
  }

  /** The `d_type` of each name. */
  list(directory: ScratchInode): Map<string, number> {
    const { original, firstPath, entries } = directory;
    const types = new Map(original === null ? [] : this.#originals.list(original));
    for (const name of (firstPath !== null && this.#graftNames.get(firstPath)) || []) {
      if (this.child({ directory, name }) === null) types.delete(name);
    }
    for (const [name, inode] of entries) {
      if (inode === null) types.delete(name);
      else types.set(name, inode.mode >> 12);
    }
    return types;
  }

  /** The inode has no name until `link` gives it one. */
  create(directory: ScratchInode, given: NewInode): ScratchInode {
    const inode = this.#add(given, null);
    inode.linkCount = 0;
    if ((directory.mode & S_ISGID) !== 0) {
      inode.gid = directory.gid;
      if (isDirectory(inode)) inode.mode |= S_ISGID;
    }
    const acl = directory.xattrs.get(DEFAULT_ACL);
    if (acl === undefined || (inode.mode & S_IFMT) === S_IFLNK) return inode;
    inode.xattrs.set(ACCESS_ACL, acl);
    if (isDirectory(inode)) inode.xattrs.set(DEFAULT_ACL, acl);
    return inode;
  }

  link(at: Name, inode: ScratchInode): void {
    this.#replace(at, inode);
  }

  /** 0 or -errno. */
  remove(at: Name): number {
    const inode = this.child(at);
    if (inode === null) return -ERRNO.ENOENT;
    if (this.#hasEntries(inode)) return -ERRNO.ENOTEMPTY;
    this.#replace(at, null);
    return 0;
  }

  /** 0 or -errno. `flags` are those of renameat2(2). */
  rename(from: Name, to: Name, flags: number): number {
    const [moved, replaced] = [this.child(from), this.child(to)];
    const isExchange = (flags & RENAME_EXCHANGE) !== 0;
    if (moved === null) return -ERRNO.ENOENT;
    if (!isExchange && replaced !== null && this.#hasEntries(replaced)) return -ERRNO.ENOTEMPTY;
    const whiteout = { mode: S_IFCHR, uid: 0, gid: 0 };
    const left = (flags & RENAME_WHITEOUT) === 0 ? null : this.create(from.directory, whiteout);
    this.#replace(to, moved);
    this.#replace(from, isExchange ? replaced : left);
    return 0;
  }

  /** The kernel has dropped the inode, so a deleted file is no longer open. */
  forget(id: number): void {
    const inode = this.#inodes.get(id);
    if (inode?.linkCount !== 0) return;
    inode.content.resize(0);
    this.#inodes.delete(id);
  }

  #hasEntries(inode: ScratchInode): boolean {
    return isDirectory(inode) && this.list(inode).size > 0;
  }

  #replace(at: Name, inode: ScratchInode | null): void {
    const { directory, name } = at;
    const previous = this.child(at);
    if (previous !== null) previous.linkCount -= 1;
    if (inode !== null) inode.linkCount += 1;
    if (inode === null && directory.firstPath === null) directory.entries.delete(name);
    else directory.entries.set(name, inode);
    markModified(directory);
  }

  #load({ directory: { original, firstPath }, name }: Name): ScratchInode | null {
    if (firstPath === null) return null;
    const path = `${firstPath}/${name}`;
    const graft = this.#grafts.get(path);
    if (graft === null) return this.#add(EMPTY_DIRECTORY, path);
    const found =
      graft === undefined
        ? original && this.#originals.child(original, name)
        : this.#originals.at(graft);
    if (found !== null) return this.#adopt(found, path);
    return this.#graftNames.has(path) ? this.#add(EMPTY_DIRECTORY, path) : null;
  }

  #adopt({ original, attributes }: FoundOriginal, path: string): ScratchInode {
    const known = this.#hardLinks.get(original.identity);
    if (known !== undefined) return known;
    const { mode, uid, gid, rdev, linkCount, sizeBytes, atime, mtime, ctime } = statOf(attributes);
    const inode: ScratchInode = {
      id: this.#nextId++,
      mode,
      uid,
      gid,
      rdev,
      atime,
      mtime,
      ctime,
      original,
      // For a directory, 1 means that its subdirectories are not counted.
      linkCount: isDirectory({ mode }) ? 1 : linkCount,
      target: attributes.target,
      xattrs: new Map(attributes.xattrs.map(([key, value]) => [key, Buffer.from(value, "base64")])),
      content: new ScratchContent(this.store, sizeBytes, (offsetBytes, into) =>
        this.#originals.read(original, offsetBytes, into),
      ),
      entries: new Map(),
      firstPath: path,
    };
    if (inode.linkCount > 1) this.#hardLinks.set(original.identity, inode);
    this.#inodes.set(inode.id, inode);
    return inode;
  }

  #add(given: NewInode, path: string | null): ScratchInode {
    const { mode, uid, gid, rdev = 0, target = "" } = given;
    const time = currentTime();
    const inode: ScratchInode = {
      id: this.#nextId++,
      mode,
      uid,
      gid,
      rdev,
      target,
      atime: time,
      mtime: time,
      ctime: time,
      linkCount: 1,
      xattrs: new Map(),
      content: given.content ?? new ScratchContent(this.store, target.length),
      entries: new Map(),
      original: null,
      firstPath: path,
    };
    this.#inodes.set(inode.id, inode);
    return inode;
  }
}
