/**
 * The thread through which a repair uses the mounts. It belongs to the agent: a data process that
 * waited for its own mount could not exit.
 */
import { parentPort, workerData } from "node:worker_threads";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import { inDirectory } from "../../platform/safe-path.ts";
import { check, FileFailure, Tree } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import type { RepairStep } from "../verify/repair-round.ts";
import { applyPatch, applyReplacement, commandGuard, refreshName } from "./apply-step.ts";

export type MountThreadStart = {
  readonly directories: readonly string[];
  readonly stageFolder: string;
};
/** The thread replies to each call with null, or with the cause of its failure. */
export type MountCall = "begin" | "end" | RepairStep;

const { directories, stageFolder }: MountThreadStart = workerData;

const withTree = (path: string, use: (tree: Tree) => void): void =>
  inDirectory(path, {}, (held) =>
    withDirectory(held, (rootFd) => use(new Tree(0, { rootFd, exclusions: [] }))),
  );

function perform(call: MountCall): void {
  if (typeof call === "string") {
    for (const path of directories) {
      withTree(path, (mount) =>
        check(commandGuard(mount.rootFd, call), call, mount.location(new Uint8Array())),
      );
    }
    return;
  }
  const directory = directories[call.tree];
  if (directory === undefined) throw new Error("unknown replicated directory");
  withTree(directory, (mount) =>
    withTree(stageFolder, (stage) => {
      // After a stop or a failover, this path leads to the plain directory or to another mount.
      check(commandGuard(mount.rootFd, "running"), "open", call);
      refreshName(mount, call.path);
      if (call.kind === "patch") applyPatch(mount, stage, call);
      if (call.kind === "replace") applyReplacement(mount, stage, call);
    }),
  );
}

parentPort?.on("message", (call: MountCall) => {
  try {
    perform(call);
    parentPort?.postMessage(null);
  } catch (error) {
    const isConflict =
      error instanceof FileFailure && (error.errno === ERRNO.EBUSY || error.errno === ERRNO.EEXIST);
    const cause =
      error instanceof FileFailure
        ? `${error.operation}: ${errnoName(error.errno)}`
        : String(error);
    parentPort?.postMessage(isConflict ? "it changed during the repair" : cause);
  }
});
