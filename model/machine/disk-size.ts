import { err, ok, type Result } from "../shared/result.ts";

export const BLOCK_BYTES = 4096;
export const BYTES_PER_INODE = 16_384;
export const MIB = 2 ** 20;
export const GIB = 2 ** 30;
const BYTES_MIN = 256 * MIB;

/** Returns the bytes of a size such as 20G, in whole blocks. */
export function parseDiskSize(text: string): Result<number, string> {
  const [, count, unit = ""] =
    /^(\d{1,7}(?:\.\d+)?) ?([MGT])(?:I?B)?$/u.exec(text.toUpperCase()) ?? [];
  if (count === undefined) return err(`invalid size "${text}": use a size such as 20G`);
  const bytes = Number(count) * 1024 ** (2 + "MGT".indexOf(unit));
  if (bytes < BYTES_MIN) return err(`invalid size "${text}": a machine needs at least 256M`);
  return ok(Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES);
}

/** The default leaves the nodes a fifth of their free space, for their logs and for a rollback. */
export function chooseSize(
  { usedBytes, files }: { readonly usedBytes: number; readonly files: number },
  freeBytes: number,
  requested?: number,
): { sizeBytes: number; neededBytes: number } {
  const needed = Math.max(usedBytes, files * BYTES_PER_INODE) * 1.1 + 256 * MIB;
  const neededBytes = Math.ceil(needed / MIB) * MIB;
  const wanted = Math.min(Math.max(2 * neededBytes, neededBytes + 8 * GIB), 0.8 * freeBytes);
  const unit = wanted > 8 * GIB ? GIB : 128 * MIB;
  const sizeBytes = requested ?? Math.max(neededBytes, Math.floor(wanted / unit) * unit);
  return { sizeBytes: Math.ceil(sizeBytes / MIB) * MIB, neededBytes };
}
