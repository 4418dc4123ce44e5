import { Buffer } from "node:buffer";
import { ERRNO } from "../../../../node-agent/platform/linux/errno.ts";
import type { Operation } from "../../../../node-agent/storage/operation.ts";
import type {
  BlockSource,
  PinnedFile,
  SentBlocks,
} from "../../../../node-agent/storage/resync/resync.ts";
import type { Extent } from "../../../../node-agent/storage/tree/content.ts";
import type { SimDisk } from "../sim-disk.ts";
import { CELL_BYTES } from "./sim-server.ts";

/** Ids from here on belong to the backfill, whose writes are not application operations. */
export const FIRST_BACKFILL_ID = 2 ** 30;
const ROOT = 1;

/** Sends cells in the live stream, as node-agent/storage/resync/source/block-sender.ts sends blocks. */
export class SimBlocks implements BlockSource {
  readonly #disk: SimDisk;
  readonly #submit: (operation: Operation) => void;
  #files: readonly PinnedFile[] = [];

  constructor(disk: SimDisk, submit: (operation: Operation) => void) {
    this.#disk = disk;
    this.#submit = submit;
  }

  bind(files: readonly PinnedFile[]): void {
    this.#files = files;
    for (const [number, { path }] of files.entries()) {
      this.#submit({ kind: "bind", id: FIRST_BACKFILL_ID + number, parent: ROOT, name: path });
    }
  }

  send(number: number, extents: readonly Extent[]): SentBlocks {
    const { tree, faults } = this.#disk;
    if (faults.dataError === "EIO") return { errno: ERRNO.EIO, sentBytes: 0, rest: [] };
    const stamp = Number(this.#files[number]?.inode);
    let sentBytes = 0;
    for (const { offsetBytes, lengthBytes } of tree.hasFile(stamp) ? extents : []) {
      const data = Buffer.alloc(lengthBytes);
      for (let at = 0; at < lengthBytes; at += CELL_BYTES) {
        data.writeDoubleLE(tree.cellOf(stamp, (offsetBytes + at) / CELL_BYTES), at);
      }
      this.#submit({ kind: "write", id: FIRST_BACKFILL_ID + number, offsetBytes, data });
      sentBytes += lengthBytes;
    }
    return { errno: 0, sentBytes, rest: [] };
  }

  release(number: number): void {
    this.#submit({ kind: "forget", id: FIRST_BACKFILL_ID + number });
  }
}
