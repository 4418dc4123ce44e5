import { forEachEntry } from "../../tree/read-directory.ts";
import { joinPath, OPEN_DIRECTORY, type Tree } from "../../tree/tree.ts";
import { NAMES_MAX, type TypedName, VERDICT } from "../wire.ts";
import type { SourceRun } from "./run-state.ts";
import { verdictsOf } from "./send-file.ts";

const NAMES_BYTES_MAX = 128 * 1024;

/** Finds the names that only one side has, without a stat of each file in a large directory. */
export function compareNames(run: SourceRun, tree: Tree, path: Uint8Array): void {
  const location = { tree: tree.index, path };
  let [names, bytes, begins]: [TypedName[], number, boolean] = [[], 0, true];
  const sendBatch = (ends: boolean) => {
    const batch = names;
    run.outbox.request({ kind: "names", ...location, begins, ends, names: batch }, (response) => {
      const verdicts = verdictsOf(response, batch.length);
      if (verdicts === null) run.nextPass.changedSubtree(tree.index, path);
      batch.forEach(({ name }, at) => {
        if (verdicts === null || verdicts[at] === VERDICT.equal) return;
        run.missingOnTarget.push({ tree, path: joinPath(path, name) });
      });
    });
    [names, bytes, begins] = [[], 0, false];
  };
  tree.with(path, OPEN_DIRECTORY, (fd) => {
    forEachEntry(fd, location, ({ name, type }) => {
      if (tree.isExcluded(joinPath(path, name))) return;
      names.push({ type, name: Uint8Array.from(name) });
      bytes += name.length + 2;
      if (names.length >= NAMES_MAX || bytes >= NAMES_BYTES_MAX) sendBatch(false);
    });
    sendBatch(true);
  });
}
