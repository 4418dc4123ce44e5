/**
 * Saves (*sets aside*) the files that a resync would otherwise delete or overwrite. The `keep…`
 * methods store a copy. One resync writes one *set*, and so does one verification
 * (verify/evidence.ts). set-writer.ts has the format. A path that is taken gets `.1`, `.2`, ...
 *
 * A *part* is a folder that stores one tree's entries. If the tree is on another disk than the set,
 * its entries stay in a part on that disk (aside-disk.ts), and only those that do not fit there are
 * copied into the set. A whole copy is durable before its original is touched. No copy takes the
 * last free space of a disk.
 */

import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readlinkSync,
  rmSync,
  statfsSync,
} from "node:fs";
import { basename } from "node:path";
import { keyOf } from "#model/replication/dirty-set.ts";
import { spareBytes } from "../../platform/linux/disk-space.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { writeAt } from "../tree/content.ts";
import { copyInto, type TreeCopy } from "../tree/copy.ts";
import { remove, removeEntry } from "../tree/remove.ts";
import {
  CREATE,
  check,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
  pathKey,
  showPath,
  splitPath,
  Tree,
} from "../tree/tree.ts";
import { forEachBelow, linkKeyOf } from "../tree/visit.ts";
import { createPart } from "./aside-disk.ts";
import { SetWriter } from "./set-writer.ts";

const RENAME_NOREPLACE = 1;
const SAME_NAME_MAX = 1000;
const PATHS_MAX = 10;
const STAT_BLOCK_BYTES = 512;
/** Leaves room for a suffix and a number. */
const STEM_BYTES_MAX = 240;
/** For a larger entry, a verification saves only the byte ranges that differ. */
const EVIDENCE_BYTES_MAX = 4 * 1024 ** 3;
/** The share of a data disk that a set leaves free if the state disk has room. */
const APPLICATION_SHARE = 0.2;
const OPERATION = "set aside";

/** Stores an entry as `destination` in `part`. Returns 0 or -errno. */
type Attempt = (part: Tree, parentFd: number, destination: Uint8Array) => number;

type KeepAction = "moved" | "copied" | "reserved";

type BlocksFile = {
  readonly fd: number;
  readonly tree: Tree;
  readonly part: Tree;
  readonly path: Uint8Array;
  isListed: boolean;
};

export class Aside {
  readonly #set: SetWriter;
  /** The files with further hard links that each part has got a copy of. */
  readonly #copied = new Map<Tree, Map<string, string>>();
  /** Where the entries of each tree can be stored, in order of preference. */
  readonly #parts = new Map<number, Tree[]>();
  /** The activity log limits how many files this can hold. */
  readonly #blockFiles = new Map<string, BlocksFile>();
  /** The files that `keepExcerpt` has created. */
  readonly #excerptFiles = new Map<string, { readonly part: Tree; readonly path: Uint8Array }>();
  /** The folder was made here and holds no entry yet. */
  #isUnused: boolean;
  #keptBytes = 0;
  entries = 0;
  readonly paths: string[] = [];

  /** The set has the file `LOST-WRITES`, which raises an alert until the set is purged. */
  mayHoldLostWrites = false;
  /** Whether the source may lack acknowledged writes that this copy holds. */
  readonly #maySourceLackWrites: () => boolean;
  #hasSourceAllWrites = false;

  constructor(folder: string, maySourceLackWrites: () => boolean = () => false) {
    this.#maySourceLackWrites = maySourceLackWrites;
    this.#set = new SetWriter(folder);
    this.#isUnused = !existsSync(folder);
  }

  /** Moves the entry `path`, whose parent is `directoryFd`, into the set. */
  move(tree: Tree, directoryFd: number, path: Uint8Array): void {
    let isCopied = false;
    this.#keep("moved", tree, path, (part, parentFd, destination) => {
      const [from, to] = [withNul(splitPath(path).name), withNul(splitPath(destination).name)];
      tree.undo?.beforeName(directoryFd, splitPath(path).name);
      tree.undo?.beforeSetAside(this.#set.folder, parentFd, splitPath(destination).name);
      // A file with another hard link in the tree would keep changing, so it is copied instead.
      const moved = hasOutsideLinks(tree, path, this.#copied.get(part))
        ? -ERRNO.EXDEV
        : file.renameat2(directoryFd, from, parentFd, to, RENAME_NOREPLACE);
      isCopied = moved === -ERRNO.EXDEV;
      if (!isCopied) return moved;
      requireRoom(tree, path, part, this.#copied.get(part));
      return this.#copy(part, destination, true, (copy) => copy.addTree(tree, path, destination));
    });
    if (isCopied) remove(tree, directoryFd, path);
  }

  /** Keeps a copy of the regular file `fd`, whose content is about to change in place. */
  keepCopy(tree: Tree, path: Uint8Array, fd: number): void {
    this.#keep("copied", tree, path, (part, _parentFd, destination) => {
      const beforeCopy = (): void => requireRoom(tree, path, part);
      return this.#copy(part, destination, true, (copy) =>
        copy.addFile(fd, pathKey(destination), undefined, beforeCopy),
      );
    });
  }

  /**
   * For a verification: copies an entry if that leaves half of a disk's spare space. The state disk
   * comes first, because the application needs the space on the data disk.
   */
  copyIfRoom(tree: Tree, path: Uint8Array): boolean {
    const bytes = allocatedBytes(tree, path);
    const copy: Attempt = (part, _parentFd, destination) => {
      if (bytes > Math.min(EVIDENCE_BYTES_MAX, spareBytes(part.rootFd) / 2)) return -ERRNO.ENOSPC;
      const copied = this.#copy(part, destination, false, (one) =>
        one.addTree(tree, path, destination),
      );
      // The application may have renamed the entry before it was opened.
      return part.with(destination, OPEN_ENTRY, () => copied) ?? -ERRNO.ENOENT;
    };
    return this.#tryToKeep("copied", tree, path, copy, true) === 0;
  }

  /** For a verification: durably writes `bytes` to a file that is named like the entry, plus `suffix`. */
  keepExcerpt(
    tree: Tree,
    path: Uint8Array,
    suffix: string,
    offsetBytes: number,
    bytes: Uint8Array,
  ): void {
    const key = `${keyOf(tree.index, path)}/${suffix}`;
    const write = (part: Tree, to: Uint8Array): number =>
      part.with(to, OPEN_TO_CHANGE, (fd) => {
        if (spareBytes(fd) < bytes.length) return -ERRNO.ENOSPC;
        writeAt(fd, bytes, offsetBytes, tree.location(path));
        return file.fsync(fd);
      }) ?? -ERRNO.ENOENT;
    const create: Attempt = (part, parentFd, destination) => {
      const name = withNul(splitPath(destination).name);
      const created = file.mknodat(parentFd, name, file.S_IFREG | 0o600, 0);
      if (created < 0) return created;
      const result = resultOf(() => write(part, destination) || file.syncfs(part.rootFd));
      if (result === 0) this.#excerptFiles.set(key, { part, path: destination });
      else removeEntry(part, destination);
      return result;
    };
    const known = this.#excerptFiles.get(key);
    const result = known
      ? write(known.part, known.path)
      : this.#tryToKeep("copied", tree, withSuffix(path, suffix), create, true);
    check(result, OPERATION, tree.location(path));
  }

  /**
   * Opens the sparse file `NAME.blocks`, which receives a large file's overwritten blocks
   * (saved-blocks.ts). It is listed in the set once it has content.
   */
  blocksFd(tree: Tree, path: Uint8Array): number {
    const key = keyOf(tree.index, path);
    const known = this.#blockFiles.get(key);
    if (known !== undefined) return known.fd;
    let fd = -1;
    this.#keep("reserved", tree, withSuffix(path, ".blocks"), (part, parentFd, destination) => {
      fd = file.openat(parentFd, withNul(splitPath(destination).name), CREATE, 0o600);
      if (fd >= 0)
        this.#blockFiles.set(key, { fd, tree, part, path: destination, isListed: false });
      return Math.min(fd, 0);
    });
    return fd;
  }

  listBlockFiles(): void {
    for (const blocks of this.#blockFiles.values()) {
      if (blocks.isListed || fstatSync(blocks.fd).size === 0) continue;
      blocks.isListed = true;
      this.#isUnused = false;
      resultOf(() => {
        this.#markLostWrites();
        this.#list("copied", blocks.tree, blocks.path);
        return 0;
      });
    }
  }

  closeAll(): void {
    this.listBlockFiles();
    for (const { fd, part, path, isListed } of this.#blockFiles.values()) {
      file.close(fd);
      if (!isListed) file.unlinkat(part.rootFd, withNul(path), 0);
    }
    this.#blockFiles.clear();
    for (const { rootFd } of [...this.#parts.values()].flat()) {
      file.syncfs(rootFd);
      if (this.#isUnused) removeIfEmpty(rootFd);
      closeSync(rootFd);
    }
    this.#parts.clear();
    // Attempts that fail for lack of space must not leave one empty set each.
    if (this.#isUnused) rmSync(this.#set.folder, { recursive: true, force: true });
  }

  #keep(action: KeepAction, tree: Tree, path: Uint8Array, attempt: Attempt): void {
    if (action !== "reserved") this.#keptBytes += allocatedBytes(tree, path);
    // Whichever call failed, it is reported as a failure to set this entry aside.
    check(this.#tryToKeep(action, tree, path, attempt, false), OPERATION, tree.location(path));
  }

  #tryToKeep(
    action: KeepAction,
    tree: Tree,
    path: Uint8Array,
    attempt: Attempt,
    prefersStateDisk: boolean,
  ): number {
    return resultOf(() => {
      const parts = this.#parts.get(tree.index) ?? this.#createParts(tree);
      if (action !== "reserved" && this.#maySourceLackWrites()) this.#markLostWrites();
      let result = 0;
      for (const part of prefersStateDisk || this.#isDataDiskShort(parts)
        ? parts.toReversed()
        : parts) {
        result = resultOf(() => keepUnderFreeName(part, path, attempt));
        if (result === 0) break;
      }
      if (result === 0 && action !== "reserved") this.#list(action, tree, path);
      return result;
    });
  }

  /** Whether to prefer the state disk, to leave room on the data disk for the primary's files. */
  #isDataDiskShort([data, state]: readonly Tree[]): boolean {
    if (data === undefined || state === undefined) return false;
    const { blocks, bsize } = statfsSync(pathThrough(data.rootFd));
    const stateBytesMax = spareBytes(state.rootFd) / 2;
    const marginBytes = Math.min(APPLICATION_SHARE * blocks * bsize, stateBytesMax);
    return (
      spareBytes(data.rootFd) < this.#keptBytes + marginBytes && this.#keptBytes < stateBytesMax
    );
  }

  /** The source has every flushed write, so a file differs by its later writes or by unflushed ones. */
  ruleOutLostWrites(): void {
    this.#hasSourceAllWrites = true;
  }

  #markLostWrites(): void {
    if (this.#hasSourceAllWrites) return;
    if (!this.mayHoldLostWrites) this.#set.markLostWrites();
    this.mayHoldLostWrites = true;
  }

  #createParts(tree: Tree): Tree[] {
    const folder = this.#set.addTree(tree.index, pathOf(tree));
    this.#set.append();
    const stateFd = openSync(folder, OPEN_DIRECTORY);
    const isSameDisk = fstatSync(stateFd).dev === fstatSync(tree.rootFd).dev;
    const name = `${basename(this.#set.folder)}-${tree.index + 1}`;
    const dataFd = isSameDisk ? null : createPart(tree.rootFd, name);
    const parts = [dataFd, stateFd]
      .filter((fd) => fd !== null)
      .map((rootFd) => new Tree(tree.index, { rootFd, exclusions: [] }));
    this.#parts.set(tree.index, parts);
    if (dataFd !== null) {
      this.#set.linkPart(tree.index, readlinkSync(pathThrough(dataFd)));
      check(file.syncfs(stateFd), OPERATION, tree.location(new Uint8Array()));
    }
    return parts;
  }

  #list(action: "moved" | "copied", tree: Tree, path: Uint8Array): void {
    this.#isUnused = false;
    this.entries += 1;
    if (this.paths.length < PATHS_MAX) this.paths.push(`${pathOf(tree)}/${showPath(path)}`);
    this.#set.append([action, tree.index, path]);
  }

  /** Returns 0, or -EEXIST if the name is taken. */
  #copy(
    part: Tree,
    path: Uint8Array,
    flushesDisk: boolean,
    build: (copy: TreeCopy) => void,
  ): number {
    if (exists(part, path)) return -ERRNO.EEXIST;
    const earlier = this.#copied.get(part) ?? new Map();
    this.#copied.set(part, earlier);
    copyInto(part, { flushesDisk, earlier }, build);
    return 0;
  }
}

const pathOf = ({ rootFd }: Tree): string => readlinkSync(pathThrough(rootFd));

function resultOf(call: () => number): number {
  try {
    return call();
  } catch (error) {
    if (!(error instanceof Error && "errno" in error)) throw error;
    return -Math.abs(Number(error.errno));
  }
}

function keepUnderFreeName(part: Tree, path: Uint8Array, attempt: Attempt): number {
  const parentFd = makeDirectories(part, splitPath(path).directory);
  try {
    let result = attempt(part, parentFd, path);
    for (let count = 1; result === -ERRNO.EEXIST && count <= SAME_NAME_MAX; count += 1) {
      result = attempt(part, parentFd, Buffer.concat([path, Buffer.from(`.${count}`)]));
    }
    return result;
  } finally {
    file.close(parentFd);
  }
}

function withSuffix(path: Uint8Array, suffix: string): Uint8Array {
  const { directory, name } = splitPath(path);
  return joinPath(
    directory,
    Buffer.concat([name.subarray(0, STEM_BYTES_MAX), Buffer.from(suffix)]),
  );
}

/** Counts each file once, and none that is `copied` already. */
export function allocatedBytes(
  tree: Tree,
  path: Uint8Array,
  copied?: ReadonlyMap<string, string>,
): number {
  const counted = new Set<string>();
  let bytes = 0;
  forEachBelow(tree, path, (_path, stat) => {
    const key = linkKeyOf(stat);
    if (!counted.has(key) && !copied?.has(key)) bytes += stat.blocks * STAT_BLOCK_BYTES;
    if (stat.linkCount > 1) counted.add(key);
  });
  return bytes;
}

/** Throws unless a copy of the entry fits on the disk of `to`. */
export function requireRoom(
  tree: Tree,
  path: Uint8Array,
  to: Tree,
  copied?: ReadonlyMap<string, string>,
): void {
  const neededBytes = allocatedBytes(tree, path, copied);
  if (fstatSync(tree.rootFd).dev === fstatSync(to.rootFd).dev) tree.undo?.makeRoom(neededBytes);
  if (neededBytes > spareBytes(to.rootFd)) check(-ERRNO.ENOSPC, OPERATION, tree.location(path));
}

/** Whether a file at or below `path` has a hard link elsewhere, or had one that is now `copied`. */
function hasOutsideLinks(
  tree: Tree,
  path: Uint8Array,
  copied?: ReadonlyMap<string, string>,
): boolean {
  const unvisitedLinks = new Map<number | bigint, number>();
  let wasLinked = false;
  forEachBelow(tree, path, (_path, stat) => {
    const { type, inodeKey, linkCount } = stat;
    wasLinked ||= copied?.has(linkKeyOf(stat)) === true;
    if (type === file.S_IFDIR) return;
    const unvisited = (unvisitedLinks.get(inodeKey) ?? linkCount) - 1;
    if (unvisited > 0) unvisitedLinks.set(inodeKey, unvisited);
    else unvisitedLinks.delete(inodeKey);
  });
  return wasLinked || unvisitedLinks.size > 0;
}

function removeIfEmpty(rootFd: number): void {
  const part = new Tree(0, { rootFd, exclusions: [] });
  const paths: Uint8Array[] = [Buffer.from(`../${basename(pathOf(part))}`)];
  resultOf(() => {
    forEachBelow(part, new Uint8Array(), (path) => paths.push(path));
    for (const path of paths.reverse()) file.unlinkat(rootFd, withNul(path), file.AT_REMOVEDIR);
    return 0;
  });
}

const exists = (tree: Tree, path: Uint8Array): boolean =>
  tree.with(path, OPEN_ENTRY, () => true) !== null;

function makeDirectories(tree: Tree, path: Uint8Array): number {
  let at = check(tree.open(new Uint8Array(), OPEN_DIRECTORY), "open", tree.location(path));
  let prefix: Uint8Array = new Uint8Array();
  for (let rest = path; rest.length > 0;) {
    const slash = rest.indexOf(47);
    const name = slash < 0 ? rest : rest.subarray(0, slash);
    rest = slash < 0 ? new Uint8Array() : rest.subarray(slash + 1);
    prefix = joinPath(prefix, name);
    const created = file.mkdirat(at, withNul(name), 0o700);
    const next = file.openat(at, withNul(name), OPEN_DIRECTORY, 0);
    file.close(at);
    if (created !== -ERRNO.EEXIST) check(created, "mkdir", tree.location(prefix));
    at = check(next, "open", tree.location(prefix));
  }
  return at;
}
