/** An encrypted connection whose records are compressed, if both ends have agreed to that. */

import type { BootMs } from "#model/shared/ids.ts";
import { err, type Result } from "#model/shared/result.ts";
import type { Network } from "../../platform/linux/socket-port.ts";
import type { Established } from "../transport/pollable.ts";
import { type ConnectionLost, SealedConnection } from "../transport/sealed-connection.ts";
import {
  type CompressionSettings,
  isCompressed,
  RecordCompressor,
  RecordDecompressor,
} from "./record-compression.ts";

/** One recv(2) can hold a whole window of compressed writes, which would delay every other task. */
const EXPANDED_BYTES_PER_READ = 256 * 1024;

export type Compression = { readonly settings: CompressionSettings; readonly nowMs: () => BootMs };

export class CompressedConnection extends SealedConnection {
  readonly #compressor: RecordCompressor | null;
  readonly #decompressor: RecordDecompressor | null;
  /** The last `read` stopped early, so the next one must not wait for the socket. */
  hasUnreadRecords = false;

  /** Without `compression`, this end only receives compressed records. */
  constructor(network: Network, established: Established, compression: Compression | null) {
    super(network, established.fd, established.sendKey, established.receiveKey);
    const isAgreed = established.capabilities.includes("compression");
    this.#decompressor = isAgreed ? new RecordDecompressor() : null;
    this.#compressor =
      isAgreed && compression !== null
        ? new RecordCompressor(compression.settings, compression.nowMs)
        : null;
  }

  override send(plaintext: Uint8Array): Result<void, ConnectionLost> {
    return super.send(this.#compressor?.compress(plaintext) ?? plaintext);
  }

  override read(take: (record: Buffer) => boolean): Result<void, ConnectionLost> {
    const decompressor = this.#decompressor;
    if (decompressor === null) return super.read(take);
    let expandedBytes = 0;
    let isValid = true;
    const takePlain = (record: Buffer): boolean => {
      if (!isCompressed(record)) return take(record);
      const plain = decompressor.decompress(record);
      isValid = plain !== null;
      if (plain === null) return false;
      expandedBytes += plain.length;
      return take(plain) && expandedBytes < EXPANDED_BYTES_PER_READ;
    };
    const read = this.hasUnreadRecords ? this.takeBuffered(takePlain) : super.read(takePlain);
    this.hasUnreadRecords = expandedBytes >= EXPANDED_BYTES_PER_READ;
    return isValid ? read : err({ kind: "connectionLost", reason: "invalid compressed record" });
  }

  override close(): void {
    super.close();
    this.#compressor?.close();
    this.#decompressor?.close();
  }
}
