/**
 * Tracks the disk space of the current undo log. It holds descriptors of its own, so that the space
 * can be freed and awaited when the log ends, whichever thread still has the files open.
 */
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { BLOCK_BYTES } from "../tree/content.ts";
import { reopen } from "../undo/inodes.ts";
import { NO_ROOM, PINS_MAX, type UndoSet } from "../undo/undo-set.ts";

const STAT_BLOCK_BYTES = 512;

type HeldFile = { readonly fd: number; readonly device: number; readonly bytes: number };

const stat = new Stat();

function describe(fd: number): HeldFile {
  const bytes = stat.of(fd) < 0 ? 0 : stat.blocks * STAT_BLOCK_BYTES;
  return { fd, device: stat.device, bytes };
}

export class UndoSpace {
  readonly #undo: { readonly set: UndoSet | null };
  readonly #free: (fd: number) => void;
  #set: UndoSet | null = null;
  #isGivenUp = false;
  #logFds: number[] = [];
  readonly #deleted: HeldFile[] = [];

  /** `free` takes over a descriptor, and must not truncate a file that still has a name. */
  constructor(undo: { readonly set: UndoSet | null }, free: (fd: number) => void) {
    this.#undo = undo;
    this.#free = free;
  }

  get exists(): boolean {
    return this.#undo.set !== null;
  }

  get hasFiles(): boolean {
    return this.#deleted.length > 0;
  }

  /** Takes over the descriptor if its file is deleted and the log still needs it. */
  take(fd: number): boolean {
    this.releaseEnded();
    const set = this.#set;
    if (set === null || stat.of(fd) < 0 || stat.type !== file.S_IFREG) return false;
    // A rollback log links its files, and a resync keeps only large ones open.
    const mayBeKept = set.isDurable ? stat.sizeBytes > BLOCK_BYTES : stat.linkCount === 0;
    if (!mayBeKept || !set.keeps(fd)) return false;
    this.#deleted.push(describe(fd));
    const oldest = this.#deleted.length > PINS_MAX ? this.#deleted.shift() : undefined;
    if (oldest !== undefined) file.close(oldest.fd);
    return true;
  }

  usage(device: number): { readonly bytes: number; readonly files: number } {
    const held = [...this.#logFds.map(describe), ...this.#deleted].filter(
      (one) => one.device === device,
    );
    return { bytes: held.reduce((sum, { bytes }) => sum + bytes, 0), files: held.length };
  }

  /** Frees the files of a log that has ended, and follows a new log. False if nothing has changed. */
  releaseEnded(): boolean {
    const { set } = this.#undo;
    const isSame = set === this.#set;
    if (isSame && (this.#logFds.length === 0 || set?.endReason === null)) return false;
    for (const fd of this.#takeAll()) this.#free(fd);
    if (isSame) return true;
    this.#set = set;
    this.#isGivenUp = false;
    this.#logFds = (set?.shared.logs ?? [])
      .flatMap(({ journal, blocksFd }) => [journal.fd, blocksFd])
      .map((fd) => reopen(fd, file.O_PATH))
      .filter((fd) => fd >= 0);
    return true;
  }

  /** Ends the log. False if there is none left to free. */
  giveUp(): boolean {
    this.releaseEnded();
    if (this.#set === null || this.#isGivenUp) return false;
    this.#isGivenUp = true;
    this.#set.fail(NO_ROOM);
    this.#set.free();
    this.releaseEnded();
    return true;
  }

  closeAll(): void {
    for (const fd of this.#takeAll()) file.close(fd);
  }

  #takeAll(): number[] {
    return [...this.#logFds.splice(0), ...this.#deleted.splice(0).map(({ fd }) => fd)];
  }
}
