/**
 * The disk space that the data process holds and the application does not: deleted files, and an
 * undo log. It counts as free, and is given up before a call fails. Belongs to the data thread.
 */
import { bootMs } from "../../platform/linux/clock.ts";
import { ERRNO, isSpaceError } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { writeInPieces } from "../../platform/linux/write-in-pieces.ts";
import type { UndoSet } from "../undo/undo-set.ts";
import { discard } from "./discard.ts";
import { UndoSpace } from "./undo-space.ts";

/** Closing a smaller file takes less time than waking a helper thread. */
const LARGE_BYTES = 4 * 1024 * 1024;
/** The longest that a call on a full disk waits for helper threads to free deleted files. */
const FREEING_MS_MAX = 10_000;
const RETRY_MS = 5;
/** In `struct statfs`, as 64-bit words. */
const STATFS = { blocks: 2, free: 3, available: 4, freeInodes: 6, blockBytes: 9, words: 15 };

interface FreeingThreads {
  submit(kind: "close" | "discard", fd: number, done: () => void): boolean;
  /** Whether such a call is still running. Accurate even while the `done` callbacks cannot run. */
  readonly isFreeing?: boolean;
}

interface LocalMount {
  isOpen(stat: Stat): boolean;
  /** An open(2) that has looked the file up gets ESTALE from now on, and repeats its lookup. */
  forget(stat: Stat): void;
  /** False if no descriptor was closed. */
  closeIdleFiles(): boolean;
}

const stat = new Stat();
const neverNotified = new Int32Array(new SharedArrayBuffer(4));

export class HeldSpace {
  /** Running resync and verification threads, which may have any file open. */
  readonly readers = new Set<object>();
  readonly mounts: LocalMount[] = [];
  readonly #blocking: FreeingThreads | undefined;
  readonly #undo: UndoSpace;
  /** For each file that a helper thread is freeing, the callbacks that wait for it. */
  readonly #freeing = new Set<(() => void)[]>();

  constructor(blocking?: FreeingThreads, undo: { readonly set: UndoSet | null } = { set: null }) {
    this.#blocking = blocking;
    this.#undo = new UndoSpace(undo, (fd) => this.#free(fd, true));
  }

  /**
   * Closes the last descriptor that the application or the stream has of a file, which may be deleted.
   * `isBusy`: a flush or a read on another descriptor may still be running.
   */
  close(fd: number, isBusy = false): void {
    if (!this.#undo.take(fd)) this.#free(fd, isBusy || this.readers.size > 0 || this.#undo.exists);
  }

  /** The space that `retry` can free by giving up the undo log. */
  undoBytes(device: number): number {
    return this.#undo.usage(device).bytes;
  }

  isOpenLocally(fileStat: Stat): boolean {
    return this.mounts.some((mount) => mount.isOpen(fileStat));
  }

  tick(): void {
    this.#undo.releaseEnded();
  }

  closeAll(): void {
    this.#undo.closeAll();
  }

  /** Calls back with `struct statfs` or -errno, once the files deleted so far are freed. */
  statfs(
    fd: number,
    reservedBytes: (device: number) => number,
    done: (result: Uint32Array | number) => void,
  ): void {
    this.#whenFreed(() => {
      const words = new BigUint64Array(STATFS.words);
      const result = stat.of(fd) || file.fstatfs(fd, new Uint8Array(words.buffer));
      if (result < 0) return done(result);
      const { bytes, files } = this.#undo.usage(stat.device);
      // Checked last: another thread may have ended the log, and be freeing it.
      if (this.#undo.releaseEnded()) return this.statfs(fd, reservedBytes, done);
      const word = (at: number): number => Number(words[at]);
      const addedBlocks = Math.min(
        Math.floor((bytes - reservedBytes(stat.device)) / (word(STATFS.blockBytes) || 1)),
        // Blocks that are shared by reflinks are counted for each file.
        word(STATFS.blocks) - word(STATFS.free),
      );
      for (const at of [STATFS.free, STATFS.available])
        words[at] = BigInt(Math.max(0, word(at) + addedBlocks));
      words[STATFS.freeInodes] = (words[STATFS.freeInodes] ?? 0n) + BigInt(files);
      done(new Uint32Array(words.buffer));
    });
  }

  /** Repeats a call that has returned `failure`, if it lacks space and some can be freed. */
  retry(failure: number, call: () => number): number {
    if (!isSpaceError(failure)) return failure;
    const closed = this.mounts.filter((mount) => mount.closeIdleFiles());
    const isFreeing = this.#undo.releaseEnded() || closed.length > 0 || this.#freeing.size > 0;
    const result = isFreeing ? this.#retryWhileFreeing(call) : failure;
    // Of an undo log, only the deleted files count against a user's quota.
    const mayHelp = result === -ERRNO.ENOSPC || (result === -ERRNO.EDQUOT && this.#undo.hasFiles);
    return mayHelp && this.#undo.giveUp() ? this.#retryWhileFreeing(call) : result;
  }

  /** As pwrite(2). A short write is continued too, because applications take it for a full disk. */
  write(fd: number, data: Uint8Array, offsetBytes: number): number {
    const first = writeInPieces(fd, data, offsetBytes);
    if (first === data.length) return first;
    let total = Math.max(first, 0);
    const writeRest = (): number => {
      while (total < data.length) {
        const written = writeInPieces(fd, data.subarray(total), offsetBytes + total);
        if (written <= 0) return written;
        total += written;
      }
      return 0;
    };
    const error = this.retry(first < 0 ? first : writeRest(), writeRest);
    return total > 0 ? total : error;
  }

  #retryWhileFreeing(call: () => number): number {
    const deadlineMs = bootMs() + FREEING_MS_MAX;
    for (;;) {
      const wasFreeing = this.#blocking?.isFreeing === true;
      const result = call();
      if (!isSpaceError(result) || !wasFreeing || bootMs() > deadlineMs) return result;
      Atomics.wait(neverNotified, 0, 0, RETRY_MS);
    }
  }

  #whenFreed(done: () => void): void {
    let left = this.#freeing.size;
    if (left === 0) {
      done();
      return;
    }
    const count = (): void => {
      left -= 1;
      if (left === 0) done();
    };
    for (const waiters of this.#freeing) waiters.push(count);
  }

  /** `isShared`: another of our threads may have the file open, so closing would not free it. */
  #free(fd: number, isShared: boolean): void {
    const isDeleted = stat.of(fd) === 0 && stat.type === file.S_IFREG && stat.linkCount === 0;
    const mustTruncate = isDeleted && isShared && stat.blocks > 0 && !this.isOpenLocally(stat);
    const isLarge = isDeleted && stat.sizeBytes >= LARGE_BYTES;
    if (mustTruncate) for (const mount of this.mounts) mount.forget(stat);
    if (isLarge && this.#freeElsewhere(mustTruncate ? "discard" : "close", fd)) return;
    if (mustTruncate) discard(fd);
    else file.close(fd);
  }

  #freeElsewhere(kind: "discard" | "close", fd: number): boolean {
    const waiters: (() => void)[] = [];
    this.#freeing.add(waiters);
    const isTaken = this.#blocking?.submit(kind, fd, () => {
      this.#freeing.delete(waiters);
      for (const waiter of waiters) waiter();
    });
    if (!isTaken) this.#freeing.delete(waiters);
    return isTaken === true;
  }
}
