/** Formats times, sizes and lists. Times use the browser's time zone. */
import { bytesText, durationText } from "#model/shared/quantity-text.ts";

export { bytesText, durationText };

const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const MOMENT = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium" });
const DAY_AND_CLOCK = new Intl.DateTimeFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
});

/** A time of day: `17:46:02`. */
export const clockText = (atMs: number): string => CLOCK.format(atMs);
export const momentText = (atMs: number): string => MOMENT.format(atMs);

/** A relative time. Future times, caused by clock skew, read "now". */
export function ageText(atMs: number, nowMs: number): string {
  return nowMs - atMs < 1_000 ? "now" : `${elapsedText(atMs, nowMs)} ago`;
}

/** The time elapsed, rounded down to seconds. */
export function elapsedText(sinceMs: number, nowMs: number): string {
  const seconds = Math.max(0, Math.floor((nowMs - sinceMs) / 1_000));
  return seconds < 60 ? `${seconds} s` : durationText(seconds * 1_000);
}

const DAY_MS = 86_400_000;
/** A time of day, with the date if it is 12 hours or more ago. */
export const eventTimeText = (atMs: number, nowMs: number): string =>
  nowMs - atMs < DAY_MS / 2 ? clockText(atMs) : DAY_AND_CLOCK.format(atMs);

/** Seconds on a failover's axis: `+3.40 s`. */
export const offsetText = (ms: number): string =>
  `${ms < 0 ? "−" : "+"}${(Math.abs(ms) / 1_000).toFixed(2)} s`;

/** `a`, `a and b`, `a, b and c`. */
export function listText(items: readonly string[]): string {
  if (items.length <= 1) return items.join("");
  return `${items.slice(0, -1).join(", ")} and ${items.at(-1)}`;
}
