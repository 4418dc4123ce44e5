/** Compares the paths in a backup with those that its module replicates now. */
import { isWithin } from "../directories/identity.ts";

/** One absolute path is the other, or a folder above it. */
export const areNested = (a: string, b: string): boolean => isWithin(a, b) || isWithin(b, a);

/** The paths of `own` that `others` do not cover completely. */
const uncovered = (own: readonly string[], others: readonly string[]): string[] =>
  own.flatMap((path) => {
    if (others.some((other) => isWithin(path, other))) return [];
    return others.some((other) => isWithin(other, path)) ? `the rest of ${path}` : path;
  });

/** What a restore in place leaves out, as sentences. */
export function pathNotes(saved: readonly string[], present: readonly string[]): string[] {
  const [kept, skipped] = [uncovered(present, saved), uncovered(saved, present)];
  return [
    ...(kept.length > 0 ? [`Not in the source, and left as it is: ${kept.join(", ")}.`] : []),
    ...(skipped.length > 0
      ? [`No longer replicated, and not restored: ${skipped.join(", ")}.`]
      : []),
  ];
}
