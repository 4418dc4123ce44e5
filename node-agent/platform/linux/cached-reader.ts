/** Reads from the page cache without waiting for a disk (preadv2(2), RWF_NOWAIT). */
import { ERRNO } from "./errno.ts";
import { pread } from "./file.ts";
import { addressOf, systemCall } from "./library.ts";
import { Stat } from "./stat.ts";

const preadv2Call = systemCall<
  [fd: number, vector: Uint8Array, count: number, offset: number, flags: number]
>("long preadv64v2(int, const void *, int, int64, int)");

const RWF_NOWAIT = 0x8;

const TWO_32 = 2 ** 32;

/** Reads into one fixed buffer, so that its address is looked up only once. */
export class CachedReader {
  readonly #data: Uint8Array;
  readonly #address: number;
  readonly #vector = new Uint32Array(4);
  readonly #vectorBytes = new Uint8Array(this.#vector.buffer);
  readonly #stat = new Stat();
  readonly #preadv2: typeof preadv2Call;
  #isSupported = true;

  constructor(data: Uint8Array, preadv2: typeof preadv2Call = preadv2Call) {
    this.#preadv2 = preadv2;
    this.#data = data;
    // User-space addresses are below 2^53 on x64 and arm64, so the number is exact.
    this.#address = Number(addressOf(data));
  }

  /**
   * Fills the buffer from `offset`. Returns the bytes read (fewer at the end of the file), -EAGAIN if
   * part of the range is not cached (the buffer is then invalid), or another -errno. File systems
   * without RWF_NOWAIT, such as tmpfs, get a blocking read.
   */
  read(fd: number, offset: number, length: number): number {
    for (let filled = 0; this.#isSupported;) {
      const result = this.#readCached(fd, offset, { filled, length });
      if (result === -ERRNO.EOPNOTSUPP) this.#isSupported = false;
      else if (result < 0) return result;
      filled += Math.max(0, result);
      if (filled === length) return filled;
      if (result === 0) return this.#isAtEnd(fd, offset + filled) ? filled : -ERRNO.EAGAIN;
    }
    return this.readFromDisk(fd, offset, length);
  }

  /** Like `read`, but blocks for the disk. A short result means the end of the file. */
  readFromDisk(fd: number, offset: number, length: number): number {
    for (let filled = 0; ;) {
      const rest = this.#data.subarray(filled, length);
      const result = pread(fd, rest, rest.length, offset + filled);
      if (result < 0) return result;
      filled += result;
      if (result === 0 || filled === length) return filled;
    }
  }

  /** Linux 5.9 and 5.10 also return 0 for data that is not cached (readv(2), BUGS). */
  #isAtEnd(fd: number, offset: number): boolean {
    return this.#stat.of(fd) === 0 && offset >= this.#stat.sizeBytes;
  }

  #readCached(
    fd: number,
    offset: number,
    range: { readonly filled: number; length: number },
  ): number {
    const target = this.#address + range.filled;
    this.#vector[0] = target % TWO_32;
    this.#vector[1] = Math.trunc(target / TWO_32);
    this.#vector[2] = range.length - range.filled;
    return this.#preadv2(fd, this.#vectorBytes, 1, offset + range.filled, RWF_NOWAIT);
  }
}
