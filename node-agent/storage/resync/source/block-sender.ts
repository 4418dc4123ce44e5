/**
 * Sends the blocks of a backfill as ordinary operations. It runs on the data thread between two
 * requests, so a block holds every write before it in the stream and none after it.
 */
import type { InodeKey } from "#model/replication/inode-set.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import type { FileIdAllocator } from "../../fuse/ports.ts";
import type { FileId, Operation } from "../../operation.ts";
import type { Extent } from "../../tree/content.ts";
import { BLOCK_BYTES, extentsOf, readAt } from "../../tree/content.ts";
import { check, FileFailure, pathKey, splitPath } from "../../tree/tree.ts";
import type { BlockSource, PinnedFile, SentBlocks } from "../resync.ts";

/** Keeps one call, during which no request is served, under a millisecond. */
const TURN_BYTES_MAX = 512 * 1024;
/** FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE */
const PUNCH_HOLE = 3;
const SET_ID_BITS = 0o6000;
const CAPABILITY = Buffer.from("security.capability");

type BoundFile = PinnedFile & { readonly id: FileId };

export class BlockSender implements BlockSource {
  readonly #ids: FileIdAllocator;
  readonly #submit: (operation: Operation) => void;
  readonly #stat = new Stat();
  readonly #block = new Uint8Array(BLOCK_BYTES);
  #files: BoundFile[] = [];
  #idsByInode = new Map<string, FileId>();

  constructor(ids: FileIdAllocator, submit: (operation: Operation) => void) {
    this.#ids = ids;
    this.#submit = submit;
  }

  bind(files: readonly PinnedFile[]): void {
    const directories = new Map<string, FileId>();
    const bindPath = (tree: number, path: Uint8Array): FileId => {
      const { directory, name } = splitPath(path);
      const key = `${tree}/${pathKey(directory)}`;
      if (directory.length > 0 && !directories.has(key)) {
        directories.set(key, bindPath(tree, directory));
      }
      const id = this.#ids.next();
      this.#submit({ kind: "bind", id, parent: directories.get(key) ?? tree + 1, name });
      return id;
    };
    this.#files = files.map((pinned) => ({ ...pinned, id: bindPath(pinned.tree, pinned.path) }));
    this.#idsByInode = new Map(this.#files.map(({ tree, inode, id }) => [`${tree}/${inode}`, id]));
    for (const id of directories.values()) this.#submit({ kind: "forget", id });
  }

  release(number: number): void {
    const bound = this.#files[number];
    if (bound === undefined) return;
    this.#idsByInode.delete(`${bound.tree}/${bound.inode}`);
    this.#submit({ kind: "forget", id: bound.id });
  }

  idOf(tree: number, inode: InodeKey): FileId | undefined {
    return this.#idsByInode.get(`${tree}/${inode}`);
  }

  send(number: number, extents: readonly Extent[]): SentBlocks {
    const bound = this.#files[number];
    // The descriptor belongs to the resync thread, which closes it when its run fails.
    if (!bound || this.#stat.of(bound.fd) < 0 || this.#stat.inodeKey !== bound.inode) {
      return { errno: ERRNO.EBADF, sentBytes: 0, rest: [] };
    }
    if (this.#stat.linkCount === 0) return { errno: 0, sentBytes: 0, rest: [] };
    try {
      const sent = this.#sendExtents(bound, extents);
      this.#restoreAttributes(bound);
      return sent;
    } catch (error) {
      if (!(error instanceof FileFailure)) throw error;
      return { errno: error.errno, sentBytes: 0, rest: [] };
    }
  }

  #sendExtents(bound: BoundFile, extents: readonly Extent[]): SentBlocks {
    const rest = [...extents].reverse();
    let sentBytes = 0;
    for (let next = rest.pop(); next !== undefined; next = rest.pop()) {
      const { offsetBytes, isHole } = next;
      const endBytes = Math.min(offsetBytes + next.lengthBytes, this.#stat.sizeBytes);
      if (endBytes <= offsetBytes) continue;
      // The application may have written into the hole since it was found.
      const [first] = isHole ? extentsOf(bound.fd, offsetBytes, endBytes, bound) : [];
      const lengthBytes = first?.lengthBytes ?? Math.min(endBytes - offsetBytes, BLOCK_BYTES);
      if (first?.isHole) this.#punch(bound, first);
      else sentBytes += this.#write(bound, offsetBytes, lengthBytes);
      const reached = offsetBytes + lengthBytes;
      if (reached < endBytes) {
        rest.push({ offsetBytes: reached, lengthBytes: endBytes - reached, isHole });
      }
      if (sentBytes >= TURN_BYTES_MAX) break;
    }
    return { errno: 0, sentBytes, rest: rest.reverse() };
  }

  #write(bound: BoundFile, offsetBytes: number, lengthBytes: number): number {
    const length = readAt(bound.fd, this.#block.subarray(0, lengthBytes), offsetBytes, bound);
    const data = this.#block.subarray(0, length);
    if (length > 0) this.#submit({ kind: "write", id: bound.id, offsetBytes, data });
    return length;
  }

  #punch({ id }: BoundFile, { offsetBytes, lengthBytes }: Extent): void {
    // Only whole blocks become holes, including the one in which the file ends.
    const beyondBytes = offsetBytes + lengthBytes === this.#stat.sizeBytes ? BLOCK_BYTES : 0;
    this.#submit({
      kind: "fallocate",
      id,
      mode: PUNCH_HOLE,
      offsetBytes,
      lengthBytes: lengthBytes + beyondBytes,
    });
  }

  /** A write changes the target's mtime and clears its capabilities and, without root, set-id bits. */
  #restoreAttributes(bound: BoundFile): void {
    const { id, fd } = bound;
    const { mode, mtime } = this.#stat;
    const length = file.getxattr(file.descriptorPath(fd), withNul(CAPABILITY), this.#block, 256);
    if (length !== -ERRNO.ENODATA && length !== -ERRNO.EOPNOTSUPP) {
      const value = this.#block.slice(0, check(length, "getxattr", bound));
      this.#submit({ kind: "setxattr", id, name: CAPABILITY, value, flags: 0 });
    }
    if ((mode & SET_ID_BITS) !== 0) this.#submit({ kind: "setattr", id, mode: mode & 0o7777 });
    this.#submit({ kind: "setattr", id, mtime });
  }
}
