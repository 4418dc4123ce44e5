/** inotify(7) with watches that fire once, so that a busy directory cannot fill the queue. */
import { readOrEmpty } from "../files/read-or-empty.ts";
import { O_CLOEXEC, O_NONBLOCK, read } from "./file.ts";
import { cString, systemCall } from "./library.ts";

/** IN_MODIFY, IN_ATTRIB, IN_CLOSE_WRITE, IN_MOVE, IN_CREATE, IN_DELETE and IN_ONESHOT. */
const ONE_CHANGE = 0x2 + 0x4 + 0x8 + 0xc0 + 0x100 + 0x200 + 0x8000_0000;
/** struct inotify_event, without the name. */
const EVENT = { bytes: 16, nameBytes: 12 };
/** Stands for the events that the kernel has dropped. */
export const OVERFLOW = -1;

const init = systemCall<[flags: number]>("int inotify_init1(int)");
const add = systemCall<[fd: number, path: Uint8Array, mask: number]>(
  "int inotify_add_watch(int, const void *, uint)",
);

/** For all processes of one user together. */
export const watchesMax = (): number =>
  Number(readOrEmpty("/proc/sys/fs/inotify/max_user_watches"));

export const openInotify = (): number => init(O_NONBLOCK | O_CLOEXEC);

/** The watch's id, or -errno. */
export const watchOnce = (fd: number, directory: string): number =>
  add(fd, cString(directory), ONE_CHANGE);

/** The ids of the watches that have ended since the last call. */
export function* firedWatches(fd: number): Generator<number> {
  const events = Buffer.allocUnsafe(8_192);
  for (let length = 1; length > 0;) {
    length = read(fd, events, events.length);
    for (let at = 0; at < length; at += EVENT.bytes + events.readUInt32LE(at + EVENT.nameBytes))
      yield events.readInt32LE(at);
  }
}
