import { OPEN_DIRECTORY, splitPath, type Tree } from "../../tree/tree.ts";
import type { TargetRun } from "./run-state.ts";

/**
 * Repeats a rename of the source unless `to` exists, which saves sending the content. This copy may
 * have applied it already, or `from` may be another file. Failures are therefore ignored, and both
 * names are still compared.
 */
export function applyMove(run: TargetRun, tree: Tree, from: Uint8Array, to: Uint8Array): void {
  const isLocal = [from, to].some((path) => tree.isExcluded(path) || tree.hasExcludedBelow(path));
  // Files that must be saved before they are overwritten are tracked by path, so they must not
  // move.
  if (isLocal || run.asideFor(tree, from) !== null) return;
  run.closeContent();
  const [source, destination] = [splitPath(from), splitPath(to)];
  tree.with(source.directory, OPEN_DIRECTORY, (fromFd) => {
    tree.with(destination.directory, OPEN_DIRECTORY, (toFd) => {
      run.writer.move(
        { tree, path: from, directoryFd: fromFd },
        { tree, path: to, directoryFd: toFd },
      );
    });
  });
}
