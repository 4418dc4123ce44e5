/** Copies set-aside files back. Runs on its own thread, as writes to a mount can block. */
import { fstatSync, openSync, statfsSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { bytesText } from "#model/shared/quantity-text.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { copyInto } from "../tree/copy.ts";
import type { Tree } from "../tree/tree.ts";
import { FileFailure, NO_PATH, OPEN_DIRECTORY, showPath, treeAt } from "../tree/tree.ts";
import { allocatedBytes } from "./aside.ts";

export type RestoreJob = {
  readonly copies: readonly { readonly from: string; readonly to: string }[];
  /** Appended to a name that exists at the destination. */
  readonly suffix: string;
};

const { copies, suffix }: RestoreJob = workerData;

// Node closes the descriptors when the thread exits.
const opened = copies.map(({ from, to }) => ({
  to,
  source: treeAt(openSync(from, OPEN_DIRECTORY)),
  destination: treeAt(openSafelySync(to, DIRECTORY, { mkdir: 0o700 })),
}));
const deviceOf = ({ rootFd }: Tree): number => fstatSync(rootFd).dev;

for (const [device, parts] of Map.groupBy(opened, ({ destination }) => deviceOf(destination))) {
  // Within one file system, a copy may share its blocks.
  const others = parts.filter(({ source }) => deviceOf(source) !== device);
  if (others[0] === undefined) continue;
  const { bavail, bsize } = statfsSync(pathThrough(others[0].destination.rootFd));
  const bytes = others.reduce((sum, { source }) => sum + allocatedBytes(source, NO_PATH.path), 0);
  if (bytes > bavail * bsize)
    throw new Error(
      `not enough space for ${others[0].to}: ${bytesText(bytes - bavail * bsize)} are missing. Use another disk with --to`,
    );
}

const counts = opened.map(({ to, source, destination }) => {
  try {
    return copyInto(destination, { suffix }, (copy) => copy.addTree(source, NO_PATH.path));
  } catch (error) {
    if (!(error instanceof FileFailure)) throw error;
    throw new Error(`${to}/${showPath(error.location.path)}: ${errnoName(error.errno)}`);
  }
});
parentPort?.postMessage(counts);
