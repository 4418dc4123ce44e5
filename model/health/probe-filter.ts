/**
 * Decides whether a probe fails for a cause that the other node has too. A switchover then cannot
 * help. If that cause is a firewall, the probe also says nothing about the clients.
 */
import { QUIET_MS_MIN, type SharedCause } from "./probe-switchover.ts";

/** The sources of the recent connection attempts that ended at each place. */
export type StoppedAttempts = {
  /** They arrived at the node, and did not pass its firewall. */
  readonly atNode: readonly string[];
  /** The node delivered them to its machine, which did not accept them. */
  readonly inMachine: readonly string[];
};

export type FilterSample = {
  readonly stopped: StoppedAttempts;
  /** The addresses from which the failing probe comes. */
  readonly probers: readonly string[];
  readonly isFirewallShared: boolean;
  /** A service port listens only on the loopback or on one node's own address. */
  readonly isBoundElsewhere: boolean;
  /** Nothing listens in the machine, which is the same on both nodes. */
  readonly isClosedInMachine: boolean;
  /** The clients whose last attempt got no answer. */
  readonly unanswered: readonly string[];
  /** The clients of the last minutes, if the node tracks them. Any other source is a stranger. */
  readonly recentClients: readonly string[] | undefined;
  /** A client was served since the last sample. */
  readonly hasTraffic: boolean;
};

export type FilterEvidence = {
  readonly cause: SharedCause | null;
  readonly seenAtMs: number;
  readonly refused: readonly string[];
  /** A client has been refused, and none has been served since. */
  readonly isLockingOut: boolean;
};

export const NO_FILTER: FilterEvidence = {
  cause: null,
  seenAtMs: 0,
  refused: [],
  isLockingOut: false,
};

/** Bridges a pause of the prober. */
const EXCUSE_LASTS_MS = 10_000;

export function withFilterSample(
  before: FilterEvidence,
  sample: FilterSample,
  nowMs: number,
): FilterEvidence {
  const { unanswered, recentClients, hasTraffic } = sample;
  const cause = causeOf(sample);
  const [wasRefused, known] = [new Set(before.refused), new Set(recentClients ?? unanswered)];
  const refused = unanswered.filter((address) => known.has(address) || wasRefused.has(address));
  const isNewlyRefused = refused.some((address) => !wasRefused.has(address));
  return {
    // A fault of the node that follows must last as long as any other before a switchover.
    cause: cause ?? (nowMs - before.seenAtMs < QUIET_MS_MIN ? before.cause : null),
    seenAtMs: cause === null ? before.seenAtMs : nowMs,
    refused,
    isLockingOut: isNewlyRefused || (before.isLockingOut && refused.length > 0 && !hasTraffic),
  };
}

function causeOf({
  stopped,
  probers,
  isFirewallShared,
  isBoundElsewhere,
  isClosedInMachine,
}: FilterSample): SharedCause | null {
  const hasProber = (sources: readonly string[]): boolean =>
    sources.some((one) => probers.includes(one));
  if (hasProber(stopped.atNode)) return isFirewallShared ? "firewall" : null;
  if (isClosedInMachine || hasProber(stopped.inMachine)) return "machine";
  return isBoundElsewhere ? "binding" : null;
}

/** A firewall that both nodes share explains the failed probe, and refuses no known client. */
export const isOnlyProbeFiltered = (
  { cause, seenAtMs, isLockingOut }: FilterEvidence,
  nowMs: number,
): boolean =>
  (cause === "machine" || cause === "firewall") &&
  !isLockingOut &&
  nowMs - seenAtMs < EXCUSE_LASTS_MS;
