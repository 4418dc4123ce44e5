/**
 * Little-endian encoding of numbers and byte strings. The reader never throws: a truncated or
 * out-of-range value marks it as failed, so the caller checks `isValid` once at the end.
 */

import { assert } from "#model/shared/assert.ts";

const TWO_32 = 0x1_0000_0000;
const INITIAL_BYTES = 64 * 1024;
/** A buffer that holds cuts (see `cut`) is not doubled beyond this size. */
const CUT_BYTES_MAX = 2 * 1024 * 1024;
/** Without spares, a stream that never drains would cause a major garbage collection every few MB. */
const SPARES_MAX = 2;

/** Appends to a growing, reusable buffer. */
export class WireWriter {
  #buffer: Buffer;
  /** The bytes before this offset belong to earlier cuts. */
  #start = 0;
  #length = 0;
  #cuts = 0;
  /** Former buffers, oldest first, each with the number of its last cut. */
  readonly #retired: { readonly buffer: Buffer; readonly lastCut: number }[] = [];
  readonly #spares: Buffer[] = [];

  constructor(bytes = INITIAL_BYTES) {
    this.#buffer = Buffer.allocUnsafeSlow(bytes);
  }

  get length(): number {
    return this.#length - this.#start;
  }
  /** A view of the written bytes, valid until the next write or `clear`. */
  get written(): Buffer {
    return this.#buffer.subarray(this.#start, this.#length);
  }
  clear(): void {
    this.#length = this.#start;
  }
  /** Splits off the written bytes as a view, valid until `reuse` or `keepCuts` releases it. */
  cut(): Buffer {
    const { written } = this;
    this.#start = this.#length;
    this.#cuts += 1;
    return written;
  }
  /** Releases all but the newest `count` cuts. */
  keepCuts(count: number): void {
    for (let oldest = this.#retired[0]; oldest !== undefined; oldest = this.#retired[0]) {
      if (oldest.lastCut > this.#cuts - count) return;
      this.#retired.shift();
      if (this.#spares.length < SPARES_MAX) this.#spares.push(oldest.buffer);
    }
  }
  reuse(): void {
    this.keepCuts(0);
    this.#buffer.copyWithin(0, this.#start, this.#length);
    this.#length -= this.#start;
    this.#start = 0;
  }
  /** Returns the written bytes, which the caller then owns. */
  take(): Buffer {
    const taken = this.written;
    this.#length = this.#start;
    // Copy a small result, so that it does not retain a large buffer.
    if (taken.length < this.#buffer.length / 2) return Buffer.from(taken);
    this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
    this.#start = 0;
    this.#length = 0;
    return taken;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#buffer[this.#length] = value;
    this.#length += 1;
  }
  u16(value: number): void {
    this.#reserve(2);
    this.#length = this.#buffer.writeUInt16LE(value, this.#length);
  }
  u32(value: number): void {
    this.#reserve(4);
    this.#length = this.#buffer.writeUInt32LE(value, this.#length);
  }
  /** A safe integer >= 0 in eight bytes. */
  u64(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, "an unsigned 64-bit field is a safe integer");
    this.#reserve(8);
    this.#put(value);
    this.#put(value / TWO_32);
  }
  /** A safe integer of either sign, as a 64-bit two's complement. */
  i64(value: number): void {
    assert(Number.isSafeInteger(value), "a signed 64-bit field is a safe integer");
    this.#reserve(8);
    const high = Math.floor(value / TWO_32);
    this.#length = this.#buffer.writeUInt32LE(value - high * TWO_32, this.#length);
    this.#length = this.#buffer.writeInt32LE(high, this.#length);
  }
  /** A safe integer of either sign, as an IEEE 754 double. */
  integer(value: number): void {
    assert(Number.isSafeInteger(value), "an integer field is a safe integer");
    this.#reserve(8);
    this.#length = this.#buffer.writeDoubleLE(value, this.#length);
  }
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }
  /** A 16-bit length, then the bytes. */
  short(bytes: Uint8Array): void {
    this.u16(bytes.length);
    this.raw(bytes);
  }
  /** A 32-bit length, then the bytes. */
  long(bytes: Uint8Array): void {
    this.u32(bytes.length);
    this.raw(bytes);
  }
  /** Overwrites four bytes written before: a length known only at the end. */
  patchU32(at: number, value: number): void {
    assert(at + 4 <= this.length, "only what was written can be patched");
    this.#buffer.writeUInt32LE(value, this.#start + at);
  }

  /** The low 32 bits of the integer part, without the argument checks of `writeUInt32LE`. */
  #put(value: number): void {
    const buffer = this.#buffer;
    const at = this.#length;
    const bits = value | 0;
    buffer[at] = bits;
    buffer[at + 1] = bits >>> 8;
    buffer[at + 2] = bits >>> 16;
    buffer[at + 3] = bits >>> 24;
    this.#length = at + 4;
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return;
    const neededBytes = this.length + bytes;
    const doubled = this.#buffer.length * 2;
    const size = Math.max(
      neededBytes,
      this.#start > 0 ? Math.min(doubled, CUT_BYTES_MAX) : doubled,
    );
    const spare = size === CUT_BYTES_MAX ? this.#spares.pop() : undefined;
    const grown = spare ?? Buffer.allocUnsafeSlow(size);
    if (this.#buffer.length === CUT_BYTES_MAX && this.#start > 0) {
      this.#retired.push({ buffer: this.#buffer, lastCut: this.#cuts });
    }
    // Earlier cuts stay valid in the old buffer.
    this.#buffer.copy(grown, 0, this.#start, this.#length);
    this.#buffer = grown;
    this.#length -= this.#start;
    this.#start = 0;
  }
}

const EMPTY = Buffer.alloc(0);

/** Byte strings are returned as views of the input. */
export class WireReader {
  readonly #bytes: Buffer;
  readonly #end: number;
  #at: number;
  #error: string | null = null;

  constructor(bytes: Buffer, at = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#at = at;
    this.#end = end;
  }

  get isValid(): boolean {
    return this.#error === null;
  }
  /** The reason for the first failure. */
  get error(): string | null {
    return this.#error;
  }
  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }
  get remaining(): number {
    return this.#end - this.#at;
  }
  fail(reason = "invalid value"): void {
    this.#error ??= reason;
  }

  u8(): number {
    return this.#has(1) ? this.#bytes.readUInt8(this.#advance(1)) : 0;
  }
  u16(): number {
    return this.#has(2) ? this.#bytes.readUInt16LE(this.#advance(2)) : 0;
  }
  u32(): number {
    return this.#has(4) ? this.#bytes.readUInt32LE(this.#advance(4)) : 0;
  }
  /** Fails above 2^53 - 1, so that no number is ever rounded. */
  u64(): number {
    if (!this.#has(8)) return 0;
    const at = this.#advance(8);
    const value = this.#bytes.readUInt32LE(at) + this.#bytes.readUInt32LE(at + 4) * TWO_32;
    return this.#safe(value);
  }
  i64(): number {
    if (!this.#has(8)) return 0;
    const at = this.#advance(8);
    const value = this.#bytes.readUInt32LE(at) + this.#bytes.readInt32LE(at + 4) * TWO_32;
    return this.#safe(value);
  }
  integer(min: number): number {
    if (!this.#has(8)) return 0;
    const value = this.#bytes.readDoubleLE(this.#advance(8));
    if (value < min) this.fail("invalid number");
    return this.#safe(value);
  }
  raw(length: number): Buffer {
    if (!this.#has(length)) return EMPTY;
    const at = this.#advance(length);
    return this.#bytes.subarray(at, at + length);
  }
  /** Bytes with a 16-bit length before them, between `min` and `max`. */
  short(min: number, max: number): Buffer {
    return this.#bounded(this.u16(), min, max);
  }
  /** Bytes with a 32-bit length before them. */
  long(min: number, max: number): Buffer {
    return this.#bounded(this.u32(), min, max);
  }

  #bounded(length: number, min: number, max: number): Buffer {
    if (length < min || length > max) {
      this.fail("invalid field length");
      return EMPTY;
    }
    return this.raw(length);
  }
  #has(bytes: number): boolean {
    if (this.#error === null && this.#end - this.#at >= bytes) return true;
    this.fail("truncated message");
    return false;
  }
  #advance(bytes: number): number {
    const at = this.#at;
    this.#at += bytes;
    return at;
  }
  #safe(value: number): number {
    if (Number.isSafeInteger(value)) return value;
    this.fail("invalid number");
    return 0;
  }
}
