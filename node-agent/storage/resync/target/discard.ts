import { S_IFDIR } from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { isGone, OPEN_DIRECTORY, splitPath } from "../../tree/tree.ts";
import { childrenOf } from "../../tree/visit.ts";
import type { TargetRun } from "./run-state.ts";
import type { TargetName } from "./writer.ts";

const stat = new Stat();

/** Removes the entry with everything below it, or sets it aside if the run's policy says so. */
export function discard(run: TargetRun, at: TargetName, isOutdated = false): void {
  const { tree, path } = at;
  if (tree.isExcluded(path)) return;
  run.closeContent();
  const aside = isOutdated ? null : run.asideFor(tree, path);
  if (aside === null || isGone(stat.at(at.directoryFd, withNul(splitPath(path).name)))) {
    run.writer.remove(at);
  } else if (stat.type === S_IFDIR && tree.hasExcludedBelow(path)) {
    // What is local to this node stays, so the rest is set aside entry by entry.
    tree.with(path, OPEN_DIRECTORY, (directoryFd) => {
      for (const child of childrenOf(tree, path)) discard(run, { tree, path: child, directoryFd });
    });
    run.writer.removeEmptyDirectory(at);
  } else {
    run.writer.setAside(at, aside);
  }
  run.policy.endEntry(tree.index, path);
  run.entriesRemoved += 1;
}
