import { err, ok, type Result } from "../shared/result.ts";

/**
 * The timeouts of the quorum protocol. No acknowledged write depends on them. They limit how long
 * stale reads or a second instance of the application are possible, and how fast service returns.
 */
export type QuorumTimers = {
  /** How often a node sends a heartbeat to its peer. */
  readonly heartbeatMs: number;
  /** The time without heartbeats after which a peer counts as lost. */
  readonly detectAfterMs: number;
  /** After answering a heartbeat, a node helps to promote no other node for this long. */
  readonly peerLeaseMs: number;
  /** A secondary's extra wait after its last lease, so that a live primary asks the witness first. */
  readonly handicapMs: number;
  /** The length of a lease from the witness. */
  readonly witnessLeaseMs: number;
  /** The witness's extra wait after a lease before it promotes another node, for clock drift. */
  readonly witnessMarginMs: number;
  /** The timeout of one attempt at the witness, after which its outcome is unknown. */
  readonly voteTimeoutMs: number;
  /** The delay before an unanswered request is retried with the same id. */
  readonly voteRetryMs: number;
  /** The witness counts as unreachable once a request has gone unanswered for this long. */
  readonly witnessAwayAfterMs: number;
  /** How often an idle node reads the record, to detect an unreachable or replaced witness. */
  readonly witnessCheckMs: number;
  /** The replication stream counts as down once an operation is unacknowledged for this long. */
  readonly replTimeoutMs: number;
  /** How long a node waits after a boot for a peer with a better copy, before seeking promotion. */
  readonly bootWaitMs: number;
  /** Heartbeats stop once the main thread or a data thread has been stuck for this long. */
  readonly hangAfterMs: number;
  /** A fenced primary kills its application and steps down after this long. */
  readonly giveUpAfterMs: number;
  /** How long a graceful stop waits for the peer's answer. */
  readonly stopWaitMs: number;
  /** How long a primary waits for its successor after a release, before seeking a new epoch. */
  readonly releaseWaitMs: number;
  /** The minimum time between two resyncs, so that a flapping link does not cause thrashing. */
  readonly resyncHoldOffMs: number;
  /** A node that is not primary retries its failed disk after this long. */
  readonly faultRetryMs: number;
  /** The secondary lends its vote once both nodes have missed the witness for this long. Absent: never. */
  readonly tieBreakerAfterMs?: number;
};

/** Longer than a restart of the control plane, during which failover should stay automatic. */
export const TIE_BREAKER_AFTER_MS = 60_000;

/** The share of a lease that its holder counts, so that its count ends first despite 5 % drift. */
export const HOLDER_SHARE = 0.9;

const COMMON = {
  handicapMs: 200,
  witnessLeaseMs: 6000,
  witnessMarginMs: 300,
  voteTimeoutMs: 2000,
  voteRetryMs: 500,
  witnessAwayAfterMs: 3000,
  witnessCheckMs: 20_000,
  replTimeoutMs: 6000,
  bootWaitMs: 10_000,
  hangAfterMs: 10_000,
  giveUpAfterMs: 30_000,
  stopWaitMs: 5000,
  releaseWaitMs: 5000,
  resyncHoldOffMs: 5000,
  faultRetryMs: 60_000,
} as const;

/** `fast` for quiet hosts, `default` for cloud VMs, `tolerant` for live migration and overload. */
export const TIMER_PROFILES = {
  fast: {
    ...COMMON,
    heartbeatMs: 100,
    detectAfterMs: 600,
    peerLeaseMs: 900,
    handicapMs: 100,
    replTimeoutMs: 2000,
  },
  default: { ...COMMON, heartbeatMs: 200, detectAfterMs: 1500, peerLeaseMs: 2000 },
  tolerant: {
    ...COMMON,
    heartbeatMs: 1000,
    detectAfterMs: 10_000,
    peerLeaseMs: 15_000,
    witnessLeaseMs: 18_000,
    replTimeoutMs: 16_000,
    hangAfterMs: 20_000,
  },
} as const satisfies Record<string, QuorumTimers>;

export type TimerProfile = keyof typeof TIMER_PROFILES;

/** The stalls that a set of timers tolerates, and the thresholds that follow from them. */
export type StallThresholds = {
  /** The longest pause of a machine or of the network that only delays clients. */
  readonly pauseMs: number;
  /** The longest pause of either node's disk that only delays clients. */
  readonly diskPauseMs: number;
  /** A secondary that reports for this long that it has no stream is detached. */
  readonly streamDeniedMs: number;
  /** A farm node whose agent has stopped takes new clients for this long. */
  readonly farmRuleMs: number;
  /** The other nodes take the clients of a farm node that is unreachable for this long. */
  readonly farmTimeoutMs: number;
};

/** Time for a secondary to apply its backlog once its disk has resumed. */
const CATCH_UP_MS = 1000;
/** A farm's rules can be this old when a pause begins. */
const FARM_RULE_AGE_MS = 900;
/** A farm heartbeat and its answer: the rules must expire this long before the others take over. */
const FARM_ROUND_MS = 1000;
/** Starting a program or flushing a file can take this long, even on a quiet host. */
const SLOW_STEP_MS = 2000;

/** Call it at each use, because the profile can change while the agent runs. */
export function stallThresholds(timers: QuorumTimers): StallThresholds {
  // A pause can begin just before one heartbeat and end just after another.
  const pauseMs = timers.detectAfterMs - 2 * timers.heartbeatMs;
  const farmRuleMs = Math.max(SLOW_STEP_MS, pauseMs + FARM_RULE_AGE_MS);
  return {
    pauseMs,
    diskPauseMs: timers.replTimeoutMs - CATCH_UP_MS,
    streamDeniedMs: Math.min(timers.replTimeoutMs, Math.max(SLOW_STEP_MS, timers.peerLeaseMs)),
    farmRuleMs,
    farmTimeoutMs: farmRuleMs + FARM_ROUND_MS,
  };
}

/** Two timers that contradict each other, with a message for the operator. */
export type TimerConflict = {
  readonly first: keyof QuorumTimers;
  readonly second: keyof QuorumTimers;
  readonly message: string;
};

type Rule = {
  readonly first: keyof QuorumTimers;
  readonly second: keyof QuorumTimers;
  readonly holds: (t: QuorumTimers) => boolean;
  readonly because: string;
};

const RULES: readonly Rule[] = [
  {
    first: "heartbeatMs",
    second: "detectAfterMs",
    holds: (t) => t.heartbeatMs * 3 <= t.detectAfterMs,
    because: "failure detection must span at least three heartbeats",
  },
  {
    first: "detectAfterMs",
    second: "peerLeaseMs",
    holds: (t) => t.detectAfterMs < t.peerLeaseMs * HOLDER_SHARE,
    because: "a primary must contact the witness before 90% of the peer lease has elapsed",
  },
  {
    first: "handicapMs",
    second: "peerLeaseMs",
    holds: (t) => t.handicapMs <= 300 && t.handicapMs < t.peerLeaseMs,
    because: "the promotion delay must be at most 300 ms and shorter than the lease",
  },
  {
    first: "witnessMarginMs",
    second: "witnessLeaseMs",
    holds: (t) => t.witnessMarginMs < t.witnessLeaseMs,
    because: "the safety margin must be shorter than the lease",
  },
  {
    first: "voteRetryMs",
    second: "witnessLeaseMs",
    holds: (t) => t.voteRetryMs * 4 <= t.witnessLeaseMs,
    because: "the lease must allow at least four renewal attempts",
  },
  {
    first: "detectAfterMs",
    second: "giveUpAfterMs",
    holds: (t) => t.detectAfterMs < t.giveUpAfterMs,
    because: "a fenced primary must detect a peer failure before it steps down",
  },
  {
    first: "peerLeaseMs",
    second: "giveUpAfterMs",
    holds: (t) => t.peerLeaseMs < t.giveUpAfterMs,
    because: "a fenced primary must wait longer than one peer lease before it steps down",
  },
  {
    first: "detectAfterMs",
    second: "bootWaitMs",
    holds: (t) => t.detectAfterMs <= t.bootWaitMs,
    because: "the wait at boot must be at least the failure detection time",
  },
  {
    first: "voteTimeoutMs",
    second: "witnessLeaseMs",
    // A holder renews its lease when two thirds of its share are left.
    holds: (t) => t.voteTimeoutMs + t.voteRetryMs < t.witnessLeaseMs * HOLDER_SHARE * (2 / 3),
    because: "a vote request must time out and be retried before the lease expires",
  },
  {
    first: "voteTimeoutMs",
    second: "witnessAwayAfterMs",
    holds: (t) => t.voteTimeoutMs <= t.witnessAwayAfterMs,
    because: "a vote request must time out before the witness is considered unreachable",
  },
  {
    first: "witnessAwayAfterMs",
    second: "giveUpAfterMs",
    holds: (t) => t.witnessAwayAfterMs < t.giveUpAfterMs,
    because:
      "the nodes need time for an election without the witness before a fenced primary steps down",
  },
  {
    first: "witnessAwayAfterMs",
    second: "bootWaitMs",
    holds: (t) => t.witnessAwayAfterMs <= t.bootWaitMs,
    because: "the wait at boot must be long enough to detect an unreachable witness",
  },
  {
    first: "heartbeatMs",
    second: "stopWaitMs",
    holds: (t) => t.heartbeatMs * 4 <= t.stopWaitMs,
    because: "a graceful stop needs at least four heartbeats",
  },
  {
    first: "heartbeatMs",
    second: "releaseWaitMs",
    holds: (t) => t.heartbeatMs * 4 <= t.releaseWaitMs,
    because: "a switchover needs at least four heartbeats",
  },
  {
    first: "voteTimeoutMs",
    second: "releaseWaitMs",
    holds: (t) => t.voteTimeoutMs <= t.releaseWaitMs,
    because: "a switchover must allow for one vote request to the witness",
  },
  {
    first: "detectAfterMs",
    second: "replTimeoutMs",
    holds: (t) => t.detectAfterMs <= stallThresholds(t).diskPauseMs,
    because: "the replication stream must outlast a pause that the heartbeats tolerate",
  },
  {
    first: "replTimeoutMs",
    second: "hangAfterMs",
    holds: (t) => t.replTimeoutMs < t.hangAfterMs,
    because: "a disk pause that replication tolerates must not count as a hang",
  },
];

/** Checks all timers together; call it when a configuration is loaded. */
export function checkTimers(timers: QuorumTimers): Result<QuorumTimers, TimerConflict> {
  for (const name of timerNames) {
    if (!Number.isFinite(timers[name]) || timers[name] <= 0) {
      return err({ first: name, second: name, message: `${name} must be a positive duration` });
    }
  }
  for (const rule of RULES) {
    if (rule.holds(timers)) continue;
    const values = `${rule.first} ${timers[rule.first]} and ${rule.second} ${timers[rule.second]}`;
    const message = `${values} conflict: ${rule.because}`;
    return err({ first: rule.first, second: rule.second, message });
  }
  return ok(timers);
}

const timerNames = [
  "heartbeatMs",
  "detectAfterMs",
  "peerLeaseMs",
  "handicapMs",
  "witnessLeaseMs",
  "witnessMarginMs",
  "voteTimeoutMs",
  "voteRetryMs",
  "witnessAwayAfterMs",
  "witnessCheckMs",
  "replTimeoutMs",
  "bootWaitMs",
  "hangAfterMs",
  "giveUpAfterMs",
  "stopWaitMs",
  "releaseWaitMs",
  "resyncHoldOffMs",
  "faultRetryMs",
] as const satisfies readonly (keyof QuorumTimers)[];

/**
 * Applies a module's `<heart pulse timeout>`. One link carries the heartbeats of all modules at the
 * profile's interval, so a slower pulse is honoured, and a faster one is raised to that interval.
 */
export function timersFromHeart(
  base: QuorumTimers,
  heart: { readonly pulseMs: number | null; readonly timeoutMs: number | null },
): QuorumTimers {
  const heartbeatMs = Math.max(heart.pulseMs ?? 0, base.heartbeatMs);
  const detectAfterMs = heart.timeoutMs ?? base.detectAfterMs;
  const stopTimers = {
    stopWaitMs: Math.max(base.stopWaitMs, heartbeatMs * 4),
    releaseWaitMs: Math.max(base.releaseWaitMs, heartbeatMs * 4),
  };
  if (heart.timeoutMs === null) return { ...base, ...stopTimers, heartbeatMs };
  // The lease keeps the default profile's ratio of 4 to 3, and the longer timeouts grow with it.
  const peerLeaseMs = Math.ceil((detectAfterMs * 4) / 3);
  const addedMs = Math.max(0, detectAfterMs - base.detectAfterMs);
  return {
    ...base,
    ...stopTimers,
    heartbeatMs,
    detectAfterMs,
    peerLeaseMs,
    handicapMs: Math.min(base.handicapMs, Math.floor(peerLeaseMs / 5)),
    replTimeoutMs: base.replTimeoutMs + addedMs,
    hangAfterMs: base.hangAfterMs + addedMs,
    bootWaitMs: Math.max(base.bootWaitMs, detectAfterMs),
    giveUpAfterMs: Math.max(base.giveUpAfterMs, peerLeaseMs * 2),
  };
}
