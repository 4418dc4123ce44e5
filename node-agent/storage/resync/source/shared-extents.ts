/** Finds, by their disk addresses, the files that share blocks (reflinks). */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import type { DiskExtent } from "../../../platform/linux/allocation.ts";
import type { FileLocation } from "../../tree/tree.ts";

export type SharingFile = {
  readonly device: number;
  location: FileLocation;
  /** This run has sent or compared its content up to here. */
  sentUpToBytes: number;
};

/** A range of one file, whose blocks `original` has from `originalBytes` on. */
export type SharedRange = ByteRange & {
  readonly original: SharingFile;
  readonly originalBytes: number;
};

type Piece = {
  readonly file: SharingFile;
  readonly offsetBytes: number;
  readonly diskStart: number;
  readonly diskEnd: number;
};

const BUCKET_BYTES = 16 * 1024 * 1024;
/** About 100 MB of memory. Further extents are copied without sharing. */
const PIECES_MAX = 1_000_000;
/** Files that this run has not sent may or may not be on the target, so several are tried. */
const GUESSES_MAX = 16;

function* piecesOf(file: SharingFile, extent: DiskExtent): Generator<[bucket: string, Piece]> {
  const { startBytes, endBytes, diskAtBytes } = extent;
  if (!extent.isShared) return;
  const end = diskAtBytes + endBytes - startBytes;
  for (let diskStart = diskAtBytes; diskStart < end;) {
    const bucket = Math.floor(diskStart / BUCKET_BYTES);
    const diskEnd = Math.min(end, (bucket + 1) * BUCKET_BYTES);
    const offsetBytes = startBytes + diskStart - diskAtBytes;
    yield [`${file.device}/${bucket}`, { file, offsetBytes, diskStart, diskEnd }];
    diskStart = diskEnd;
  }
}

export class SharedExtents {
  readonly #buckets = new Map<string, Piece[]>();
  #count = 0;

  /** False if the extent is not shared, or the index is full. */
  add(file: SharingFile, extent: DiskExtent): boolean {
    if (this.#count >= PIECES_MAX) return false;
    for (const [bucket, piece] of piecesOf(file, extent)) {
      const pieces = this.#buckets.get(bucket) ?? [];
      this.#buckets.set(bucket, pieces);
      pieces.push(piece);
      this.#count += 1;
    }
    return extent.isShared;
  }

  /** Every other use of the extent's blocks. */
  *sharersOf(file: SharingFile, extent: DiskExtent): Generator<SharedRange> {
    for (const [bucket, own] of piecesOf(file, extent)) {
      for (const other of this.#buckets.get(bucket) ?? []) {
        const from = Math.max(own.diskStart, other.diskStart);
        const lengthBytes = Math.min(own.diskEnd, other.diskEnd) - from;
        const startBytes = own.offsetBytes + from - own.diskStart;
        const originalBytes = other.offsetBytes + from - other.diskStart;
        if (lengthBytes <= 0 || (other.file === file && originalBytes === startBytes)) continue;
        yield {
          startBytes,
          endBytes: startBytes + lengthBytes,
          original: other.file,
          originalBytes,
        };
      }
    }
  }
}

/** The files whose blocks the target should try to share. Sent ones come last, to take precedence. */
export function chooseOriginals(sharers: readonly SharedRange[]): SharedRange[] {
  const sent: SharedRange[] = [];
  const isUncovered = ({ startBytes, endBytes }: ByteRange): boolean =>
    !sent.some((range) => range.startBytes <= startBytes && endBytes <= range.endBytes);
  for (const range of sharers) {
    if (range.originalBytes < range.original.sentUpToBytes && isUncovered(range)) sent.push(range);
  }
  return [...sharers.filter(isUncovered).slice(0, GUESSES_MAX), ...sent];
}
