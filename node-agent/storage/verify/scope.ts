/** Which paths a repair compares: those that the operator named, and all other known differences. Pure. */

import type { ResyncPlace } from "../resync/resync.ts";
import { isWithin } from "../resync/tree.ts";
import type { FlaggedPath } from "./flagged-paths.ts";
import type { RepairRound } from "./repair-round.ts";

export type Scope = {
  /** Compared with everything below them. */
  readonly named: readonly ResyncPlace[];
  readonly others: readonly ResyncPlace[];
  /** Together they cover every difference that the last verification found. */
  readonly isComplete: boolean;
};

export const isCovered = (place: ResyncPlace, by: readonly ResyncPlace[]): boolean =>
  by.some(({ tree, path }) => tree === place.tree && isWithin(place.path, path));

export function scopeOf(
  { paths, isFirst }: RepairRound,
  flagged: readonly FlaggedPath[] | null,
): Scope {
  const named: ResyncPlace[] = [];
  for (const place of paths.toSorted((a, b) => a.path.length - b.path.length)) {
    if (!isCovered(place, named)) named.push(place);
  }
  const others = flagged?.filter((place) => !isCovered(place, named)) ?? [];
  // An earlier round may have replaced the named files.
  const isComplete =
    flagged !== null && !(isFirst ? flagged : others).some(({ hasMoved }) => hasMoved);
  return { named, others, isComplete };
}
