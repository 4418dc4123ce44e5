/** Writes one log into the spool, the folder from which the agent uploads finished segments. */
import * as fs from "node:fs";
import { join } from "node:path";
import { bytesText } from "#model/shared/quantity-text.ts";
import { spareOf } from "../../platform/linux/disk-space.ts";
import {
  BLOCK_BYTES_MAX,
  encodeBlock,
  encodeTrailer,
  segmentName,
  type Trailer,
} from "./segment.ts";

const BLOCK_BYTES = 4 * 1024 * 1024;
const SEGMENT_BYTES = 64 * 1024 * 1024;
const PARTIAL = "partial";

const block = Buffer.allocUnsafeSlow(BLOCK_BYTES_MAX);

/** Methods throw if the disk fails or the spool is full. Only `abandon` may be called afterwards. */
export class SpoolWriter {
  readonly #folder: string;
  readonly #bytesMax: number;
  #summary: Trailer;
  #blockBytes = 0;
  #fd: number | null = null;
  #segmentBytes = 0;
  #roomBytes = 0;

  constructor(
    folder: string,
    bytesMax: number,
    start: Pick<Trailer, "id" | "fromMs" | "follows" | "directories">,
  ) {
    this.#folder = folder;
    this.#bytesMax = bytesMax;
    this.#summary = {
      format: 1,
      ...start,
      toMs: start.fromMs,
      segments: 0,
      plainBytes: 0,
      storedBytes: 0,
    };
  }

  get id(): string {
    return this.#summary.id;
  }

  get isSegmentFull(): boolean {
    return this.#segmentBytes >= SEGMENT_BYTES;
  }

  append(records: Uint8Array, toMs: number, compresses: boolean): void {
    block.set(records, this.#blockBytes);
    this.#blockBytes += records.length;
    this.#summary.toMs = toMs;
    if (this.#blockBytes >= BLOCK_BYTES) this.#writeBlock(compresses);
  }

  /** The segment gets its name only once it is on the disk. */
  finishSegment(end?: string): void {
    this.#writeBlock(true);
    const { id, segments } = this.#summary;
    this.#summary = { ...this.#summary, segments: segments + 1, end };
    const fd = this.#write(encodeTrailer(this.#summary));
    fs.fdatasyncSync(fd);
    fs.renameSync(join(this.#folder, PARTIAL), join(this.#folder, segmentName(id, segments)));
    this.#fd = null;
    this.#segmentBytes = 0;
    fs.closeSync(fd);
  }

  abandon(): void {
    if (this.#fd === null) return;
    fs.closeSync(this.#fd);
    this.#fd = null;
    fs.rmSync(join(this.#folder, PARTIAL), { force: true });
  }

  #writeBlock(compresses: boolean): void {
    if (this.#blockBytes === 0) return;
    this.#write(encodeBlock(block.subarray(0, this.#blockBytes), compresses));
    this.#summary.plainBytes += this.#blockBytes;
    this.#blockBytes = 0;
  }

  #write(parts: readonly Buffer[]): number {
    const fd = this.#fd ?? this.#open();
    for (const part of parts) {
      if (part.length > this.#roomBytes) this.#measureRoom(part.length);
      fs.writeFileSync(fd, part);
      this.#roomBytes -= part.length;
      this.#segmentBytes += part.length;
      this.#summary.storedBytes += part.length;
    }
    return fd;
  }

  #open(): number {
    fs.mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    this.#fd = fs.openSync(join(this.#folder, PARTIAL), "w", 0o600);
    this.#roomBytes = 0;
    return this.#fd;
  }

  /** The spool takes at most half of the space that would be free without it. */
  #measureRoom(neededBytes: number): void {
    const sizeOf = (name: string): number =>
      fs.statSync(join(this.#folder, name), { throwIfNoEntry: false })?.size ?? 0;
    const usedBytes = fs.readdirSync(this.#folder).reduce((sum, name) => sum + sizeOf(name), 0);
    const spareBytes = spareOf(fs.statfsSync(this.#folder));
    this.#roomBytes = Math.min(this.#bytesMax, (usedBytes + spareBytes) / 2) - usedBytes;
    if (neededBytes > this.#roomBytes)
      throw new Error(`the spool on the state disk is full at ${bytesText(usedBytes)}`);
  }
}
