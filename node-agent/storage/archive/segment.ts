/**
 * The format of the archive. A *log* is the operations of one primary, from a base or a promotion
 * to the next one. It is stored as numbered *segments*:
 *
 * | part    | content                                                                      |
 * | ------- | ---------------------------------------------------------------------------- |
 * | blocks  | u32 stored length, u32 plain length, u32 CRC-32 of the stored bytes, payload |
 * | trailer | a `Trailer` as JSON, u32 its length, u32 its CRC-32                          |
 *
 * A payload is compressed with Zstandard, unless both lengths are equal. It holds whole records:
 * one byte from `RECORD` or an operation's code, and then the body (stream/operation-codec.ts).
 */
import { type FileHandle, open } from "node:fs/promises";
import { constants, crc32, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import * as z from "zod/mini";
import { LogSummary } from "#model/backup/archive-logs.ts";

/** Stored codes. Never renumber them. */
export const RECORD = {
  /** u64: the wall-clock time of the following operations. */
  time: 64,
  /** u64 file id, u8 tree, and the file's path with a u32 length. */
  path: 65,
  /** All file ids end, except the roots'. */
  reset: 66,
} as const;

const BLOCK_HEADER_BYTES = 12;
const FOOTER_BYTES = 8;
const TRAILER_BYTES_MAX = 1024 * 1024;
export const BLOCK_BYTES_MAX = 8 * 1024 * 1024;

/** Describes the log up to the end of this segment, whose number is `segments - 1`. */
const Trailer = z.extend(LogSummary, {
  format: z.literal(1),
  /** The replicated directories, in the order of their file ids. */
  directories: z.array(z.string()),
});
export type Trailer = z.infer<typeof Trailer>;

export const SEGMENT_NAME = /^([0-9a-f]{16})-(\d{9})\.seg$/;
export const segmentName = (log: string, number: number): string =>
  `${log}-${String(number).padStart(9, "0")}.seg`;

/** The only directory of a log's snapshot. */
export const LOG_FOLDER = "log";
/** restic stores a directory's whole listing again if one entry changes. */
const SEGMENTS_PER_FOLDER = 64;

export const segmentPath = (log: string, number: number): string =>
  `${LOG_FOLDER}/${Math.floor(number / SEGMENTS_PER_FOLDER)}/${segmentName(log, number)}`;

export function encodeBlock(plain: Buffer, compresses: boolean): Buffer[] {
  const params = { [constants.ZSTD_c_compressionLevel]: 1 };
  const compressed = compresses ? zstdCompressSync(plain, { params, chunkSize: 262_144 }) : plain;
  const stored = compressed.length < plain.length ? compressed : plain;
  const header = Buffer.alloc(BLOCK_HEADER_BYTES);
  header.writeUInt32LE(stored.length, 0);
  header.writeUInt32LE(plain.length, 4);
  header.writeUInt32LE(crc32(stored), 8);
  return [header, stored];
}

export function encodeTrailer(trailer: Trailer): Buffer[] {
  const text = Buffer.from(JSON.stringify(trailer));
  const footer = Buffer.alloc(FOOTER_BYTES);
  footer.writeUInt32LE(text.length, 0);
  footer.writeUInt32LE(crc32(text), 4);
  return [text, footer];
}

export class DamagedSegment extends Error {
  constructor(path: string, detail: string) {
    super(`archive segment ${path.split("/").at(-1)} is damaged: ${detail}`);
  }
}

/** Does not wait for a garbage collection. A small buffer may be part of Node's pool. */
function free({ buffer, length }: Buffer): void {
  if (length > Buffer.poolSize && buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** `offsetBytes`: the length of the segment's earlier blocks, after decompression. */
export type Block = { readonly offsetBytes: number; read(): Buffer };
type BlockHeader = Readonly<
  Record<"at" | "storedBytes" | "plainBytes" | "checksum" | "offsetBytes", number>
>;

/** Every method rejects with `DamagedSegment` rather than return unchecked bytes. */
export class SegmentReader implements AsyncDisposable {
  readonly #path: string;
  readonly #file: FileHandle;

  private constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  static async open(path: string): Promise<SegmentReader> {
    return new SegmentReader(path, await open(path, "r"));
  }

  /** Reads the whole file. */
  static async check(path: string): Promise<Trailer> {
    await using segment = await SegmentReader.open(path);
    for await (const _ of segment.blocks());
    return await segment.summary();
  }

  async summary(): Promise<Trailer> {
    return (await this.#trailer()).summary;
  }

  /** A block is decompressed only if it is read, and is valid until the next one. */
  async *blocks(isBackwards = false): AsyncGenerator<Block> {
    const reversed: BlockHeader[] = [];
    if (isBackwards) for await (const header of this.#headers()) reversed.push(header);
    const headers = isBackwards ? reversed.reverse() : this.#headers();
    for await (const { at, storedBytes, plainBytes, checksum, offsetBytes } of headers) {
      const stored = await this.#read(at, storedBytes);
      this.#require(crc32(stored) === checksum, "wrong checksum");
      let plain = stored;
      const read = (): Buffer => {
        const options = { maxOutputLength: plainBytes, chunkSize: plainBytes + 64 };
        if (storedBytes < plainBytes) plain = zstdDecompressSync(stored, options);
        this.#require(plain.length === plainBytes, "invalid block length");
        return plain;
      };
      yield { offsetBytes, read };
      free(stored);
      free(plain);
    }
  }

  async *#headers(): AsyncGenerator<BlockHeader> {
    const { startBytes } = await this.#trailer();
    for (let [at, offsetBytes] = [0, 0]; at < startBytes;) {
      const header = await this.#read(at, BLOCK_HEADER_BYTES);
      const [storedBytes, plainBytes] = [header.readUInt32LE(0), header.readUInt32LE(4)];
      at += BLOCK_HEADER_BYTES + storedBytes;
      this.#require(storedBytes > 0 && storedBytes <= plainBytes, "invalid block length");
      this.#require(plainBytes <= BLOCK_BYTES_MAX && at <= startBytes, "invalid block length");
      const checksum = header.readUInt32LE(8);
      yield { at: at - storedBytes, storedBytes, plainBytes, checksum, offsetBytes };
      offsetBytes += plainBytes;
    }
  }

  async #trailer(): Promise<{ readonly summary: Trailer; readonly startBytes: number }> {
    const footerAt = (await this.#file.stat()).size - FOOTER_BYTES;
    const footer = await this.#read(footerAt, FOOTER_BYTES);
    const length = footer.readUInt32LE(0);
    this.#require(length > 0 && length <= TRAILER_BYTES_MAX, "no trailer");
    const text = await this.#read(footerAt - length, length);
    this.#require(crc32(text) === footer.readUInt32LE(4), "wrong checksum");
    const trailer = Trailer.safeParse(JSON.parse(String(text)));
    if (!trailer.success)
      throw new Error("the archive has the format of a later release: upgrade this node");
    const { id, segments } = trailer.data;
    this.#require(this.#path.endsWith(segmentName(id, segments - 1)), "misplaced");
    return { summary: trailer.data, startBytes: footerAt - length };
  }

  async #read(position: number, length: number): Promise<Buffer> {
    this.#require(position >= 0, "truncated");
    const buffer = Buffer.allocUnsafeSlow(length);
    const { bytesRead } = await this.#file.read({ buffer, position });
    this.#require(bytesRead === length, "truncated");
    return buffer;
  }

  #require(condition: boolean, detail: string): void {
    if (!condition) throw new DamagedSegment(this.#path, detail);
  }

  /** On a failed mount, the error of the close would hide that of the read. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#file.close().catch(() => undefined);
  }
}
