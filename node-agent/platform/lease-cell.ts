import { type QuorumTimers, stallThresholds, TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { BootMs, Epoch } from "#model/shared/ids.ts";
import { MEMORY_BYTES, type ModuleMemory, wordsOf } from "./module-memory.ts";

/**
 * The lease cell: a few words of shared memory per mirror, from which every thread of the agent and
 * of the module's data process can see at once whether this node may serve as primary.
 *
 * | written by         | what                                                                  |
 * | ------------------ | --------------------------------------------------------------------- |
 * | heartbeat thread   | the peer's lease and last heartbeat, a freeze by the guard            |
 * | main thread        | the witness's lease, a standing vote, the epoch served, the fence     |
 * |                    | and the timeouts of the current timer profile                         |
 * | data thread        | its own progress                                                      |
 *
 * The data thread reads the cell before every reply, the probe for every response, and the heartbeat
 * thread for every report to the guard. Liveness is never stored. Each reader computes it from the
 * current time, so a lease expires even if no other thread runs.
 *
 * Each word is a 64-bit integer, so reads never tear (ECMA-262 §29.9). A lease has an epoch and an
 * expiry. A writer zeroes the expiry before it changes the epoch, and a reader reads the epoch both
 * before and after the expiry, so an expiry is never paired with the wrong epoch. A read costs 0.4 µs.
 */
const WORD = {
  servingEpoch: 0,
  fenced: 1,
  standingVoteEpoch: 2,
  peerLeaseEpoch: 3,
  peerLeaseUntil: 4,
  peerLeaseSentAt: 5,
  witnessLeaseEpoch: 6,
  witnessLeaseUntil: 7,
  witnessLeaseSentAt: 8,
  /** Word 9 is unused. */
  dataThreadRuns: 10,
  dataProgress: 11,
  peerHeardAt: 12,
  replTimeout: 13,
  hangAfter: 14,
  heldByGuard: 15,
  /** Word 16 belongs to the life cycle. */
  pause: 17,
  giveUpAfter: 18,
} as const;

/** A lease as measured by its holder. */
export type CountedLease = {
  readonly epoch: Epoch;
  /** Counted from before the request was sent, so that it expires first for the holder. */
  readonly untilBootMs: BootMs;
  /** When the granted request was sent. Absent: the lease needs no confirmation after a stall. */
  readonly sentAtBootMs?: BootMs;
};

/** The word indexes of one voter's lease. */
type LeaseWords = { readonly epoch: number; readonly until: number; readonly sentAt: number };

const PEER: LeaseWords = {
  epoch: WORD.peerLeaseEpoch,
  until: WORD.peerLeaseUntil,
  sentAt: WORD.peerLeaseSentAt,
};
const WITNESS: LeaseWords = {
  epoch: WORD.witnessLeaseEpoch,
  until: WORD.witnessLeaseUntil,
  sentAt: WORD.witnessLeaseSentAt,
};

/** This thread's copy of one word, low half first. */
const LOADED = new BigInt64Array(1);
const HALVES = new Uint32Array(LOADED.buffer);

/** One module's shared words. Each thread creates its own instance on the same `buffer`. */
export class LeaseCell {
  /** Is shared, not copied, when passed in `workerData` or a message. */
  readonly buffer: ModuleMemory;
  readonly #words: BigInt64Array;

  constructor(buffer: ModuleMemory = new SharedArrayBuffer(MEMORY_BYTES)) {
    this.buffer = buffer;
    this.#words = wordsOf(buffer);
  }

  /**
   * Main thread: sets the epoch in which this node is primary, or null. Only leases for this epoch
   * count. Call it before the data plane starts serving.
   */
  serve(epoch: Epoch | null): void {
    this.#store(WORD.servingEpoch, epoch ?? 0);
  }

  /** Erases the state of an earlier agent. Call before any thread uses the cell. */
  clear(): void {
    for (const word of Object.values(WORD)) this.#store(word, 0);
  }

  get servingEpoch(): Epoch | null {
    return this.#load(WORD.servingEpoch) || null;
  }

  /** Main thread: blocks all replies, even while a lease is valid. */
  fence(): void {
    this.#store(WORD.fenced, 1);
  }

  thaw(): void {
    this.#store(WORD.fenced, 0);
  }

  get isFenced(): boolean {
    return this.#load(WORD.fenced) !== 0;
  }

  /** Heartbeat thread only: the peer's lease, or null if none is requested. */
  setPeerLease(lease: CountedLease | null): void {
    this.#setLease(PEER, lease);
  }

  /** Main thread only: the witness's lease, or null to discard it. */
  setWitnessLease(lease: CountedLease | null): void {
    this.#setLease(WITNESS, lease);
  }

  /**
   * Main thread only: the peer has durably given up this epoch, at a graceful stop or on request. This
   * node then needs no lease until the vote is withdrawn.
   */
  setStandingVote(epoch: Epoch | null): void {
    this.#store(WORD.standingVoteEpoch, epoch ?? 0);
  }

  /** Heartbeat thread: a heartbeat of the peer listed this module. */
  notePeerHeard(bootMs: BootMs): void {
    this.#store(WORD.peerHeardAt, Math.floor(bootMs));
  }

  /** 0 before the first heartbeat. */
  get peerHeardBootMs(): BootMs {
    return this.#load(WORD.peerHeardAt);
  }

  /** Main thread: the other threads follow a change of the timers without a restart. */
  setTimeouts(timers: QuorumTimers): void {
    this.#store(WORD.pause, Math.ceil(stallThresholds(timers).pauseMs));
    this.#store(WORD.replTimeout, Math.ceil(timers.replTimeoutMs));
    this.#store(WORD.hangAfter, Math.ceil(timers.hangAfterMs));
    this.#store(WORD.giveUpAfter, Math.ceil(timers.giveUpAfterMs));
  }

  /** The default profile's value until the main thread has set it. */
  get giveUpAfterMs(): number {
    return this.#load(WORD.giveUpAfter) || TIMER_PROFILES.default.giveUpAfterMs;
  }

  /** Timeout for the data thread's start and commands; longer than its own timeouts. */
  get commandMs(): number {
    return 3 * this.giveUpAfterMs;
  }

  /** Null until the main thread has set it. */
  get replTimeoutMs(): number | null {
    return this.#load(WORD.replTimeout) || null;
  }

  /** Null until the main thread has set it. */
  get hangAfterMs(): number | null {
    return this.#load(WORD.hangAfter) || null;
  }

  /** Null until the main thread has set it. */
  get pauseMs(): number | null {
    return this.#load(WORD.pause) || null;
  }

  /** Heartbeat thread: the guard has removed the module's addresses and frozen its processes. */
  noteGuardHold(): void {
    this.#store(WORD.heldByGuard, 1);
  }

  /** Main thread: true once after `noteGuardHold`. */
  takeGuardHold(): boolean {
    return Atomics.exchange(this.#words, WORD.heldByGuard, 0n) !== 0n;
  }

  /**
   * When the lease for the served epoch expires: `Infinity` under a standing vote, null without a
   * lease. Ignores the fence, the current time, and leases requested before `sentSinceMs`.
   */
  leaseUntilBootMs(sentSinceMs: BootMs = 0): BootMs | null {
    const epoch = this.#load(WORD.servingEpoch);
    if (epoch === 0) return null;
    if (this.#load(WORD.standingVoteEpoch) === epoch) return Number.POSITIVE_INFINITY;
    const untilMs = Math.max(
      this.#leaseUntil(PEER, epoch, sentSinceMs),
      this.#leaseUntil(WITNESS, epoch, sentSinceMs),
    );
    return untilMs === 0 ? null : untilMs;
  }

  /** Whether this node may serve as primary now. Call immediately before each reply. */
  isLive(nowBootMs: BootMs, sentSinceMs: BootMs = 0): boolean {
    if (this.isFenced) return false;
    const untilMs = this.leaseUntilBootMs(sentSinceMs);
    return untilMs !== null && nowBootMs < untilMs;
  }

  /** The end of the peer's lease for `epoch` (0 when there is none); for views and reports. */
  peerLeaseUntilBootMs(epoch: Epoch): BootMs {
    return this.#leaseUntil(PEER, epoch);
  }

  /** Data thread: enables hang detection at its start, and disables it at a graceful exit. */
  watchDataThread(isRunning: boolean): void {
    this.#store(WORD.dataThreadRuns, isRunning ? 1 : 0);
  }

  get isDataThreadWatched(): boolean {
    return this.#load(WORD.dataThreadRuns) !== 0;
  }

  /** Data thread: call after each loop iteration, and at least once a second when idle. */
  countDataProgress(): void {
    Atomics.add(this.#words, WORD.dataProgress, 1n);
  }

  get dataProgress(): number {
    return this.#load(WORD.dataProgress);
  }

  #leaseUntil(words: LeaseWords, epoch: Epoch, sentSinceMs: BootMs = 0): BootMs {
    if (this.#load(words.epoch) !== epoch || this.#load(words.sentAt) < sentSinceMs) return 0;
    const untilMs = this.#load(words.until);
    return this.#load(words.epoch) === epoch ? untilMs : 0;
  }

  #setLease(words: LeaseWords, lease: CountedLease | null): void {
    if (lease === null || this.#load(words.epoch) !== lease.epoch) {
      this.#store(words.until, 0);
      this.#store(words.epoch, lease?.epoch ?? 0);
    }
    if (lease === null) return;
    this.#store(words.sentAt, Math.floor(lease.sentAtBootMs ?? Number.MAX_SAFE_INTEGER));
    this.#store(words.until, Math.floor(lease.untilBootMs));
  }

  #load(word: number): number {
    // Number(bigint) calls into V8's runtime, and the data thread loads ten words for each reply.
    LOADED[0] = Atomics.load(this.#words, word);
    return (HALVES[0] ?? 0) + ((HALVES[1] ?? 0) | 0) * 2 ** 32;
  }

  #store(word: number, value: number): void {
    Atomics.store(this.#words, word, BigInt(value));
  }
}

/** The main thread's progress: one for the whole agent, watched by the heartbeat thread. */
export class MainProgress {
  readonly buffer: SharedArrayBuffer;
  readonly #words: BigInt64Array;

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(8)) {
    this.buffer = buffer;
    this.#words = new BigInt64Array(buffer);
  }

  /** Main thread: call periodically from the event loop. */
  count(): void {
    Atomics.add(this.#words, 0, 1n);
  }

  get turns(): number {
    return Number(Atomics.load(this.#words, 0));
  }
}
