/** The longest stalls that a node has seen, and the timer profile that would tolerate them. */
import type { PreflightFinding } from "../contract/diagnostics/preflight.ts";
import type { StallThresholds, TimerProfile } from "../quorum/timers.ts";
import type { BootMs } from "../shared/ids.ts";

export type Stalls = Pick<StallThresholds, "pauseMs" | "diskPauseMs">;

export type TimerFacts = {
  readonly active: TimerProfile;
  /** What each profile tolerates with this module's `<heart>`; null if the two conflict. */
  limitsOf(profile: TimerProfile): Stalls | null;
  readonly longest: Stalls;
  readonly observedMs: number;
};

export type Stall = { readonly atMs: BootMs; readonly lastedMs: number };

const HOUR_MS = 3_600_000;
const WINDOW_MS = 7 * 24 * HOUR_MS;
/** A profile should tolerate 1.5 times the longest stall. */
const HEADROOM = 1.5;
const FASTEST_FIRST: readonly TimerProfile[] = ["fast", "default", "tolerant"];

/** Keeps the longest stall of each hour of the window. */
export function noteStall(history: readonly Stall[], stall: Stall): readonly Stall[] {
  const last = history.at(-1);
  if (last === undefined || stall.atMs - last.atMs >= HOUR_MS) {
    return [...recent(history, stall.atMs), stall];
  }
  return stall.lastedMs > last.lastedMs ? history.with(-1, { ...stall, atMs: last.atMs }) : history;
}

const recent = (history: readonly Stall[], nowMs: BootMs): readonly Stall[] =>
  history.filter(({ atMs }) => nowMs - atMs < WINDOW_MS);

export const longestStallMs = (history: readonly Stall[], nowMs: BootMs): number =>
  Math.max(0, ...recent(history, nowMs).map(({ lastedMs }) => lastedMs));

function suggestProfile({ active, limitsOf, longest, observedMs }: TimerFacts): TimerProfile {
  const shareOfTolerance = (profile: TimerProfile): number => {
    const limits = limitsOf(profile);
    if (limits === null) return Number.POSITIVE_INFINITY;
    return Math.max(longest.pauseMs / limits.pauseMs, longest.diskPauseMs / limits.diskPauseMs);
  };
  // A faster profile needs a whole quiet window, and `fast` is never suggested.
  const fastest = active === "tolerant" && observedMs >= WINDOW_MS ? "default" : active;
  const candidates = FASTEST_FIRST.slice(FASTEST_FIRST.indexOf(fastest));
  return (
    candidates.find((profile) => shareOfTolerance(profile) * HEADROOM <= 1) ??
    candidates.reduce((best, profile) =>
      shareOfTolerance(profile) < shareOfTolerance(best) ? profile : best,
    )
  );
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const stallsText = ({ pauseMs, diskPauseMs }: Stalls): string =>
  `${seconds(pauseMs)} (machine or network) and ${seconds(diskPauseMs)} (disk)`;

/** This `doctor` check always passes: stalls cause needless failovers, but do not prevent one. */
export function timerFinding(facts: TimerFacts): PreflightFinding {
  const { active, limitsOf, longest, observedMs } = facts;
  const hours = Math.min(observedMs, WINDOW_MS) / HOUR_MS;
  const period = hours < 2 ? `${Math.ceil(hours * 60)} min` : `${Math.round(hours)} h`;
  const limits = limitsOf(active);
  const tolerance = limits === null ? "" : ` tolerates ${stallsText(limits)}`;
  const suggested = suggestProfile(facts);
  return {
    subject: "timer profile",
    outcome: "green",
    text: `${active}${tolerance}; longest stalls in ${period}: ${seconds(longest.pauseMs)} and ${seconds(longest.diskPauseMs)}`,
    ...(suggested === active
      ? {}
      : { remedy: `suggested: mirrorfarm cluster timers ${suggested}` }),
  };
}
