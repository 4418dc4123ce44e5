/** Which paths a repair compares: those that the operator named, and all other known differences. Pure. */

import type { FileLocation } from "../tree/tree.ts";
import { isWithin } from "../tree/tree.ts";
import type { FlaggedPath } from "./flagged-paths.ts";
import type { RepairRound } from "./repair-round.ts";

export type Scope = {
  /** Compared with everything below them. */
  readonly named: readonly FileLocation[];
  readonly others: readonly FileLocation[];
  /** Together they cover every difference that the last verification found. */
  readonly isComplete: boolean;
};

export const isCovered = (location: FileLocation, by: readonly FileLocation[]): boolean =>
  by.some(({ tree, path }) => tree === location.tree && isWithin(location.path, path));

export function scopeOf(
  { paths, isFirst }: RepairRound,
  flagged: readonly FlaggedPath[] | null,
): Scope {
  const named: FileLocation[] = [];
  for (const location of paths.toSorted((a, b) => a.path.length - b.path.length)) {
    if (!isCovered(location, named)) named.push(location);
  }
  const others = flagged?.filter((location) => !isCovered(location, named)) ?? [];
  // An earlier round may have replaced the named files.
  const isComplete =
    flagged !== null && !(isFirst ? flagged : others).some(({ hasMoved }) => hasMoved);
  return { named, others, isComplete };
}
