import { closeSync, openSync } from "node:fs";
import { errnoName } from "./errno.ts";
import { systemCall } from "./library.ts";

const CLONE_NEWNET = 0x4000_0000;
const setns = systemCall<[fd: number, type: number]>("int setns(int, int)");

/**
 * Runs `use` while the calling thread is in the network namespace at `path` (setns(2)), or in its
 * own without one. Only the sockets that `use` opens before it returns belong there.
 */
export function inNetwork<T>(path: string | undefined, use: () => T): T {
  if (path === undefined) return use();
  using files = new DisposableStack();
  const own = files.adopt(openSync("/proc/thread-self/ns/net", "r"), closeSync);
  const entered = setns(files.adopt(openSync(path, "r"), closeSync), CLONE_NEWNET);
  if (entered < 0) throw new Error(`cannot enter ${path}: ${errnoName(entered)}`);
  try {
    return use();
  } finally {
    // A thread that stayed there would take every later socket and child process along.
    if (setns(own, CLONE_NEWNET) < 0) process.abort();
  }
}
