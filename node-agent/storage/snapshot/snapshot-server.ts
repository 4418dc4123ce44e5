/**
 * The FUSE server for one directory of a read-only snapshot for a backup. Once the snapshot has
 * failed, every request gets EIO.
 */
import { hash } from "node:crypto";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import type { Stat } from "../../platform/linux/stat.ts";
import type { Exclusions } from "../exclusions.ts";
import {
  putAttrOut,
  putBytes,
  putEntryOut,
  putOpenOut,
  putSized,
  putStatfsOut,
} from "../fuse/protocol/attributes.ts";
import { direntBytes, putDirent } from "../fuse/protocol/directory-entries.ts";
import { negotiate, WITHOUT_READDIRPLUS } from "../fuse/protocol/negotiation.ts";
import { DATA_BYTES_MAX, FOPEN_DIRECT_IO, OPCODE, ROOT_NODE_ID } from "../fuse/protocol/opcodes.ts";
import { Reply, Request } from "../fuse/protocol/request.ts";
import { bytesOf, pathKey } from "../tree/tree.ts";
import { type Attributes, statOf } from "../undo/inodes.ts";
import type { UndoLog } from "../undo/undo-log.ts";
import type { UndoSet } from "../undo/undo-set.ts";
import { type SnapshotTime, shownNanoseconds } from "./shown-ctime.ts";
import { type SnapshotNode, SnapshotNodes } from "./snapshot-nodes.ts";
import { SnapshotTree } from "./snapshot-tree.ts";

const VALIDITY = { entrySeconds: 1, attributeSeconds: 1 };
const INODE_WORD = 8;
const DEVICE_MAJOR_WORD = 34;
const CTIME_NANOSECONDS_WORD = 26;
const NO_REQUEST: readonly number[] = [ERRNO.EAGAIN, ERRNO.EINTR, ERRNO.ENOENT];
const STATFS_WORDS = 30;

type SnapshotServerOptions = {
  readonly device: number;
  readonly set: UndoSet;
  readonly log: UndoLog;
  readonly exclusions: Exclusions;
  readonly freeze: SnapshotTime;
};

const request = new Request();
const reply = new Reply(DATA_BYTES_MAX);

export class SnapshotServer {
  readonly #options: SnapshotServerOptions;
  readonly #tree: SnapshotTree;
  readonly #nodes = new SnapshotNodes();
  readonly #files = new Map<number, number>();
  readonly #listings = new Map<number, readonly string[]>();
  #lastHandle = 0;

  constructor(options: SnapshotServerOptions) {
    this.#options = options;
    this.#tree = new SnapshotTree(options.log);
    this.#nodes.hold(ROOT_NODE_ID, { id: this.#tree.root, path: "", attributes: null });
  }

  /** Handles one request, if there is one. False once the directory is unmounted. */
  serve(): boolean {
    const { device, set } = this.#options;
    const length = file.read(device, request.bytes, request.bytes.length);
    if (length <= 0) return NO_REQUEST.includes(-length);
    if (this.#takeNotification()) return true;
    let result = 0;
    if (request.opcode === OPCODE.INIT) {
      result = negotiate(request, reply, WITHOUT_READDIRPLUS)?.length ?? -ERRNO.EPROTO;
    } else {
      set.attempt(() => {
        result = this.#handleRequest();
      });
      // Checked last: a change that was not saved may have happened during the read.
      if (set.endReason !== null) result = -ERRNO.EIO;
    }
    const { uniqueLow, uniqueHigh } = request;
    const bytes = reply.seal(uniqueLow, uniqueHigh, Math.min(result, 0), Math.max(result, 0));
    file.write(device, bytes, bytes.length);
    return true;
  }

  closeFiles(): void {
    for (const handle of this.#files.keys()) this.#closeFile(handle);
  }

  #takeNotification(): boolean {
    switch (request.opcode) {
      case OPCODE.FORGET:
        this.#nodes.forget(request.u64(16), request.u64(40));
        return true;
      case OPCODE.BATCH_FORGET:
        for (let at = 48; at < request.length; at += 16) {
          this.#nodes.forget(request.u64(at), request.u64(at + 8));
        }
        return true;
      default:
        return request.opcode === OPCODE.INTERRUPT;
    }
  }

  /** The reply's length, or -errno. */
  #handleRequest(): number {
    const nodeId = request.u64(16);
    const node = this.#nodes.get(nodeId);
    if (node === undefined) return -ERRNO.ESTALE;
    switch (request.opcode) {
      case OPCODE.LOOKUP:
        return this.#lookUp(node);
      case OPCODE.GETATTR:
        return putAttrOut(reply, this.#stat(node), VALIDITY);
      case OPCODE.READLINK:
        return putBytes(reply, bytesOf(this.#attributes(node).target));
      case OPCODE.LISTXATTR:
        return putSized(
          request,
          reply,
          bytesOf(
            this.#attributes(node)
              .xattrs.map(([name]) => `${name}\0`)
              .join(""),
          ),
        );
      case OPCODE.GETXATTR: {
        const value = new Map(this.#attributes(node).xattrs).get(pathKey(request.name(48)));
        return value === undefined
          ? -ERRNO.ENODATA
          : putSized(request, reply, Buffer.from(value, "base64"));
      }
      case OPCODE.OPEN:
        this.#nodes.hold(nodeId, node);
        this.#files.set(++this.#lastHandle, this.#tree.openFile(node.id));
        // A second copy in the page cache would only displace the application's.
        return putOpenOut(reply, 0, this.#lastHandle, FOPEN_DIRECT_IO);
      case OPCODE.READ:
        return this.#read(node);
      case OPCODE.RELEASE:
        this.#nodes.release(nodeId);
        this.#closeFile(request.u64(40));
        return 0;
      case OPCODE.OPENDIR:
        return putOpenOut(reply, 0, ++this.#lastHandle, 0);
      case OPCODE.READDIR:
        return this.#list(node);
      case OPCODE.RELEASEDIR:
        this.#listings.delete(request.u64(40));
        return 0;
      case OPCODE.STATFS: {
        const words = new Uint32Array(STATFS_WORDS);
        const result = file.fstatfs(this.#options.log.files.blocksFd, new Uint8Array(words.buffer));
        return result < 0 ? result : putStatfsOut(reply, words);
      }
      default:
        return -ERRNO.ENOSYS;
    }
  }

  #attributes(node: SnapshotNode): Attributes {
    return node.attributes ?? this.#tree.attributes(node.id);
  }

  #stat(node: SnapshotNode): Stat {
    const stat = statOf(this.#attributes(node));
    stat.words[CTIME_NANOSECONDS_WORD] = shownNanoseconds(stat.ctime, this.#options.freeze);
    // Overlay layers and btrfs subvolumes repeat inode numbers, which restic would take for hard links.
    if (stat.words[DEVICE_MAJOR_WORD] === 0) {
      const digest = hash("sha256", node.id, "buffer");
      stat.words.set([digest.readUInt32LE(0), digest.readUInt32LE(4) >>> 11], INODE_WORD);
    }
    return stat;
  }

  #child(parent: SnapshotNode, name: string): SnapshotNode | null {
    const { exclusions } = this.#options;
    const path = `${parent.path}${name}`;
    if (exclusions.excludes(bytesOf(path), () => true)) return null;
    const id = this.#tree.child(parent.id, name);
    if (id === null) return null;
    const attributes = this.#tree.attributes(id);
    if (statOf(attributes).type === file.S_IFDIR) return { id, path: `${path}/`, attributes: null };
    return exclusions.excludes(bytesOf(path), () => false) ? null : { id, path: null, attributes };
  }

  #lookUp(parent: SnapshotNode): number {
    const node = this.#child(parent, pathKey(request.name(40)));
    if (node === null) return -ERRNO.ENOENT;
    const stat = this.#stat(node);
    const nodeId = stat.inode;
    if ((this.#nodes.get(nodeId) ?? node).id !== node.id) {
      throw new Error(`two files have the inode number ${stat.inode}`);
    }
    this.#nodes.lookedUp(nodeId, node);
    return putEntryOut(reply, 0, nodeId, stat, VALIDITY);
  }

  #read(node: SnapshotNode): number {
    const fd = this.#files.get(request.u64(40));
    if (fd === undefined) return -ERRNO.EBADF;
    const offsetBytes = request.u64(48);
    const length = Math.min(request.u32(56), this.#stat(node).sizeBytes - offsetBytes);
    if (length <= 0) return 0;
    this.#tree.read(node.id, fd, offsetBytes, reply.payload(0, length));
    return length;
  }

  #list(directory: SnapshotNode): number {
    const handle = request.u64(40);
    const names = this.#listings.get(handle) ?? this.#tree.candidateNames(directory.id);
    this.#listings.set(handle, names);
    let filled = 0;
    for (let index = request.u64(48); index < names.length; index += 1) {
      const name = names[index] ?? "";
      if (filled + direntBytes(name.length) > request.u32(56)) break;
      const node = this.#child(directory, name);
      if (node === null) continue;
      const { inode, type } = this.#stat(node);
      filled += putDirent(reply, filled, {
        inodeLow: inode % 2 ** 32,
        inodeHigh: Math.floor(inode / 2 ** 32),
        cookieLow: index + 1,
        cookieHigh: 0,
        type: type >> 12,
        name: bytesOf(name),
      });
    }
    return filled;
  }

  #closeFile(handle: number): void {
    const fd = this.#files.get(handle) ?? -1;
    if (fd >= 0) file.close(fd);
    this.#files.delete(handle);
  }
}
