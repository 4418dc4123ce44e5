/** An inode of a scratch copy. Names and the symlink target are in Latin-1. */
import { S_IFDIR, S_IFMT } from "../../platform/linux/file.ts";
import { type FileTime, Stat } from "../../platform/linux/stat.ts";
import type { Original } from "./originals.ts";
import { PAGE_BYTES, type ScratchContent } from "./scratch-content.ts";

export type ScratchInode = {
  readonly id: number;
  mode: number;
  uid: number;
  gid: number;
  linkCount: number;
  atime: FileTime;
  mtime: FileTime;
  ctime: FileTime;
  /** A device file's number, in the kernel's 32-bit encoding. */
  readonly rdev: number;
  readonly target: string;
  readonly xattrs: Map<string, Uint8Array>;
  readonly content: ScratchContent;
  /** The entries that have been looked up or changed. Null hides an entry of the original. */
  readonly entries: Map<string, ScratchInode | null>;
  readonly original: Original | null;
  /** The path that the inode had when the copy began, with "" for the root; null for a new one. */
  readonly firstPath: string | null;
};

const SECTOR_BYTES = 512;
const TWO_32 = 2 ** 32;
const stat = new Stat();

export const isDirectory = ({ mode }: Pick<ScratchInode, "mode">): boolean =>
  (mode & S_IFMT) === S_IFDIR;

export function currentTime(): FileTime {
  const nowMs = Date.now();
  return { seconds: Math.floor(nowMs / 1000), nanoseconds: (nowMs % 1000) * 1e6 };
}

export function markModified(inode: ScratchInode): void {
  inode.mtime = currentTime();
  inode.ctime = inode.mtime;
}

const long = (value: number): number[] => [value % TWO_32, Math.floor(value / TWO_32)];
const time = ({ seconds, nanoseconds }: FileTime): number[] => [...long(seconds), nanoseconds, 0];

/** Valid until the next call. The indexes are those of `struct statx`. */
export function statOfInode(inode: ScratchInode): Stat {
  const { id, mode, uid, gid, linkCount, rdev, content } = inode;
  const blocks = Math.ceil(content.sizeBytes / SECTOR_BYTES);
  stat.words.set([PAGE_BYTES, 0, 0, linkCount, uid, gid, mode], 1);
  stat.words.set([...long(id), ...long(content.sizeBytes), ...long(blocks)], 8);
  stat.words.set(time(inode.atime), 16);
  stat.words.set([...time(inode.ctime), ...time(inode.mtime)], 24);
  stat.words.set([(rdev >>> 8) & 0xfff, (rdev & 0xff) | ((rdev >>> 12) & 0xfff00)], 32);
  return stat;
}
