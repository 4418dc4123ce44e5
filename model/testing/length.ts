/**
 * Every run registers every test. Tags decide which tests run (test/README.md).
 * `npm run test:long` also raises counts and durations.
 */

/** Options of a test outside the core. It runs in sequence with the core tests of its file. */
export const EXTRA = { tags: ["extra"] };
/** Options of a test or suite outside the core that runs without the rest of its file. Its title must be stable. */
export const PART = { tags: ["part"] };
/** Options of a test or suite that only `npm run test:long` runs. Only other such tests may build on it. */
export const LONG = { tags: ["long"] };
export const extraUnless = (isCore: boolean): { tags?: string[] } => (isCore ? {} : EXTRA);
export const partUnless = (isCore: boolean): { tags?: string[] } => (isCore ? {} : PART);
export const longUnless = (
  isInRelease: boolean,
  base: { tags?: string[] } = {},
): { tags?: string[] } => (isInRelease ? base : { tags: [...(base.tags ?? []), ...LONG.tags] });

const IS_LONG = process.env["MIRRORFARM_LONG"] === "1";
export const ROUNDS = Number(process.env["MIRRORFARM_ROUNDS"] || 1);
/** Multiplies the number of random cases in each round of a long run. */
const LONG_FACTOR = 10;
/** A Node timer with a longer delay fires at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Selects a count, a duration or a seed. */
export const shortOrLong = (short: number, long: number): number => (IS_LONG ? long : short);

/** Scales the short form's number of random cases. */
export const cases = (count: number): number => (IS_LONG ? count * LONG_FACTOR * ROUNDS : count);

/** Scales the timeout of a test that uses `cases`. */
export const bound = (milliseconds: number): number => Math.min(cases(milliseconds), TIMER_MS_MAX);
