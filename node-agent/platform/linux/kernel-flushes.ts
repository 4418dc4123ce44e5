/**
 * fsync(2) and fdatasync(2) through the kernel's asynchronous I/O (io_submit(2), Linux 4.18). A kernel
 * worker makes the call and signals an eventfd, which saves two wake-ups of a helper thread per flush.
 * The kernel holds its own reference to the file. io_uring is not used: many systems disable it.
 */
import { assert } from "#model/shared/assert.ts";
import { errnoName } from "./errno.ts";
import { type Argument, addressOf, systemCall } from "./library.ts";

/** Flushes in progress at once. Counts against the machine's `fs.aio-max-nr`. */
export const FLUSHES_MAX = 64;

const SYS =
  process.arch === "arm64"
    ? { setup: 0, destroy: 1, submit: 2, getEvents: 4 }
    : { setup: 206, destroy: 207, submit: 209, getEvents: 208 };
const syscall = systemCall<[number, number, Argument, Argument, Argument, null]>(
  "long syscall(long, ulong, void *, void *, void *, void *)",
);

/** Positions of 32-bit words in `struct iocb` and `struct io_event` (linux/aio_abi.h, little-endian). */
const IOCB = { data: 0, opcode: 4, fd: 5, flags: 14, eventFd: 15, words: 16 } as const;
const EVENT = { data: 0, result: 4, words: 8 } as const;
const IOCB_CMD_FSYNC = 2;
const IOCB_CMD_FDSYNC = 3;
const IOCB_FLAG_RESFD = 1;

const bytesOf = (array: Int32Array | BigUint64Array): Uint8Array => new Uint8Array(array.buffer);

export class KernelFlushes {
  readonly #context: number;
  readonly #request = new Int32Array(IOCB.words);
  readonly #requests = bytesOf(new BigUint64Array([addressOf(bytesOf(this.#request))]));
  readonly #events = new Int32Array(FLUSHES_MAX * EVENT.words);
  readonly #eventBytes = bytesOf(this.#events);
  #runningCount = 0;

  /** Null where the kernel refuses: no AIO, a seccomp filter, or `fs.aio-max-nr` reached. */
  static open(eventFd: number): KernelFlushes | null {
    const context = new BigUint64Array(1);
    if (syscall(SYS.setup, FLUSHES_MAX, bytesOf(context), null, null, null) < 0) return null;
    return new KernelFlushes(Number(context[0]), eventFd);
  }

  private constructor(context: number, eventFd: number) {
    this.#context = context;
    this.#request[IOCB.flags] = IOCB_FLAG_RESFD;
    this.#request[IOCB.eventFd] = eventFd;
  }

  /** `id` is a 32-bit integer. False: nothing was started, and the caller must flush another way. */
  start(id: number, fd: number, dataOnly: boolean): boolean {
    if (this.#runningCount >= FLUSHES_MAX) return false;
    this.#request[IOCB.data] = id;
    this.#request[IOCB.opcode] = dataOnly ? IOCB_CMD_FDSYNC : IOCB_CMD_FSYNC;
    this.#request[IOCB.fd] = fd;
    if (syscall(SYS.submit, this.#context, 1, this.#requests, null, null) !== 1) return false;
    this.#runningCount += 1;
    return true;
  }

  /** Reports each flush that has ended, with 0 or -errno. Never waits. Reset the eventfd first. */
  takeEnded(take: (id: number, result: number) => void): void {
    if (this.#runningCount === 0) return;
    const count = syscall(SYS.getEvents, this.#context, 0, FLUSHES_MAX, this.#eventBytes, null);
    if (count < 0) assert(false, `io_getevents: ${errnoName(count)}`);
    this.#runningCount -= count;
    for (let at = 0; at < count * EVENT.words; at += EVENT.words) {
      take(this.#events[at + EVENT.data] ?? 0, this.#events[at + EVENT.result] ?? 0);
    }
  }

  /** With a flush in progress the context stays until the process ends: a dead disk would block here. */
  close(): void {
    this.takeEnded(() => undefined);
    if (this.#runningCount === 0) syscall(SYS.destroy, this.#context, null, null, null, null);
  }
}
