/**
 * Decides which writes to a machine's image get an exact intent (scattered-writes.ts). The file
 * system inside collects half a minute of scattered writes, and sends them in one burst. The
 * previous interval cannot predict that burst, and its writes wait for their intents in parallel.
 */
import { EXTENT_BYTES } from "./activity-log.ts";
import type { ByteRange } from "./byte-ranges.ts";

/** Beyond this, announcing the whole extent makes a resync read at most eight times too much. */
const SPARSE_BYTES_MAX = EXTENT_BYTES / 8;
/** One write may follow another by chance. A journal or a log continues to do so. */
const APPENDS_MAX = 2;

type Written = { readonly writes: ByteRange[]; bytes: number; appends: number };

export class ImageWrites {
  #extents = new Map<number, Written | "dense">();
  #previous = new Map<number, Written | "dense">();

  /** Records a write, and returns whether its intent should be exact. A repeated call counts once. */
  observe({ startBytes, endBytes }: ByteRange): boolean {
    if (endBytes <= startBytes) return false;
    const extent = Math.floor(startBytes / EXTENT_BYTES);
    const written = this.#extents.get(extent) ?? { writes: [], bytes: 0, appends: 0 };
    if (written === "dense") return false;
    const { writes } = written;
    if (!writes.some((write) => write.startBytes <= startBytes && endBytes <= write.endBytes)) {
      if (writes.some((write) => write.endBytes === startBytes)) written.appends += 1;
      written.bytes += Math.max(endBytes - startBytes, 4096);
      writes.push({ startBytes, endBytes });
    }
    const isSparse = written.bytes <= SPARSE_BYTES_MAX && written.appends <= APPENDS_MAX;
    this.#extents.set(extent, isSparse ? written : "dense");
    return isSparse && this.#previous.get(extent) !== "dense";
  }

  beginInterval(): void {
    this.#previous = this.#extents;
    this.#extents = new Map();
  }
}
