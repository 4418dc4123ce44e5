import { err, ok, type Result } from "../shared/result.ts";

export const BLOCK_BYTES = 4096;
const BYTES_MIN = 256 * 2 ** 20;

/** Returns the bytes of a size such as 20G, in whole blocks. */
export function parseDiskSize(text: string): Result<number, string> {
  const [, count, unit = ""] =
    /^(\d{1,7}(?:\.\d+)?) ?([MGT])(?:I?B)?$/u.exec(text.toUpperCase()) ?? [];
  if (count === undefined) return err(`invalid size "${text}": use a size such as 20G`);
  const bytes = Number(count) * 1024 ** (2 + "MGT".indexOf(unit));
  if (bytes < BYTES_MIN) return err(`invalid size "${text}": a machine needs at least 256M`);
  return ok(Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES);
}
