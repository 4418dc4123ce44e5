import type { ComparisonFacts, RunningComparison } from "#model/contract/status/comparison.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { copiesDiffer } from "#model/states/copies-differ.ts";
import type { Tone } from "#model/states/node-state.ts";
import { ageText, bytesText, durationText, momentText } from "./format.ts";
import { servingNodeOf } from "./node-appearance.ts";

export type ComparisonEntry = {
  readonly last: { readonly text: string; readonly tone: Tone; readonly when: string };
  readonly next: string;
  readonly running: {
    readonly percent: number;
    readonly amount: string;
    readonly left: string;
  } | null;
};

const statusOf = (module: ModuleView): ComparisonFacts | null =>
  servingNodeOf(module)?.report?.replication?.comparison ?? null;

export const runningComparison = (module: ModuleView): RunningComparison | null =>
  statusOf(module)?.running ?? null;

/** The unrepaired paths that the last verification has named. */
export function differingPaths(module: ModuleView): string[] {
  const directories = servingNodeOf(module)?.report?.replication?.trees ?? [];
  const found = copiesDiffer(module.nodes)?.result?.first ?? [];
  // A directory's mtime differs if its entries do, and repairing it would include all of them.
  const innermost = found.filter(
    ({ path }) => !found.some((other) => other.path.startsWith(`${path}/`)),
  );
  return [...new Set(innermost.map(({ tree, path }) => `${directories[tree] ?? ""}/${path}`))];
}

const TONES = { equal: "success", different: "error", unknown: "warning" } as const;

export function comparisonOf(module: ModuleView, nowMs: number): ComparisonEntry | null {
  const status = statusOf(module);
  if (status === null) return null;
  const { last, dueAtMs, running } = status;
  const repaired = last?.isMended === true ? " The secondary has since been repaired." : "";
  return {
    last:
      last === null
        ? { text: "The replicas have not been verified yet.", tone: "pending", when: "" }
        : {
            text: `${last.text}${repaired}`,
            tone: last.isMended ? "success" : TONES[last.outcome],
            when: ageText(last.endedAtMs, nowMs),
          },
    next: dueAtMs === null ? "not scheduled" : `scheduled for ${momentText(dueAtMs)}`,
    running: running === null ? null : runningText(running),
  };
}

function runningText(running: RunningComparison): NonNullable<ComparisonEntry["running"]> {
  const { doneBytes, totalBytes, doneFiles, totalFiles, bytesPerSecond, secondsLeft } = running;
  const [done, total] = [doneBytes + doneFiles, totalBytes + totalFiles];
  return {
    percent: total === 0 ? 0 : Math.floor((100 * done) / total),
    amount: `${doneFiles} of ${totalFiles} files, ${bytesText(doneBytes)} of ${bytesText(totalBytes)}, ${bytesText(bytesPerSecond)}/s`,
    left: secondsLeft === null ? "" : `about ${durationText(secondsLeft * 1000)} left`,
  };
}
