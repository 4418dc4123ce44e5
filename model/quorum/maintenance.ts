import type { BootMs, UnixMs } from "../shared/ids.ts";

/**
 * An operator's suspension of automatic actions, which always expires. While the OS runs, the
 * deadline is on CLOCK_BOOTTIME, which a step of the wall clock cannot move. Across a reboot the
 * wall clock gives the remaining time. If that exceeds the previous duration, maintenance ends,
 * because ending early is safer than never ending.
 */
export type Maintenance = {
  /** Identifies the operator's command, and is the same on both nodes. */
  readonly id: string;
  /** Raised by every change. If the nodes disagree, the higher serial wins. */
  readonly serial: number;
  readonly by: string;
  readonly reason: string;
  readonly forMs: number;
  /** The deadline on this node's wall clock, for messages and across a reboot. */
  readonly untilUnixMs: UnixMs;
  /** The deadline on CLOCK_BOOTTIME of the current boot. */
  readonly untilBootMs: BootMs;
  /** Expired or turned off. The entry is kept so that the peer's older state cannot restart it. */
  readonly isOver: boolean;
};

/** Sent in heartbeats, because the peer may have been down when the command was given. */
export type PublishedMaintenance = Pick<
  Maintenance,
  "id" | "serial" | "by" | "forMs" | "untilUnixMs" | "isOver"
>;

/** Longer work must renew the maintenance. */
export const MAINTENANCE_MS_MAX = 7 * 24 * 3_600_000;
export const MAINTENANCE_MS_DEFAULT = 3_600_000;
/** Limits the operator's name, which must fit in a heartbeat. */
export const BY_CHARS_MAX = 40;
/**
 * The id of the short maintenance that keeps a primary's role through its shutdown. An early end
 * would promote a copy in doubt, so the secondary times it without the primary's wall clock.
 */
export const SHUTDOWN_ID = "shutdown";

const ended = (m: Maintenance): Maintenance => ({ ...m, isOver: true });

/** The maintenance that remains after the agent has started. */
export function carryOver(
  previous: Maintenance | null,
  isSameBoot: boolean,
  nowBootMs: BootMs,
  nowUnixMs: UnixMs | null,
  isPrimary = false,
): Maintenance | null {
  if (previous === null || previous.isOver || isSameBoot) return previous;
  if (isPrimary && previous.id === SHUTDOWN_ID)
    return { ...previous, untilBootMs: nowBootMs + previous.forMs };
  const leftMs = nowUnixMs === null ? 0 : previous.untilUnixMs - nowUnixMs;
  if (leftMs <= 0 || leftMs > previous.forMs) return ended(previous);
  return { ...previous, forMs: leftMs, untilBootMs: nowBootMs + leftMs };
}

/** Adopts the peer's entry if it is newer: a higher serial, or the end of the same one. */
export function mergeMaintenance(
  own: Maintenance | null,
  published: PublishedMaintenance,
  nowBootMs: BootMs,
  nowUnixMs: UnixMs | null,
): Maintenance | null {
  const serial = own?.serial ?? 0;
  if (published.serial === serial && own !== null && published.isOver && !own.isOver)
    return ended(own);
  if (published.serial <= serial) return own;
  const forMs = Math.min(published.forMs, MAINTENANCE_MS_MAX);
  const untilUnixMs =
    published.id === SHUTDOWN_ID && nowUnixMs !== null ? nowUnixMs + forMs : published.untilUnixMs;
  // The nodes' clocks may differ, so the remaining time is capped at the requested duration.
  const leftMs = nowUnixMs === null ? forMs : Math.min(untilUnixMs - nowUnixMs, forMs);
  return {
    ...published,
    reason: "",
    forMs,
    untilUnixMs,
    untilBootMs: nowBootMs + Math.max(0, leftMs),
    isOver: published.isOver || leftMs <= 0,
  };
}
