/** Atomic file replacement. Portable and without native code; atomic-file.ts makes it durable. */
import * as fs from "node:fs";

type Options = {
  readonly mode?: number;
  readonly ignoresUmask?: boolean;
  /** After a power cut, the file then has either its old or its new content. */
  readonly flush?: boolean;
  readonly rename?: (from: string, to: string) => void;
};

/** Writes `PATH.new` and renames it. Follows no link at either name. */
export function replaceFile(path: string, content: string | Uint8Array, options: Options): void {
  const { mode = 0o666, rename = fs.renameSync } = options;
  const temporary = `${path}.new`;
  if (fs.lstatSync(temporary, { throwIfNoEntry: false })) fs.unlinkSync(temporary);
  const descriptor = fs.openSync(temporary, "wx", mode);
  try {
    if (options.ignoresUmask) fs.fchmodSync(descriptor, mode);
    fs.writeFileSync(descriptor, content);
    if (options.flush) fs.fsyncSync(descriptor);
  } catch (error) {
    // On a full disk, the partial file would keep the last free blocks.
    try {
      fs.unlinkSync(temporary);
    } catch {
      // The first error is the cause, and the next call removes the file.
    }
    throw error;
  } finally {
    fs.closeSync(descriptor);
  }
  rename(temporary, path);
}
