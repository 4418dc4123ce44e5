/**
 * Tracks the operations that a primary has submitted and its peer has acknowledged, and decides
 * when the application gets its reply.
 *
 * An *attachment* is one uninterrupted replication session with a secondary; its sequence numbers
 * start at 1. An operation is *applied* when it is in the peer's page cache, *durable* when the
 * peer has flushed it, and *released* when its caller may get a reply.
 *
 * While the peer is required, no timeout releases an operation. Only its acknowledgement does, or
 * the completion of a later attachment, whose resync includes it. The one exception is
 * `stopRequiring`, which is called after an in-sync set without the peer has been recorded.
 */

import { assert } from "#model/shared/assert.ts";
import type { BootMs } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

/**
 * The acknowledgement that an operation waits for. With "nothing" it is still sent in order, so
 * that a later fsync covers it.
 */
export type Need = "nothing" | "applied" | "durable";

export type WindowLimits = { readonly operationsMax: number; readonly bytesMax: number };

/** Enough for 1 MiB writes in flight; small enough that a stalled peer costs little memory. */
export const WINDOW_LIMITS: WindowLimits = { operationsMax: 8192, bytesMax: 32 * 1024 * 1024 };

/** The peer acknowledged an unsent operation. Nothing is released, and the link is closed. */
export type WindowError = {
  readonly kind: "impossibleAcknowledgement";
  readonly sequence: number;
  readonly lastSequence: number;
};

/** `waitedSinceMs`: when it was submitted; null when it did not have to wait. */
export type Release<Tag> = (tag: Tag, waitedSinceMs: BootMs | null, need: Need) => void;

type Entry<Tag> = {
  readonly sequence: number;
  readonly bytes: number;
  readonly need: Need;
  readonly submittedAtMs: BootMs;
  tag: Tag | null;
};

/** `Tag` is the caller's value, which is passed back when its operation is released. */
export class SenderWindow<Tag> {
  readonly #limits: WindowLimits;
  readonly #release: Release<Tag>;
  #isPeerRequired = false;
  #isAttached = false;
  #nextSequence = 1;
  #appliedSequence = 0;
  #bytes = 0;
  /** Sent, not yet acknowledged as applied; in order of sequence, so a queue. */
  #unapplied: Entry<Tag>[] = [];
  #head = 0;
  /** Fsyncs that the peer has applied, but not yet acknowledged as durable. */
  readonly #undurable = new Map<number, Entry<Tag>>();
  /** Submitted without a stream, or in one that ended. Released when an attachment completes. */
  #stranded: Entry<Tag>[] = [];

  constructor(release: Release<Tag>, limits: WindowLimits = WINDOW_LIMITS) {
    this.#release = release;
    this.#limits = limits;
  }

  get isAttached(): boolean {
    return this.#isAttached;
  }
  get isPeerRequired(): boolean {
    return this.#isPeerRequired;
  }
  /** The last sequence given out in this attachment; 0 before the first. */
  get lastSequence(): number {
    return this.#nextSequence - 1;
  }
  get appliedSequence(): number {
    return this.#appliedSequence;
  }
  /** Includes the operations that no caller waits for. */
  get unacknowledgedCount(): number {
    return this.#unapplied.length - this.#head + this.#undurable.size + this.#stranded.length;
  }
  /** Bytes of operations that the peer has not acknowledged as applied. */
  get unacknowledgedBytes(): number {
    return this.#bytes;
  }
  /** True when the caller should stop taking requests until acknowledgements arrive. */
  get isFull(): boolean {
    return (
      this.unacknowledgedCount >= this.#limits.operationsMax ||
      this.unacknowledgedBytes >= this.#limits.bytesMax
    );
  }

  /**
   * Takes one operation; returns its sequence, or null when no stream runs and there is nothing to
   * send. `tag` is released at once when nothing is needed, or the peer is not required.
   */
  submit(operation: {
    readonly bytes: number;
    readonly need: Need;
    readonly tag: Tag | null;
    readonly nowMs: BootMs;
  }): number | null {
    const waitingTag = this.#isPeerRequired && operation.need !== "nothing" ? operation.tag : null;
    const sequence = this.#isAttached ? this.#nextSequence : null;
    const entry: Entry<Tag> = {
      sequence: sequence ?? 0,
      bytes: operation.bytes,
      need: operation.need,
      submittedAtMs: operation.nowMs,
      tag: waitingTag,
    };
    if (sequence !== null) {
      this.#nextSequence += 1;
      this.#bytes += operation.bytes;
      this.#unapplied.push(entry);
    } else if (waitingTag !== null) {
      this.#stranded.push(entry);
    }
    if (waitingTag === null && operation.tag !== null)
      this.#release(operation.tag, null, operation.need);
    return sequence;
  }

  /** The peer applied everything up to `sequence`. A repeated or late acknowledgement is harmless. */
  acknowledgeApplied(sequence: number): Result<void, WindowError> {
    const lastSequence = this.lastSequence;
    if (sequence > lastSequence) {
      return err({ kind: "impossibleAcknowledgement", sequence, lastSequence });
    }
    if (sequence > this.#appliedSequence) this.#appliedSequence = sequence;
    for (;;) {
      const entry = this.#unapplied[this.#head];
      if (entry === undefined || entry.sequence > sequence) break;
      this.#head += 1;
      this.#bytes -= entry.bytes;
      if (entry.need === "durable") this.#undurable.set(entry.sequence, entry);
      else this.#releaseEntry(entry);
    }
    this.#compact();
    return ok(undefined);
  }

  /** The peer made operation `sequence` durable. Fsyncs may complete in any order. */
  acknowledgeDurable(sequence: number): Result<void, WindowError> {
    const lastSequence = this.lastSequence;
    if (sequence > lastSequence) {
      return err({ kind: "impossibleAcknowledgement", sequence, lastSequence });
    }
    // Durable implies applied, and the stream is applied in order.
    const applied = this.acknowledgeApplied(sequence);
    if (!applied.ok) return applied;
    const entry = this.#undurable.get(sequence);
    if (entry === undefined) return ok(undefined);
    this.#undurable.delete(sequence);
    this.#releaseEntry(entry);
    return ok(undefined);
  }

  /** Starts a new attachment at sequence 1. Operations that still wait become stranded. */
  attach(): void {
    this.#strand();
    this.#isAttached = true;
    this.#nextSequence = 1;
    this.#appliedSequence = 0;
  }

  /** The peer's copy is complete and durable up to the start of this attachment. */
  complete(): void {
    assert(this.#isAttached, "only an attachment can be completed");
    const done = this.#stranded;
    this.#stranded = [];
    for (const entry of done) this.#releaseEntry(entry);
  }

  /** Ends the attachment. Its operations keep waiting, until `complete` or `stopRequiring`. */
  detach(): void {
    this.#strand();
    this.#isAttached = false;
  }

  /** From now on every operation waits for the peer. */
  requirePeer(): void {
    this.#isPeerRequired = true;
  }

  /** Releases all waiting operations. An in-sync set without the peer must be recorded first. */
  stopRequiring(): void {
    this.#isPeerRequired = false;
    const waiting = [
      ...this.#stranded,
      ...this.#undurable.values(),
      ...this.#unapplied.slice(this.#head),
    ];
    this.#stranded = [];
    if (!this.#isAttached) this.#undurable.clear();
    for (const entry of waiting) this.#releaseEntry(entry);
  }

  /** Sequences of fsyncs that the peer applied and has not confirmed: repeated after a reconnect. */
  undurableSequences(): readonly number[] {
    return [...this.#undurable.keys()];
  }

  /** When the oldest unacknowledged operation was submitted, or null if there is none. */
  oldestSubmittedAtMs(): BootMs | null {
    let oldest = this.#stranded[0]?.submittedAtMs ?? null;
    const queued = this.#unapplied[this.#head]?.submittedAtMs ?? null;
    if (queued !== null && (oldest === null || queued < oldest)) oldest = queued;
    for (const entry of this.#undurable.values()) {
      if (oldest === null || entry.submittedAtMs < oldest) oldest = entry.submittedAtMs;
      // A Map iterates in order of insertion, which is the order of sequences: the first is enough.
      break;
    }
    return oldest;
  }

  #strand(): void {
    const unacknowledged = [...this.#undurable.values(), ...this.#unapplied.slice(this.#head)];
    this.#undurable.clear();
    this.#unapplied = [];
    this.#head = 0;
    this.#bytes = 0;
    for (const entry of unacknowledged) {
      if (entry.tag !== null) this.#stranded.push(entry);
    }
  }

  #releaseEntry(entry: Entry<Tag>): void {
    const { tag } = entry;
    if (tag === null) return;
    entry.tag = null;
    this.#release(tag, entry.submittedAtMs, entry.need);
  }

  #compact(): void {
    if (this.#head === this.#unapplied.length) {
      this.#unapplied = [];
      this.#head = 0;
    } else if (this.#head >= 1024) {
      this.#unapplied = this.#unapplied.slice(this.#head);
      this.#head = 0;
    }
  }
}
