/** Copies set-aside files back. Runs on its own thread, as writes to a mount can block. */
import { openSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { copyEntry } from "../tree/copy.ts";
import {
  check,
  FileFailure,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  showPath,
  Tree,
} from "../tree/tree.ts";
import { childrenOf, flushBelow } from "../tree/visit.ts";
import { removePartialCopy } from "./aside.ts";

export type RestoreJob = {
  readonly copies: readonly { readonly from: string; readonly to: string }[];
  /** Appended to a name that exists at the destination. */
  readonly suffix: string;
};
export type RestoreCounts = { restored: number; renamed: number; skipped: number };

const job: RestoreJob = workerData;
const counts: RestoreCounts = { restored: 0, renamed: 0, skipped: 0 };
const stat = new Stat();

/** Node closes the descriptor when the thread exits. */
const treeAt = (rootFd: number): Tree => new Tree(0, { rootFd, exclusions: [] });

function typeOf(tree: Tree, path: Uint8Array): number | null {
  return tree.with(path, OPEN_ENTRY, (fd) => {
    check(stat.of(fd), "statx", tree.location(path));
    return stat.type;
  });
}

function flush(tree: Tree, path: Uint8Array): void {
  tree.with(path, OPEN_TO_READ, (fd) => check(file.fsync(fd), "fsync", tree.location(path)));
}

/** Returns false if the name is taken. A partial copy is removed. */
function copy(from: Tree, path: Uint8Array, to: Tree, toPath: Uint8Array): boolean {
  if (typeOf(to, toPath) !== null) return false;
  try {
    const result = copyEntry(from, path, to, toPath);
    if (result === -ERRNO.EEXIST) return false;
    check(result, "copy", to.location(toPath));
  } catch (error) {
    removePartialCopy(to, toPath);
    throw error;
  }
  flushBelow(to, toPath);
  return true;
}

function merge(from: Tree, to: Tree): void {
  const directories: Uint8Array[] = [new Uint8Array()];
  for (const directory of directories) {
    for (const path of childrenOf(from, directory)) {
      const otherName = Buffer.concat([path, Buffer.from(job.suffix)]);
      if ([from, to].every((tree) => typeOf(tree, path) === file.S_IFDIR)) directories.push(path);
      else if (copy(from, path, to, path)) counts.restored += 1;
      else if (copy(from, path, to, otherName)) counts.renamed += 1;
      else counts.skipped += 1;
    }
    flush(to, directory);
  }
}

for (const { from, to } of job.copies) {
  try {
    const toFd = openSafelySync(to, DIRECTORY, { mkdir: 0o700 });
    merge(treeAt(openSync(from, OPEN_DIRECTORY)), treeAt(toFd));
  } catch (error) {
    if (!(error instanceof FileFailure)) throw error;
    throw new Error(`${to}/${showPath(error.location.path)}: ${errnoName(error.errno)}`);
  }
}
parentPort?.postMessage(counts);
