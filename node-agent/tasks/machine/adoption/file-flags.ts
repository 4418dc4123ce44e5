/** The flags of chattr(1), which rsync does not copy. */
import { existsSync, fstatSync, readFileSync } from "node:fs";
import { writeFileDurably } from "../../../platform/atomic-file.ts";
import { ERRNO, errnoName } from "../../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  descriptorPath,
  O_CLOEXEC,
  O_RDONLY,
  openat,
} from "../../../platform/linux/file.ts";
import {
  GET_FLAGS,
  IMMUTABLE_OR_APPEND,
  ioctl,
  SET_FLAGS,
} from "../../../storage/tree/metadata.ts";
import { bytesOf, OPEN_ENTRY, type Tree, withOpened } from "../../../storage/tree/tree.ts";
import { withTree } from "./views.ts";

/** Also synchronous updates of files and directories, no dump and no atime. The rest describe a layout. */
const CARRIED = IMMUTABLE_OR_APPEND | 0x8 | 0x1_0000 | 0x40 | 0x80;
const UNSUPPORTED: readonly number[] = [-ERRNO.ENOTTY, -ERRNO.EOPNOTSUPP, -ERRNO.ENOSYS];

/** By the path of a stamp. The root's is empty. */
export type Flags = Map<string, number>;

/** Null if the path is missing, or has a type without flags. */
function withFile<T>(tree: Tree, path: string, use: (fd: number) => T): T | null {
  return tree.with(bytesOf(path), OPEN_ENTRY, (entry) => {
    const status = fstatSync(entry);
    if (!status.isFile() && !status.isDirectory()) return null;
    return withOpened(openat(AT_FDCWD, descriptorPath(entry), O_RDONLY | O_CLOEXEC, 0), use);
  });
}

function call(fd: number, request: number, flags: number, path: string): number {
  const words = Uint32Array.of(flags, 0);
  const result = ioctl(fd, request, new Uint8Array(words.buffer));
  if (request === GET_FLAGS && UNSUPPORTED.includes(result)) return 0;
  if (result < 0)
    throw new Error(`cannot copy the flags of /${bytesOf(path)}: ${errnoName(-result)}`);
  return words[0] ?? 0;
}

/** Omits the paths without flags. */
export function readFlags(view: string, paths: Iterable<string>): Flags {
  const found: Flags = new Map();
  withTree(view, (tree) => {
    for (const path of paths) {
      const flags = withFile(tree, path, (fd) => call(fd, GET_FLAGS, 0, path) & CARRIED);
      if (flags) found.set(path, flags);
    }
  });
  return found;
}

export function setFlags(view: string, wanted: Iterable<readonly [string, number]>): void {
  withTree(view, (tree) => {
    for (const [path, flags] of wanted)
      withFile(tree, path, (fd) => {
        const present = call(fd, GET_FLAGS, 0, path);
        if ((present & CARRIED) === flags) return;
        // ext4 changes no other flag of an immutable file.
        if (present & IMMUTABLE_OR_APPEND)
          call(fd, SET_FLAGS, present & ~IMMUTABLE_OR_APPEND, path);
        call(fd, SET_FLAGS, (present & ~CARRIED) | flags, path);
      });
  });
}

/** Lets root replace, link and delete the files, and change the directories. */
export const unlock = (view: string, flags: Flags): void =>
  setFlags(
    view,
    [...flags].map(([path, one]) => [path, one & ~IMMUTABLE_OR_APPEND]),
  );

export const loadFlags = (list: string): Flags =>
  new Map(existsSync(list) ? JSON.parse(readFileSync(list, "utf8")) : []);

export const saveFlags = (list: string, flags: Flags): void =>
  writeFileDurably(list, JSON.stringify([...flags]));
