/** The target's side of a rename that the source remembers. */
import type { TargetRun } from "./target-run.ts";
import { OPEN_DIRECTORY, splitPath, type Tree } from "./tree.ts";

/**
 * Moves what lies at `from`, if nothing lies at `to`. Only so that it need not be sent: this copy may
 * have moved it already, or `from` may be something else by now. So a failure is none, and both names
 * are compared like all that was touched.
 */
export function applyMove(run: TargetRun, tree: Tree, from: Uint8Array, to: Uint8Array): void {
  const isLocal = [from, to].some((path) => tree.isExcluded(path) || tree.hasExcludedBelow(path));
  // What must be set aside is known by its path, so it stays there.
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
