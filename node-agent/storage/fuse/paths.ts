/**
 * Finds a node's current path, relative to the tree's root. readlink(2) of /proc/self/fd/N follows
 * renames, so it is accurate on the thread that makes all changes. Three cases need a search by
 * inode number: a path longer than a page, a hard link that was removed, and a file opened by
 * handle.
 */

import { listedNumbersOf } from "#model/replication/inode-set.ts";
import { listDirectory } from "../../platform/linux/directory.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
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
import { joinPath } from "../tree/tree.ts";
import { type InodeTable, type Node, openPath } from "./inode-table.ts";

const SLASH = 47;
const PATH_BYTES_MAX = 4096;
const DELETED = Buffer.from(" (deleted)");
const TYPE_SHIFT = 12;

/** A path, null if the file is unlinked, or -errno. */
export type FoundPath = Uint8Array | null | number;

const endsWith = (bytes: Uint8Array, tail: Uint8Array): boolean =>
  bytes.length >= tail.length &&
  Buffer.compare(bytes.subarray(bytes.length - tail.length), tail) === 0;

const startsWith = (bytes: Uint8Array, head: Uint8Array): boolean =>
  Buffer.compare(bytes.subarray(0, head.length), head) === 0;

export function splitNames(path: Uint8Array): Uint8Array[] {
  const names: Uint8Array[] = [];
  for (let rest = path; rest.length > 0;) {
    const slash = rest.indexOf(SLASH);
    names.push(slash < 0 ? rest : rest.subarray(0, slash));
    rest = slash < 0 ? rest.subarray(rest.length) : rest.subarray(slash + 1);
  }
  return names;
}

export class PathFinder {
  readonly #nodes: InodeTable;
  readonly #stat = new Stat();
  readonly #link = new Uint8Array(PATH_BYTES_MAX);
  readonly #prefix = new Uint8Array(PATH_BYTES_MAX);

  constructor(nodes: InodeTable) {
    this.#nodes = nodes;
  }

  /** Returns the path in a new buffer. */
  of(node: Node): FoundPath {
    if (node === this.#nodes.root) return new Uint8Array(0);
    const fd = this.#nodes.descriptor(node);
    if (fd < 0) return fd;
    const length = readlinkat(AT_FDCWD, descriptorPath(fd), this.#link, PATH_BYTES_MAX);
    if (length < 0) return length === -ERRNO.ENAMETOOLONG ? this.#search(node) : length;
    const root = descriptorPath(this.#nodes.root.fd);
    const prefix = readlinkat(AT_FDCWD, root, this.#prefix, PATH_BYTES_MAX);
    if (prefix < 0) return prefix;
    // Skip the root's path and the slash after it, unless the root is `/` itself.
    const skipped = prefix === 1 ? 1 : prefix + 1;
    // A file opened by handle may have no dentry inside the tree.
    if (length <= skipped || !startsWith(this.#link, this.#prefix.subarray(0, prefix))) {
      return this.#search(node);
    }
    const path = this.#link.slice(skipped, length);
    // A real name may also end in " (deleted)".
    if (!endsWith(path, DELETED) || this.#isAt(path, node)) return path;
    const statResult = this.#stat.of(fd);
    if (statResult < 0) return statResult;
    const hasNames = node.type === S_IFDIR ? false : this.#stat.linkCount > 0;
    return hasNames ? this.#search(node) : null;
  }

  #isAt(path: Uint8Array, node: Node): boolean {
    const flags = O_PATH | O_NOFOLLOW | O_CLOEXEC;
    const fd = openBeneath(this.#nodes.root.fd, withNul(path), flags, 0);
    if (fd < 0) return false;
    const statResult = this.#stat.of(fd);
    close(fd);
    return statResult === 0 && this.#stat.inodeKey === node.key;
  }

  /** Searches the last known parent, then the whole tree. Slow, but rarely needed. */
  #search(node: Node): FoundPath {
    const parent = this.#nodes.get(node.parentId);
    if (parent !== undefined && parent !== node) {
      const fd = this.#nodes.descriptor(parent);
      const name = fd < 0 ? null : nameIn(fd, node);
      const directory = name === null ? null : this.of(parent);
      if (name !== null && directory instanceof Uint8Array) return joinPath(directory, name);
    }
    const names = searchBelow(this.#nodes.root.fd, node);
    return names === null ? -ERRNO.ESTALE : names.reduceRight(joinPath, new Uint8Array(0));
  }
}

function leadsTo(
  directory: number,
  { key }: Node,
): (entry: { readonly inode: number; readonly name: Uint8Array }) => boolean {
  const numbers = listedNumbersOf(key);
  const stat = new Stat();
  return ({ inode, name }) =>
    numbers.includes(inode) && stat.at(directory, withNul(name)) === 0 && stat.inodeKey === key;
}

function nameIn(directory: number, node: Node): Uint8Array | null {
  const entries = listDirectory(directory);
  if (typeof entries === "number") return null;
  return entries.find(leadsTo(directory, node))?.name ?? null;
}

/** The names from `directory` down to `node`, innermost first; null when it is nowhere below. */
function searchBelow(directory: number, node: Node): Uint8Array[] | null {
  const entries = listDirectory(directory);
  if (typeof entries === "number") return null;
  const found = entries.find(leadsTo(directory, node));
  if (found !== undefined) return [found.name];
  for (const entry of entries) {
    // Type 0 is DT_UNKNOWN, which may be a directory.
    if (entry.type !== 0 && entry.type !== S_IFDIR >>> TYPE_SHIFT) continue;
    const child = openPath(directory, withNul(entry.name));
    if (child < 0) continue;
    const names = searchBelow(child, node);
    close(child);
    if (names !== null) return [...names, entry.name];
  }
  return null;
}
