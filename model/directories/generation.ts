/**
 * Each replicated directory carries a rising generation number (identity.ts). Its low digits are
 * the Unix time in seconds at which the copy was last current. Its high digits count *terms*: the
 * times that the node became secondary. The stored format has one number for both.
 */
import type { UnixMs } from "../shared/ids.ts";

const TERM = 10 ** 10;
/** Lower values are the plain counts of release 0.3.0. */
const FIRST_DATED = 10 ** 9;

export const termOf = (generation: number): number => Math.floor(generation / TERM);

export const inNextTerm = (generation: number): number => generation + TERM;

/** `currentAtMs` is null if the copy is not known to be current now. */
export function nextGeneration(generation: number, currentAtMs: UnixMs | null): number {
  const seconds = Math.floor((currentAtMs ?? 0) / 1000);
  return Math.max(generation + 1, termOf(generation) * TERM + seconds);
}

/** The date of the oldest directory; undefined if one has none. For operators only. */
export function copyDate(generations: readonly (number | undefined)[]): UnixMs | undefined {
  const seconds = Math.min(...generations.map((generation = 0) => generation % TERM));
  return generations.length === 0 || seconds < FIRST_DATED ? undefined : seconds * 1000;
}
