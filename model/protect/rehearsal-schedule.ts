/** Decides when a secondary rehearses by itself. */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const WEEK_MS = 7 * 24 * HOUR_MS;
/** An operator who is changing the application has time to finish. */
const SETTLE_MS = 10 * MINUTE_MS;

/** Times that have passed; infinite for something that has never happened. */
export type RehearsalAges = {
  /** Since this node came into sync or its proof ended, whichever is later. */
  readonly waitingMs: number;
  /** Since the last start of the application here, if nothing has changed since. */
  readonly proofMs: number;
  readonly lastAttemptMs: number;
  readonly hasFailed: boolean;
};

export const isRehearsalDue = (ages: RehearsalAges): boolean =>
  (ages.hasFailed || ages.proofMs >= WEEK_MS) &&
  ages.waitingMs >= SETTLE_MS &&
  ages.lastAttemptMs >= HOUR_MS;
