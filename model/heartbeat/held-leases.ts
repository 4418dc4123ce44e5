/** Tracks the leases that a primary holds from its peer, and when each one expires. */
import { HOLDER_SHARE } from "#model/quorum/timers.ts";
import type { BootMs, Epoch, ModuleId } from "#model/shared/ids.ts";
import type { GrantedLease } from "./granted-leases.ts";

/** Unacknowledged heartbeats to track. Beyond this, the oldest is dropped. */
export const OUTSTANDING_MAX = 512;

/** A lease as measured by its holder. */
type HeldLease = {
  readonly epoch: Epoch;
  /** 0 before the first acknowledgement. */
  readonly untilBootMs: BootMs;
  /** Send time of the heartbeat whose acknowledgement granted the lease. */
  readonly sentAtBootMs: BootMs;
};

/** The holder's requested and granted leases, and its unacknowledged heartbeats. */
export type HeldLeases = {
  readonly held: Readonly<Record<ModuleId, HeldLease>>;
  /** In order of sending; numbers rise. */
  readonly outstanding: readonly { readonly number: number; readonly sentAtBootMs: BootMs }[];
};

export const NO_LEASES: HeldLeases = { held: {}, outstanding: [] };

/** Requests a lease for `epoch` in every later heartbeat; null stops requesting. */
export function requestLease(
  leases: HeldLeases,
  moduleId: ModuleId,
  epoch: Epoch | null,
): HeldLeases {
  if (leases.held[moduleId]?.epoch === epoch) return leases;
  const { [moduleId]: _, ...others } = leases.held;
  if (epoch === null) return { ...leases, held: others };
  // A lease is valid for one epoch only.
  return {
    ...leases,
    held: { ...others, [moduleId]: { epoch, untilBootMs: 0, sentAtBootMs: 0 } },
  };
}

/** Must be called before the heartbeat is passed to the socket. */
export function noteSent(leases: HeldLeases, number: number, sentAtBootMs: BootMs): HeldLeases {
  const recent = leases.outstanding.slice(-(OUTSTANDING_MAX - 1));
  return { ...leases, outstanding: [...recent, { number, sentAtBootMs }] };
}

/**
 * The holder counts 90 % of each lease, from the time it sent the heartbeat. The margin covers
 * clock drift, and network delay cannot extend the lease. Duplicate and expired acknowledgements
 * are ignored, and a late one never overrides the lease from a later heartbeat.
 */
export function noteAcknowledged(
  leases: HeldLeases,
  number: number,
  granted: readonly GrantedLease[],
): { readonly leases: HeldLeases; readonly sentAtBootMs: BootMs | null } {
  const heartbeat = leases.outstanding.find((sent) => sent.number === number);
  if (heartbeat === undefined) return { leases, sentAtBootMs: null };
  const { sentAtBootMs } = heartbeat;
  const outstanding = leases.outstanding.filter((sent) => sent !== heartbeat);
  const held = { ...leases.held };
  for (const { moduleId, epoch, promiseMs } of granted) {
    const previous = held[moduleId];
    if (previous === undefined || previous.epoch !== epoch) continue;
    const untilBootMs = sentAtBootMs + HOLDER_SHARE * promiseMs;
    // The latest counts even if it ends earlier, as it does after a change to a faster profile.
    if (sentAtBootMs >= previous.sentAtBootMs)
      held[moduleId] = { epoch, untilBootMs, sentAtBootMs };
  }
  return { leases: { held, outstanding }, sentAtBootMs };
}
