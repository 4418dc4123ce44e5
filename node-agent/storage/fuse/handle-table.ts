/** Open files and directories: what the kernel's file handles (`fh`) stand for. */
import { close, O_ACCMODE, O_RDONLY } from "../../platform/linux/file.ts";
import type { Node } from "./inode-table.ts";
import { EntryReader } from "./protocol/directory-entries.ts";

const ENTRIES_BYTES = 32 * 1024;

export const isWriting = (flags: number): boolean => (flags & O_ACCMODE) !== O_RDONLY;

export class Handle {
  readonly fd: number;
  readonly node: Node;
  readonly flags: number;
  readonly uid: number;
  /** Calls on other threads that use `fd`: it is closed when the last has ended. */
  busy = 0;
  isReleased = false;
  /** Writes since the last fsync, writes between the last two (`last`), and how often that repeated. */
  readonly syncPattern = { writes: 0, last: 0, repeats: 0, dataOnly: false };
  /** A flush error (-errno) that no request has received yet, or 0. */
  deferredError = 0;
  /** Set if this handle writes to a machine's image. Call it when a change or a flush fails. */
  onImageError: ((error: number) => void) | null = null;
  /** The image's first failure (-errno), which every later change and flush gets, or 0. */
  imageError = 0;
  /** Opened on a secondary, so the kernel caches none of its reads. */
  isUncached = false;
  /** The end of the file after this handle's last append, or -1. */
  appendsAtBytes = -1;
  /** For a directory: entries that were read but not yet returned. */
  listing: Listing | null = null;

  constructor(fd: number, node: Node, flags = 0, uid = 0) {
    this.uid = uid;
    this.flags = flags;
    this.fd = fd;
    this.node = node;
  }
}

/** A directory's read position, where the next READDIR continues unless the application seeks. */
export class Listing {
  readonly buffer = new Uint8Array(ENTRIES_BYTES);
  readonly reader = new EntryReader(this.buffer);
  nextLow = 0;
  nextHigh = 0;
}

export class HandleTable {
  readonly #handles = new Map<number, Handle>();
  #last = 0;

  get size(): number {
    return this.#handles.size;
  }

  /** Takes ownership of the handle's descriptor, and returns the handle's number. */
  add(handle: Handle): number {
    this.#last += 1;
    this.#handles.set(this.#last, handle);
    handle.node.openCount += 1;
    return this.#last;
  }

  get(number: number): Handle | undefined {
    return this.#handles.get(number);
  }

  /** Removes the handle. The caller closes its descriptor. */
  take(number: number): Handle | undefined {
    const handle = this.#handles.get(number);
    if (handle === undefined) return undefined;
    this.#handles.delete(number);
    handle.node.openCount -= 1;
    handle.isReleased = true;
    return handle;
  }

  openForWriting(): Set<Node> {
    const writers = [...this.#handles.values()].filter(({ flags }) => isWriting(flags));
    return new Set(writers.map(({ node }) => node));
  }

  closeAll(): void {
    for (const handle of this.#handles.values()) if (handle.busy === 0) close(handle.fd);
    this.#handles.clear();
  }
}
