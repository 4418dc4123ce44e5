/** The FUSE server of a scratch copy, in which a rehearsal runs. */
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { POLLIN, PollSet } from "../../platform/linux/poll.ts";
import { putOpenOut } from "../fuse/protocol/attributes.ts";
import { direntBytes, putDirent } from "../fuse/protocol/directory-entries.ts";
import { negotiate, PLAIN_REQUESTS } from "../fuse/protocol/negotiation.ts";
import { DATA_BYTES_MAX, OPCODE } from "../fuse/protocol/opcodes.ts";
import { Reply, Request } from "../fuse/protocol/request.ts";
import { bytesOf } from "../tree/tree.ts";
import type { ScratchInode } from "./scratch-inode.ts";
import { HANDLERS } from "./scratch-requests.ts";
import type { ScratchTree } from "./scratch-tree.ts";

/** The options of mount(8), for the device as descriptor 3. */
export const SCRATCH_OPTIONS =
  "fd=3,rootmode=40000,user_id=0,group_id=0,allow_other,default_permissions,nodev";

/** What libfuse lists for an entry that it has not looked up. */
const UNKNOWN_INODE = 0xffffffff;
const DIRECTORY_TYPE = file.S_IFDIR >> 12;

export class ScratchServer {
  readonly #device: number;
  readonly #tree: ScratchTree;
  readonly #request = new Request();
  readonly #reply = new Reply(DATA_BYTES_MAX);
  readonly #poll = new PollSet(1);
  readonly #listings = new Map<number, readonly (readonly [string, number])[]>();
  #lastHandle = 0;

  /** `device` is /dev/fuse, opened with O_NONBLOCK. */
  constructor(device: number, tree: ScratchTree) {
    this.#device = device;
    this.#tree = tree;
    this.#poll.set(0, device, POLLIN);
  }

  /** Blocks for `durationMs`. Returns false at once while the copy is not mounted. */
  serveFor(durationMs: number): boolean {
    const { bytes } = this.#request;
    for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
      const length = file.read(this.#device, bytes, bytes.length);
      if (length > 0) this.#answer();
      else if (length === -ERRNO.EAGAIN)
        this.#poll.wait(Math.ceil(Math.max(0, endMs - performance.now())));
      else if (length !== -ERRNO.EINTR && length !== -ERRNO.ENOENT) return false;
    }
    return true;
  }

  #answer(): void {
    const request = this.#request;
    if (request.opcode === OPCODE.FORGET) this.#tree.forget(request.u64(16));
    else if (request.opcode === OPCODE.BATCH_FORGET) {
      for (let at = 48; at < request.length; at += 16) this.#tree.forget(request.u64(at));
    } else if (request.opcode !== OPCODE.INTERRUPT) {
      const result = this.#result();
      const { uniqueLow, uniqueHigh } = request;
      const bytes = this.#reply.seal(
        uniqueLow,
        uniqueHigh,
        Math.min(result, 0),
        Math.max(result, 0),
      );
      file.write(this.#device, bytes, bytes.length);
    }
  }

  #result(): number {
    const [request, reply, tree] = [this.#request, this.#reply, this.#tree];
    if (request.opcode === OPCODE.INIT)
      return negotiate(request, reply, PLAIN_REQUESTS)?.length ?? -ERRNO.EPROTO;
    const inode = tree.get(request.u64(16));
    if (inode === undefined) return -ERRNO.ESTALE;
    try {
      switch (request.opcode) {
        case OPCODE.OPENDIR:
          return putOpenOut(reply, 0, ++this.#lastHandle, 0);
        case OPCODE.READDIR:
          return this.#list(inode);
        case OPCODE.RELEASEDIR:
          this.#listings.delete(request.u64(40));
          return 0;
        default:
          return HANDLERS[request.opcode]?.({ request, reply, tree, inode }) ?? -ERRNO.ENOSYS;
      }
    } catch {
      // The original is unreadable, as a snapshot is once it has ended.
      return -ERRNO.EIO;
    }
  }

  #list(directory: ScratchInode): number {
    const [handle, first] = [this.#request.u64(40), this.#request.u64(48)];
    const listing = (first > 0 && this.#listings.get(handle)) || [
      [".", DIRECTORY_TYPE] as const,
      ["..", DIRECTORY_TYPE] as const,
      ...this.#tree.list(directory),
    ];
    this.#listings.set(handle, listing);
    let filled = 0;
    for (let index = first; index < listing.length; index += 1) {
      const [name = "", type = 0] = listing[index] ?? [];
      if (filled + direntBytes(name.length) > this.#request.u32(56)) break;
      filled += putDirent(this.#reply, filled, {
        inodeLow: directory.entries.get(name)?.id ?? UNKNOWN_INODE,
        inodeHigh: 0,
        cookieLow: index + 1,
        cookieHigh: 0,
        type,
        name: bytesOf(name),
      });
    }
    return filled;
  }
}
