/** The flags of chattr(1). */
import { ERRNO } from "../../../platform/linux/errno.ts";
import {
  GET_FLAGS,
  IMMUTABLE_OR_APPEND,
  ioctl,
  SET_FLAGS,
} from "../../../storage/tree/metadata.ts";
import { checkCall } from "../../../storage/tree/tree.ts";

/** Also synchronous updates of files and directories, no dump and no atime. The rest describe a layout. */
const CARRIED = IMMUTABLE_OR_APPEND | 0x8 | 0x1_0000 | 0x40 | 0x80;
const UNSUPPORTED: readonly number[] = [-ERRNO.ENOTTY, -ERRNO.EOPNOTSUPP, -ERRNO.ENOSYS];

/** By the path of a stamp. The root's is empty. */
export type Flags = Map<string, number>;

function call(fd: number, request: number, flags: number): number {
  const words = Uint32Array.of(flags, 0);
  const result = ioctl(fd, request, new Uint8Array(words.buffer));
  if (request === GET_FLAGS && UNSUPPORTED.includes(result)) return 0;
  checkCall(result, "chattr");
  return words[0] ?? 0;
}

export const flagsOf = (fd: number): number => call(fd, GET_FLAGS, 0) & CARRIED;

export function setFlags(fd: number, flags: number): void {
  const present = call(fd, GET_FLAGS, 0);
  if ((present & CARRIED) === flags) return;
  // ext4 changes no other flag of an immutable file.
  if (present & IMMUTABLE_OR_APPEND) call(fd, SET_FLAGS, present & ~IMMUTABLE_OR_APPEND);
  call(fd, SET_FLAGS, (present & ~CARRIED) | flags);
}

/** These let root replace, link and delete the files, and change the directories. */
export const unlocked = (flags: Flags): Flags =>
  new Map([...flags].map(([path, one]) => [path, one & ~IMMUTABLE_OR_APPEND]));
