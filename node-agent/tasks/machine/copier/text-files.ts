/** Root's own files, for `FileWriter.put`. Their paths are absolute. */
import { S_IFLNK, S_IFREG } from "../../../platform/linux/file.ts";
import { pathKey } from "../../../storage/tree/tree.ts";
import type { Placed } from "./file-writer.ts";

function placed(path: string, mode: number, sizeBytes: number, target?: string): Placed {
  const mtime = { seconds: Math.floor(Date.now() / 1_000), nanoseconds: 0 };
  const meta = { mode, uid: 0, gid: 0, rdev: 0, sizeBytes, mtime, xattrs: [], target };
  return { names: [pathKey(Buffer.from(path.slice(1)))], meta, inode: "", flags: 0, isSame: false };
}

export const textFile = (path: string, content: Uint8Array): Placed => ({
  ...placed(path, S_IFREG | 0o644, content.length),
  content,
});

export const textLink = (path: string, target: string): Placed =>
  placed(path, S_IFLNK | 0o777, 0, pathKey(Buffer.from(target)));
