/** Copies set-aside files back. Runs on its own thread, as writes to a mount can block. */
import { openSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { errnoName } from "../../platform/linux/errno.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { copyInto } from "../tree/copy.ts";
import { FileFailure, NO_PATH, OPEN_DIRECTORY, showPath, treeAt } from "../tree/tree.ts";

export type RestoreJob = {
  readonly copies: readonly { readonly from: string; readonly to: string }[];
  /** Appended to a name that exists at the destination. */
  readonly suffix: string;
};

const { copies, suffix }: RestoreJob = workerData;

// Node closes the descriptors when the thread exits.
const counts = copies.map(({ from, to }) => {
  try {
    const destination = treeAt(openSafelySync(to, DIRECTORY, { mkdir: 0o700 }));
    return copyInto(destination, { suffix }, (copy) =>
      copy.addTree(treeAt(openSync(from, OPEN_DIRECTORY)), NO_PATH.path),
    );
  } catch (error) {
    if (!(error instanceof FileFailure)) throw error;
    throw new Error(`${to}/${showPath(error.location.path)}: ${errnoName(error.errno)}`);
  }
});
parentPort?.postMessage(counts);
