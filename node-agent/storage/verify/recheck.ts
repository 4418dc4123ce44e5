/** A second look at places that differed. */
import type { Answer, Outbox } from "../resync/outbox.ts";
import { Progress } from "../resync/progress.ts";
import type { ResyncClock } from "../resync/resync.ts";
import { sendFile, verdictsOf } from "../resync/source-file.ts";
import { readEntry, type SourceEntry, SourceRun } from "../resync/source-run.ts";
import { OPEN_DIRECTORY, OPEN_ENTRY, splitPath, type Tree } from "../resync/tree.ts";
import { BLOCK_BYTES, COMPARE, VERDICT } from "../resync/wire.ts";
import type { Suspect } from "./classify-difference.ts";

type Parts = { readonly trees: readonly Tree[]; readonly outbox: Outbox };

/** For each place: does it (still) differ? What has gone on the primary does not. */
export function differsStill(
  { trees, outbox }: Parts,
  clock: ResyncClock,
  suspects: readonly Suspect[],
): readonly boolean[] {
  const differs = suspects.map(() => false);
  // What is read twice is no progress.
  const progress = new Progress(clock.nowMs, () => {});
  const runs: SourceRun[] = [];
  try {
    suspects.forEach((suspect, at) => {
      const tree = trees[suspect.tree];
      if (tree === undefined) return;
      const found = (isDifferent: boolean): void => {
        differs[at] ||= isDifferent;
      };
      // A run of its own each: which names a file has is found out anew.
      const handling = {
        listed: () => {},
        compared: (_: unknown, __: unknown, asked: readonly unknown[], answer: Answer) => {
          found(verdictsOf(answer, asked.length)?.some((one) => one !== VERDICT.equal) !== false);
        },
      };
      const run = new SourceRun({ trees, outbox, progress, handling });
      runs.push(run);
      if (suspect.kind === "extra") askForStranger(run, tree, suspect, found);
      else askForEntry(run, tree, suspect, found);
    });
    outbox.drain();
  } finally {
    for (const run of runs) run.closeAll();
  }
  return differs;
}

type Found = (isDifferent: boolean) => void;

function askForStranger({ outbox }: SourceRun, tree: Tree, { path }: Suspect, found: Found): void {
  if (tree.with(path, OPEN_ENTRY, () => true) !== null) return;
  const { directory, name } = splitPath(path);
  const how = { begins: false, ends: false, names: [{ type: 0, name }] };
  const question = { kind: "names", tree: tree.index, path: directory, ...how } as const;
  outbox.ask(question, (answer) => found(verdictsOf(answer, 1)?.[0] === VERDICT.equal));
}

function askForEntry(run: SourceRun, tree: Tree, suspect: Suspect, found: Found): void {
  const { directory, name } = splitPath(suspect.path);
  const read = tree.with(directory, OPEN_DIRECTORY, (fd) =>
    readEntry(run, { tree, path: directory }, fd, name, true),
  );
  if (read === null) return;
  const how = { begins: false, ends: false, compare: COMPARE.content, entries: [read.entry] };
  const question = { kind: "list", tree: tree.index, path: directory, ...how } as const;
  run.outbox.ask(question, (answer) => {
    const verdict = answer.kind === "listed" && !answer.isMissing ? answer.verdicts[0] : null;
    // Other attributes are no other content: that is a suspect of its own.
    const isOther = verdict !== VERDICT.attributes || suspect.kind !== "content";
    found(verdict !== VERDICT.equal && isOther);
  });
  if (suspect.kind === "content" && read.content === "ranged")
    compareRange(run, tree, read, suspect);
}

function compareRange(run: SourceRun, tree: Tree, source: SourceEntry, { range }: Suspect): void {
  // It was small when it was found to differ, and has grown.
  const ranges = [range ?? { startBytes: 0, endBytes: BLOCK_BYTES }];
  sendFile(run, { tree, source, ranges, isEmpty: false });
}
