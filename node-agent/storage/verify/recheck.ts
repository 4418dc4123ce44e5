/** Compares each possible difference (*suspect*) with the secondary once more. */

import type { ResyncClock } from "../resync/resync.ts";
import type { Outbox, TargetResponse } from "../resync/source/outbox.ts";
import { Progress } from "../resync/source/progress.ts";
import { readEntry, type SourceEntry, SourceRun } from "../resync/source/run-state.ts";
import { sendFile, verdictsOf } from "../resync/source/send-file.ts";
import { COMPARE, VERDICT } from "../resync/wire.ts";
import { BLOCK_BYTES } from "../tree/content.ts";
import { OPEN_DIRECTORY, OPEN_ENTRY, splitPath, type Tree } from "../tree/tree.ts";
import type { Suspect } from "./classify-difference.ts";

type Dependencies = { readonly trees: readonly Tree[]; readonly outbox: Outbox };

/** Returns whether each suspect still differs. One that the primary has since removed does not. */
export function recheckSuspects(
  { trees, outbox }: Dependencies,
  clock: ResyncClock,
  suspects: readonly Suspect[],
): readonly boolean[] {
  const differs = suspects.map(() => false);
  // Rechecks do not count as progress.
  const progress = new Progress(clock.nowMs, () => {});
  const runs: SourceRun[] = [];
  try {
    suspects.forEach((suspect, at) => {
      const tree = trees[suspect.tree];
      if (tree === undefined) return;
      const report = (isDifferent: boolean): void => {
        differs[at] ||= isDifferent;
      };
      // Use a new run for each suspect, so that its hard links are discovered again.
      const handlers = {
        listed: () => {},
        compared: (
          _: unknown,
          __: unknown,
          ranges: readonly unknown[],
          response: TargetResponse,
        ) => {
          report(
            verdictsOf(response, ranges.length)?.some((verdict) => verdict !== VERDICT.equal) !==
              false,
          );
        },
      };
      const run = new SourceRun({ trees, outbox, progress, handlers });
      runs.push(run);
      if (suspect.kind === "extra") recheckExtra(run, tree, suspect, report);
      else recheckEntry(run, tree, suspect, report);
    });
    outbox.drain();
  } finally {
    for (const run of runs) run.closeAll();
  }
  return differs;
}

type Report = (isDifferent: boolean) => void;

function recheckExtra({ outbox }: SourceRun, tree: Tree, { path }: Suspect, report: Report): void {
  if (tree.with(path, OPEN_ENTRY, () => true) !== null) return;
  const { directory, name } = splitPath(path);
  const fields = { begins: false, ends: false, names: [{ type: 0, name }] };
  const request = { kind: "names", tree: tree.index, path: directory, ...fields } as const;
  outbox.request(request, (response) => report(verdictsOf(response, 1)?.[0] === VERDICT.equal));
}

function recheckEntry(run: SourceRun, tree: Tree, suspect: Suspect, report: Report): void {
  const { directory, name } = splitPath(suspect.path);
  const read = tree.with(directory, OPEN_DIRECTORY, (fd) =>
    readEntry(run, { tree, path: directory }, fd, name, true),
  );
  if (read === null) return;
  const fields = { begins: false, ends: false, compare: COMPARE.content, entries: [read.entry] };
  const request = { kind: "list", tree: tree.index, path: directory, ...fields } as const;
  run.outbox.request(request, (response) => {
    const verdict = response.kind === "listed" && !response.isMissing ? response.verdicts[0] : null;
    // Differing attributes do not confirm a content difference. They have their own suspect.
    const isRelevant = verdict !== VERDICT.attributes || suspect.kind !== "content";
    report(verdict !== VERDICT.equal && isRelevant);
  });
  if (suspect.kind === "content" && read.content === "ranged")
    compareRange(run, tree, read, suspect);
}

function compareRange(run: SourceRun, tree: Tree, source: SourceEntry, { range }: Suspect): void {
  // A suspect without a range was a small file, which has grown since.
  const ranges = [range ?? { startBytes: 0, endBytes: BLOCK_BYTES }];
  sendFile(run, { tree, source, ranges, isEmpty: false });
}
