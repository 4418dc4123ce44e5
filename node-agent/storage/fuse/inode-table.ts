/**
 * The files that the kernel knows by a node id. Keyed by `Stat.inodeKey`: so all names of a
 * hard-linked file are one node.
 *
 * Those in use, and the last ones that were, are held by an O_PATH descriptor, which keeps the real
 * inode (so its number cannot be used anew) and follows it through renames. The kernel may remember
 * millions more, as long as it has memory. Of these a few bytes are kept (packed-nodes.ts), with a name
 * and a file handle to open them again. The name is tried first, since what is opened by a handle has
 * no path (see paths.ts). Where there are no handles (no capability, another file system) a name must
 * do, so files with several keep their descriptors, and EMFILE is the limit.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  O_CLOEXEC,
  O_DIRECTORY,
  O_NOFOLLOW,
  O_PATH,
  O_RDONLY,
  openat,
  readlinkat,
  S_IFDIR,
  S_IFREG,
} from "../../platform/linux/file.ts";
import { handleOf, openHandle } from "../../platform/linux/file-handle.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import type { FileId } from "../operation.ts";
import { PackedNodes } from "./packed-nodes.ts";
import { ROOT_NODE_ID } from "./protocol/opcodes.ts";

/**
 * One file that the kernel knows. Mutable, owned by the table and the server's thread. Between two
 * requests the table may pack it, and make a new object of it at the next use: so only who has it
 * open may keep it (`openCount`), and who has its changed times.
 */
export class Node {
  /** Given to the kernel; never reused. */
  readonly id: number;
  readonly key: number | bigint;
  /** `mode & S_IFMT`; a file never changes its type. */
  readonly type: number;
  /** O_PATH descriptor, or -1 when it has not been opened again yet. */
  fd: number;
  handle: Uint8Array | null = null;
  /** How often the kernel was told of it and has not yet forgotten it. */
  lookups = 0;
  /** Open files and directories on it, and calls under way. */
  openCount = 0;
  /** Released handles that a flush or a read keeps open. */
  busyHandles = 0;
  /** Its id in the stream when `attachment` is the current one; 0: nothing of it is replicated. */
  fileId: FileId = 0;
  attachment = 0;
  /** Where it was last seen, and as what when it was packed: hints only, verified before use. */
  parentId: number;
  name: Uint8Array | null = null;
  /** Lies in a place that is not replicated. */
  isLocal: boolean;
  /** Born without a name (O_TMPFILE), so it may still get one. */
  isAnonymous = false;
  /** Its last name is gone. */
  isUnlinked = false;
  /** A name of it is gone, maybe the one that `fd` was opened by: then it has no path any more. */
  hasLostName = false;
  /** Its modification time on the peer may differ. */
  hasChangedTimes = false;
  /** The kernel's pages of it were filled while we were primary, so they are still right. */
  hasTrustedPages = false;
  /** The mtime that the writeback cache sent last, as utimensat(2) takes it. */
  writeTime: Uint8Array | null = null;
  /** Where it lay when names had changed `pathNames` times (mutation-reports.ts). */
  path: Uint8Array | null = null;
  pathNames = -1;
  /** Touched since the packing hand last came by. */
  wasUsed = true;

  constructor(id: number, file: FileFacts, fd: number, parentId: number, isLocal: boolean) {
    this.id = id;
    this.key = file.inodeKey;
    this.type = file.type;
    this.fd = fd;
    this.parentId = parentId;
    this.isLocal = isLocal;
  }
}

type FileFacts = Pick<Stat, "inodeKey" | "type">;

const CURRENT = cString(".");

/** How many nodes the packing hand looks at in one call: two looks pack one. */
const LOOKS_MIN = 4;
const LOOKS_PER_NEWCOMER = 4;

export class InodeTable {
  readonly root: Node;
  /** open_by_handle_at(2) wants a real descriptor of the file system; O_PATH will not do. */
  readonly #realRoot: number;
  readonly #byId = new Map<number, Node>();
  readonly #byKey = new Map<number | bigint, Node>();
  readonly #packed = new PackedNodes();
  readonly #atHandMax: number;
  readonly #stat = new Stat();
  #lastId = ROOT_NODE_ID;
  #hand = this.#byId.values();
  #newcomers = 0;
  /** Whether files can be opened by their handles; null: not tried yet. */
  #hasHandles: boolean | null = null;

  /** Takes over `rootFd`. `atHandMax`: nodes that are kept as they are though nobody has them open. */
  constructor(rootFd: number, stat: Stat, atHandMax: number) {
    this.#atHandMax = atHandMax;
    this.root = new Node(ROOT_NODE_ID, stat, rootFd, ROOT_NODE_ID, false);
    this.root.lookups = 1;
    this.#realRoot = openat(rootFd, CURRENT, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    this.#keep(this.root);
  }

  get size(): number {
    return this.#byId.size + this.#packed.size;
  }

  get(id: number): Node | undefined {
    return this.#byId.get(id) ?? this.#unpack(id);
  }

  find(key: number | bigint): Node | undefined {
    const node = this.#byKey.get(key);
    if (node !== undefined || typeof key === "bigint") return node;
    return this.#unpack(this.#packed.idOf(key));
  }

  /** All that are in use, and some more: whatever is special about a node keeps it here. */
  atHand(): IterableIterator<Node> {
    return this.#byId.values();
  }

  /** The node's O_PATH descriptor, opened again if need be; -errno (ESTALE) if it cannot be. */
  descriptor(node: Node): number {
    node.wasUsed = true;
    if (node.fd >= 0) return node.fd;
    let fd = this.#openByName(node);
    if (fd < 0 && node.handle !== null) {
      fd = openHandle(this.#realRoot, node.handle, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    }
    if (fd >= 0) node.fd = fd;
    return fd;
  }

  #openByName(node: Node): number {
    const parent = this.get(node.parentId);
    if (node.name === null || parent === undefined || parent === node) return -ERRNO.ESTALE;
    const directory = this.descriptor(parent);
    const fd = directory < 0 ? directory : openPath(directory, node.name);
    if (fd < 0) return fd;
    if (this.#stat.of(fd) === 0 && this.#stat.inodeKey === node.key && !isSuccessor(node, fd))
      return fd;
    close(fd);
    return -ERRNO.ESTALE;
  }

  /**
   * Notes that the kernel is told of the file behind `fd`, which `stat` describes. Takes over
   * `fd`: kept for a node that has none, or a stale one, closed otherwise.
   */
  remember(fd: number, stat: Stat, parent: Node, isLocal: boolean): Node {
    const known = this.find(stat.inodeKey);
    // The kernel gets ESTALE for the deleted file's node id from now on.
    if (known !== undefined && isSuccessor(known, fd)) this.#drop(known);
    else if (known !== undefined) {
      const isStale = known.fd < 0 || known.hasLostName;
      const spare = isStale ? known.fd : fd;
      if (spare >= 0) close(spare);
      if (isStale) {
        known.fd = fd;
        known.handle = null;
      }
      known.hasLostName = false;
      known.parentId = parent.id;
      known.lookups += 1;
      return known;
    }
    this.#lastId += 1;
    const node = new Node(this.#lastId, stat, fd, parent.id, isLocal);
    node.lookups = 1;
    this.#keep(node);
    return node;
  }

  /** The kernel forgot it `count` times; true when that was the last: then call `remove`. */
  forget(node: Node, count: number): boolean {
    node.lookups -= count;
    return node.lookups <= 0 && node !== this.root;
  }

  /** Removes a forgotten node; its descriptor is returned for closing (-1: it had none). */
  remove(node: Node): number {
    this.#drop(node);
    const fd = node.fd;
    node.fd = -1;
    return fd;
  }

  /**
   * For a secondary, whose kernel does not learn of deletions and so never forgets a deleted file.
   * False if no descriptor was closed.
   */
  closeIdleFiles(): boolean {
    let hasClosed = false;
    for (const node of this.#byId.values()) {
      if (node.fd < 0 || node.type !== S_IFREG || !isIdle(node)) continue;
      node.handle ??= this.#handleOf(node.fd);
      if (node.handle !== null) node.name = lastName(node.fd);
      else if (this.#stat.of(node.fd) === 0 && this.#stat.linkCount === 0) this.#drop(node);
      else continue;
      close(node.fd);
      node.fd = -1;
      hasClosed = true;
    }
    return hasClosed;
  }

  closeAll(): void {
    for (const node of this.#byId.values()) if (node.fd >= 0) close(node.fd);
    close(this.#realRoot);
    this.#byId.clear();
    this.#byKey.clear();
    this.#packed.clear();
  }

  /**
   * Packs what is too much, between two requests only. A hand goes round, and takes what was not used
   * since it last came by; the more nodes came since the last call, the further.
   */
  trim(): void {
    let looks = LOOKS_MIN + this.#newcomers * LOOKS_PER_NEWCOMER;
    this.#newcomers = 0;
    for (; looks > 0 && this.#byId.size > this.#atHandMax; looks -= 1) {
      const node = this.#hand.next().value;
      if (node === undefined) this.#hand = this.#byId.values();
      else if (node.wasUsed) node.wasUsed = false;
      else if (isIdle(node)) this.#pack(node);
    }
  }

  #keep(node: Node): void {
    this.#newcomers += 1;
    this.#byId.set(node.id, node);
    this.#byKey.set(node.key, node);
  }

  #drop(node: Node): void {
    this.#byId.delete(node.id);
    this.#byKey.delete(node.key);
  }

  #pack(node: Node): void {
    const { key, fd } = node;
    if (node === this.root || typeof key === "bigint") return;
    if (fd >= 0) {
      node.name = lastName(fd);
      node.handle ??= this.#handleOf(fd);
      // It could not be opened again.
      if (node.handle === null && !this.#isAtItsName(node)) return;
      close(fd);
      node.fd = -1;
    }
    this.#drop(node);
    this.#packed.add(key, node);
  }

  #unpack(id: number): Node | undefined {
    const idle = id < 0 ? null : this.#packed.take(id);
    if (idle === null) return undefined;
    const file = { inodeKey: idle.key, type: idle.type };
    const node = new Node(id, file, -1, idle.parentId, idle.isLocal);
    node.handle = idle.handle;
    node.name = idle.name;
    node.lookups = idle.lookups;
    node.fileId = idle.fileId;
    node.attachment = idle.attachment;
    node.hasLostName = idle.hasLostName;
    node.hasTrustedPages = idle.hasTrustedPages;
    this.#keep(node);
    return node;
  }

  /** Null where none can be had, or opened: tried once, before the first descriptor is given up. */
  #handleOf(fd: number): Uint8Array | null {
    const handle = this.#hasHandles === false ? null : handleOf(fd);
    if (handle === null || this.#hasHandles === true) return handle;
    const again = openHandle(this.#realRoot, handle, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (again >= 0) close(again);
    this.#hasHandles = again >= 0;
    return this.#hasHandles ? handle : null;
  }

  /**
   * Whether its name will do: it has no other, and whoever takes this one from it asks for the node
   * first, as nobody changes the tree but through us.
   */
  #isAtItsName(node: Node): boolean {
    const parent = this.get(node.parentId);
    if (node.name === null || parent === undefined) return false;
    const directory = this.descriptor(parent);
    if (directory < 0 || this.#stat.at(directory, node.name) < 0) return false;
    const { inodeKey, type, linkCount } = this.#stat;
    return inodeKey === node.key && (type === S_IFDIR || linkCount === 1);
  }
}

/** On a secondary, the stream can delete a node's file and give its inode number to the file `fd`. */
function isSuccessor(node: Node, fd: number): boolean {
  if (node.fd >= 0 || node.handle === null) return false;
  return Buffer.compare(handleOf(fd) ?? node.handle, node.handle) !== 0;
}

/** A file without a name lives only as long as somebody has it open: us. */
const isIdle = (node: Node): boolean =>
  node.openCount === 0 && !node.isUnlinked && !node.isAnonymous && !node.hasChangedTimes;

/** Opens `name` in a directory's descriptor as O_PATH, without following a symlink. */
export const openPath = (directory: number, name: Uint8Array): number =>
  openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);

const LINK_BYTES_MAX = 4096;
const link = new Uint8Array(LINK_BYTES_MAX);
const SLASH = 47;

/** The last name of where a descriptor's file lies, NUL at its end; null when it cannot be told. */
function lastName(fd: number): Uint8Array | null {
  const length = readlinkat(AT_FDCWD, descriptorPath(fd), link, LINK_BYTES_MAX);
  if (length < 0) return null;
  const path = link.subarray(0, length);
  return withNul(path.subarray(path.lastIndexOf(SLASH) + 1));
}
