/**
 * A few threads for calls that may wait for a disk, so that the data thread never does.
 *
 * Nothing of it passes through an event loop: a job is a few words in shared memory and a
 * `notify`, and its end is announced through an eventfd that the data thread polls along with
 * everything else. Each thread has a ring of its own (one writer, one reader, so no locks); a job
 * goes to the least busy one. A thread takes some 10 MB, so each but the first is started by the first
 * job that finds all others busy, and waits for it.
 *
 * fsync and fdatasync need no thread where the kernel runs them asynchronously (kernel-flushes.ts).
 */
import { Worker } from "node:worker_threads";
import { ERRNO } from "../../platform/linux/errno.ts";
import { close, read } from "../../platform/linux/file.ts";
import { KernelFlushes } from "../../platform/linux/kernel-flushes.ts";
import { eventfd } from "../../platform/linux/poll.ts";
import {
  BLOCKING_KINDS,
  JOB,
  JOBS_MAX,
  READ,
  READS_MAX,
  RING,
  RING_WORDS,
  type RingOffer,
  STOP,
  slotOf,
} from "./blocking-ring.ts";
import type { BlockingKind, BlockingRead, BlockingReads } from "./ports.ts";
import { READ_BYTES_MAX } from "./protocol/opcodes.ts";
import { ReplyPipe } from "./reply-pipe.ts";

export type BlockingPoolOptions = {
  /** At most. @default 4 */
  readonly threads?: number;
};

type Done = (result: number) => void;

type Job = {
  readonly fd: number;
  /** Null once told: by the call's end, or before, when nobody waits for its disk any more. */
  done: Done | null;
  /** What the call writes into, however late. */
  readonly pipe: ReplyPipe | null;
  readonly frees?: boolean;
};

type Lane = {
  readonly words: Int32Array;
  /** Submitted and not yet seen to have ended, oldest first. */
  readonly waiting: Job[];
  submitted: number;
  seen: number;
};

type WaitingRead = {
  readonly o: BlockingRead;
  readonly done: (result: number, pipe: ReplyPipe | null) => void;
};

const THREADS = 4;
/**
 * Once there is a second thread the first one takes no reads and frees no removed files, so that an
 * fsync never stands behind them: somebody waits for that one, and it is short beside them.
 */
const SLOW_LANE = 1;
/** The kernel has 64 reads ahead out at most, and one more for each thread that reads. */
const WAITING_READS_MAX = 1024;
const STOP_TIMEOUT_MS = 5000;
const FLUSH_IDS = 2 ** 30;
const TWO_32 = 2 ** 32;

export class BlockingPool implements BlockingReads {
  /** To poll for POLLIN; then call `handleReadable`. */
  readonly descriptor: number;
  readonly #lanes: Lane[];
  readonly #lanesMax: number;
  readonly #kernel: KernelFlushes | null;
  /** Flushes that the kernel runs. Their ids are negative, unlike those of the lanes' calls. */
  readonly #flushes = new Map<number, Job>();
  #lastFlushId = 0;
  readonly #counter = new Uint8Array(8);
  readonly #freePipes: ReplyPipe[] = [];
  #pipeCount = 0;
  /** Reads that wait for a pipe, oldest first. */
  #reads: WaitingRead[] = [];
  #isGivenUp: ((fd: number) => boolean) | null = null;

  constructor(options: BlockingPoolOptions = {}) {
    this.descriptor = eventfd();
    this.#lanesMax = options.threads ?? THREADS;
    this.#lanes = [startLane(this.descriptor)];
    this.#kernel = KernelFlushes.open(this.descriptor);
  }

  /** Jobs under way. */
  get busyCount(): number {
    return this.#jobs().length + this.#reads.length;
  }

  get isFreeing(): boolean {
    return this.#lanes.some(({ words, waiting, seen }) =>
      waiting.slice((Atomics.load(words, RING.ended) - seen) | 0).some(({ frees }) => frees),
    );
  }

  #jobs(): Job[] {
    return [...this.#flushes.values(), ...this.#lanes.flatMap(({ waiting }) => waiting)];
  }

  /** The calls in progress, each with a number that no other call has had for long. */
  callsUnderWay(): readonly { readonly id: number; readonly fd: number }[] {
    const inThreads = this.#lanes.flatMap(({ waiting: [job], seen }, lane) =>
      job === undefined ? [] : [{ id: seen * this.#lanes.length + lane, fd: job.fd }],
    );
    return [...[...this.#flushes].map(([id, { fd }]) => ({ id, fd })), ...inThreads];
  }

  /** Calls with these files are answered with EIO from now on, those under way too; null: none. */
  giveUpOn(isGivenUp: ((fd: number) => boolean) | null): void {
    this.#isGivenUp = isGivenUp;
    if (isGivenUp === null) return;
    for (const job of this.#jobs()) {
      if (job.done === null || !isGivenUp(job.fd)) continue;
      // Its pipe may never come back: others get one in its place.
      if (job.pipe !== null) this.#pipeCount -= 1;
      tell(job, -ERRNO.EIO);
    }
    const reads = this.#reads;
    this.#reads = reads.filter(({ o }) => !isGivenUp(o.fd));
    for (const { o, done } of reads) if (isGivenUp(o.fd)) done(-ERRNO.EIO, null);
  }

  submit(kind: BlockingKind, fd: number, done: Done): boolean {
    const frees = kind === "close" || kind === "discard";
    // Whoever closes a file counts on it that it is closed at last.
    if (!frees && this.#isGivenUp?.(fd) === true) {
      done(-ERRNO.EIO);
      return true;
    }
    if (this.#startInKernel(kind, fd, done)) return true;
    const lane = this.#leastBusy(frees || kind === "writeback" ? SLOW_LANE : 0);
    if (lane === null) return false;
    lane.waiting.push({ fd, done, pipe: null, frees });
    push(lane, BLOCKING_KINDS.indexOf(kind), fd);
    return true;
  }

  #startInKernel(kind: BlockingKind, fd: number, done: Done): boolean {
    if (this.#kernel === null || (kind !== "fsync" && kind !== "fdatasync")) return false;
    do this.#lastFlushId = (this.#lastFlushId % FLUSH_IDS) - 1;
    while (this.#flushes.has(this.#lastFlushId));
    if (!this.#kernel.start(this.#lastFlushId, fd, kind === "fdatasync")) return false;
    this.#flushes.set(this.#lastFlushId, { fd, done, pipe: null });
    return true;
  }

  readonly #endFlush = (id: number, result: number): void => {
    const job = this.#flushes.get(id);
    this.#flushes.delete(id);
    if (job !== undefined) tell(job, result);
  };

  read(o: BlockingRead, done: WaitingRead["done"]): boolean {
    if (this.#isGivenUp?.(o.fd) === true) {
      done(-ERRNO.EIO, null);
      return true;
    }
    if (o.length > READ_BYTES_MAX || this.#reads.length >= WAITING_READS_MAX) return false;
    if (!this.#hasPipe()) return false;
    this.#reads.push({ o, done });
    this.#startReads();
    return true;
  }

  /** Whether there is one, free or in use: otherwise nobody would ever come back to a read. */
  #hasPipe(): boolean {
    if (this.#freePipes.length === 0 && this.#pipeCount < READS_MAX) {
      const made = ReplyPipe.open(READ_BYTES_MAX);
      if (made === null) return this.#pipeCount > 0;
      this.#pipeCount += 1;
      this.#freePipes.push(made);
    }
    return true;
  }

  #startReads(): void {
    while (this.#reads.length > 0 && this.#freePipes.length > 0) {
      const lane = this.#leastBusy(SLOW_LANE);
      const next = lane === null ? undefined : this.#reads.shift();
      const pipe = next === undefined ? undefined : this.#freePipes.pop();
      if (lane === null || next === undefined || pipe === undefined) return;
      this.#start(lane, next, pipe);
    }
  }

  #start(lane: Lane, { o, done }: WaitingRead, pipe: ReplyPipe): void {
    pipe.begin(o.request, o.length);
    lane.waiting.push({ fd: o.fd, done: (result) => done(result, result < 0 ? null : pipe), pipe });
    const slot = slotOf(lane.submitted);
    lane.words[slot + JOB.pipe] = pipe.writeEnd;
    lane.words[slot + JOB.offsetLow] = o.offsetBytes % TWO_32;
    lane.words[slot + JOB.offsetHigh] = Math.trunc(o.offsetBytes / TWO_32);
    lane.words[slot + JOB.length] = o.length;
    push(lane, READ, o.fd);
  }

  /** Runs the `done` of every job that has ended. On the thread that submits. */
  handleReadable(): void {
    read(this.descriptor, this.#counter, this.#counter.length);
    this.#kernel?.takeEnded(this.#endFlush);
    for (const lane of this.#lanes) {
      const ended = Atomics.load(lane.words, RING.ended);
      while (lane.seen !== ended) {
        const result = lane.words[slotOf(lane.seen) + JOB.result] ?? 0;
        lane.seen = (lane.seen + 1) | 0;
        const job = lane.waiting.shift();
        if (job !== undefined) this.#end(job, result);
      }
    }
    this.#startReads();
  }

  #end(job: Job, result: number): void {
    const { pipe } = job;
    const isGivenUp = job.done === null;
    tell(job, result);
    if (pipe === null) return;
    if (isGivenUp) {
      // Another one has its place.
      pipe.close();
      return;
    }
    pipe.clear();
    this.#freePipes.push(pipe);
  }

  /** Ends the threads once they have done what they have; no `done` runs any more. */
  close(): void {
    for (const lane of this.#lanes) push(lane, STOP, -1);
    this.#kernel?.close();
    const outcomes = this.#lanes.map((lane) =>
      Atomics.wait(lane.words, RING.stopped, 0, STOP_TIMEOUT_MS),
    );
    // A thread that a dead disk holds would later write to whatever has the number by then.
    if (outcomes.includes("timed-out")) return;
    close(this.descriptor);
    for (const pipe of this.#freePipes) pipe.close();
  }

  /** Of the lanes from `first` on, where there are so many; null when it can take no more. */
  #leastBusy(first: number): Lane | null {
    const from = Math.min(first, this.#lanes.length - 1);
    let best: Lane | null = null;
    for (const lane of this.#lanes.slice(from)) {
      if (best === null || lane.waiting.length < best.waiting.length) best = lane;
    }
    if (best?.waiting.length !== 0 && this.#lanes.length < this.#lanesMax) {
      best = startLane(this.descriptor);
      this.#lanes.push(best);
    }
    return best === null || best.waiting.length >= JOBS_MAX ? null : best;
  }
}

function tell(job: Job, result: number): void {
  const { done } = job;
  job.done = null;
  done?.(result);
}

function push(lane: Lane, kind: number, fd: number): void {
  const slot = slotOf(lane.submitted);
  lane.words[slot + JOB.kind] = kind;
  lane.words[slot + JOB.fd] = fd;
  lane.submitted = (lane.submitted + 1) | 0;
  Atomics.store(lane.words, RING.submitted, lane.submitted);
  Atomics.notify(lane.words, RING.submitted);
}

function startLane(descriptor: number): Lane {
  const words = new Int32Array(new SharedArrayBuffer(RING_WORDS * 4));
  const offer: RingOffer = { words, descriptor };
  const worker = new Worker(new URL("./blocking-thread.ts", import.meta.url), {
    workerData: offer,
  });
  worker.unref();
  return { words, waiting: [], submitted: 0, seen: 0 };
}
