/**
 * One thread's reference to a module's undo logs, which end for all threads at once. They serve a
 * backup's temporary snapshot or a resync's durable rollback log.
 *
 * A deleted file is preserved by a hard link in the folder `keptFd` (rollback log), or by an open
 * descriptor, a *pin* (snapshot).
 */

import { spareBytes } from "../../platform/linux/disk-space.ts";
import * as file from "../../platform/linux/file.ts";
import { invalidateRollbackLog } from "../change-log/rollback-state.ts";
import { bytesOf, describeFailure } from "../tree/tree.ts";
import { SaveInterrupted, type SharedUndo, type SharedUndoLog } from "../undo-port.ts";
import { idOf, withEntry } from "./inodes.ts";
import { emptyFolder } from "./rollback-store.ts";
import { UndoLog } from "./undo-log.ts";

export const NO_ROOM = "the data disk is nearly full";

/** Layout of the shared memory: these 32-bit words, followed by the text of the end reason. */
const REFERENCES = 0;
const HAS_ENDED = 1;
const PIN_COUNT = 2;
const FIRST_PIN = 3;
/** Further deleted files are copied, which leaves the process's descriptors to the mirror. */
export const PINS_MAX = 8192;
const WORDS = FIRST_PIN + PINS_MAX;
const REASON_BYTES = 200;

export class UndoSet {
  readonly shared: SharedUndo;
  readonly logs: readonly UndoLog[];
  readonly #words: Int32Array;
  readonly #reason: Buffer;

  private constructor(shared: SharedUndo) {
    this.shared = shared;
    this.logs = shared.logs.map((files) => new UndoLog(files));
    this.#words = new Int32Array(shared.memory, 0, WORDS);
    this.#reason = Buffer.from(shared.memory, 4 * WORDS);
  }

  /** `open` passes each descriptor that it opens through `own`; the last `release` closes them. */
  static open(
    stateDirectory: string | null,
    open: (own: (fd: number) => number) => SharedUndoLog[],
  ): UndoSet {
    const opened: number[] = [];
    try {
      const logs = open((fd) => {
        opened.push(fd);
        return fd;
      });
      const memory = new SharedArrayBuffer(4 * WORDS + REASON_BYTES);
      new Int32Array(memory)[REFERENCES] = 1;
      return new UndoSet({ logs, memory, stateDirectory });
    } catch (error) {
      for (const fd of opened) file.close(fd);
      throw error;
    }
  }

  /** For a restore: a durable set whose errors prevent the change, and never end the set. */
  static openRequired(
    open: (own: (fd: number) => number) => SharedUndoLog[],
    usesReserve = false,
  ): UndoSet {
    return new UndoSet({ ...UndoSet.open(null, open).shared, isRequired: true, usesReserve });
  }

  /** Null if every other thread has released it. */
  static join(shared: SharedUndo): UndoSet | null {
    const words = new Int32Array(shared.memory);
    for (let count = Atomics.load(words, REFERENCES); count > 0;) {
      const found = Atomics.compareExchange(words, REFERENCES, count, count + 1);
      if (found === count) return new UndoSet(shared);
      count = found;
    }
    return null;
  }

  get isDurable(): boolean {
    return this.shared.stateDirectory !== null || this.shared.isRequired === true;
  }

  get endReason(): string | null {
    if (Atomics.load(this.#words, HAS_ENDED) === 0) return null;
    return this.#reason.toString().replaceAll("\0", "");
  }

  /** Returns true for the first call. Later calls have no effect. */
  end(reason: string): boolean {
    if (Atomics.exchange(this.#words, HAS_ENDED, 1) !== 0) return false;
    this.#reason.write(reason);
    return true;
  }

  /**
   * Ends the set, and durably invalidates a rollback log. A snapshot's own thread frees its space.
   */
  fail(reason: string): void {
    const { stateDirectory } = this.shared;
    if (!this.end(reason) || stateDirectory === null) return;
    // Either step invalidates the rollback log, in case one of the two disks has failed.
    this.free();
    invalidateRollbackLog(stateDirectory, reason);
  }

  /** Runs `step` unless the set has ended. Any error except `SaveInterrupted` fails the set. */
  attempt(step: () => void): void {
    try {
      if (this.endReason === null) step();
    } catch (error) {
      if (error instanceof SaveInterrupted || this.shared.isRequired) throw error;
      this.fail(describeFailure(error));
    }
  }

  /** Throws, after freeing the logs' space, if the disk cannot spare `bytes`. */
  requireRoom(log: UndoLog, bytes: number): void {
    if (this.shared.usesReserve || spareBytes(log.files.blocksFd) >= bytes) return;
    if (this.shared.isRequired) throw new Error(NO_ROOM);
    this.fail(NO_ROOM);
    this.free();
    throw new Error(NO_ROOM);
  }

  /** Whether a log needs this file although it is deleted. */
  keeps(fd: number): boolean {
    let isKept = false;
    this.attempt(() => {
      const id = idOf(fd);
      isKept = this.logs.some((log) => {
        const { keptFd } = log.files;
        return keptFd === null
          ? log.pin(id) !== undefined
          : withEntry(keptFd, bytesOf(id), idOf) !== null;
      });
    });
    return isKept;
  }

  get canPin(): boolean {
    return Atomics.load(this.#words, PIN_COUNT) < PINS_MAX;
  }

  /** Takes over the descriptor. */
  pin(fd: number): void {
    Atomics.store(this.#words, FIRST_PIN + Atomics.add(this.#words, PIN_COUNT, 1), fd);
  }

  free(): void {
    for (const { journal, blocksFd, keptFd } of this.shared.logs) {
      file.ftruncate(journal.fd, 0);
      if (this.isDurable) file.fsync(journal.fd);
      file.ftruncate(blocksFd, 0);
      if (keptFd !== null) emptyFolder(keptFd);
    }
    this.#closePins();
  }

  release(): void {
    if (Atomics.sub(this.#words, REFERENCES, 1) > 1) return;
    this.#closePins();
    for (const { journal, blocksFd, keptFd } of this.shared.logs) {
      for (const fd of [journal.fd, blocksFd, keptFd]) if (fd !== null) file.close(fd);
    }
  }

  #closePins(): void {
    for (let pin = 0; pin < Atomics.load(this.#words, PIN_COUNT); pin += 1) {
      const fd = Atomics.exchange(this.#words, FIRST_PIN + pin, 0);
      if (fd !== 0) file.close(fd);
    }
  }
}
