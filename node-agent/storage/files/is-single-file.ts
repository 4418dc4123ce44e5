import { lstatSync, rmdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import { storeOf } from "../../platform/file-stores.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { inDirectory } from "../../platform/safe-path.ts";
import { readDirectoryRecords } from "../directories/records.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { readFileRecord } from "./file-records.ts";
import type { FileCandidate } from "./replicated-paths.ts";

/** A path is a single file if the module declares that, or if it is or was one on either node. */
export function isSingleFile({ folder, path, isDeclared, isFileOnPeer }: FileCandidate): boolean {
  // A call on a fenced mount would block the agent.
  if (findOwnMount(readMounts(), path) !== null) return false;
  if (isDeclared || readFileRecord(folder, path) !== null) return true;
  if (readDirectoryRecords(folder)?.[storeOf(folder, path)] !== undefined) return true;
  try {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isFile() === true) return true;
    // This node has created the missing path as a directory before it heard from the peer.
    if (isFileOnPeer && stats !== undefined)
      inDirectory(dirname(path), {}, (parent) => rmdirSync(parent + basename(path)));
    return isFileOnPeer;
  } catch {
    // The directory check or the version agreement reports the path.
    return false;
  }
}
