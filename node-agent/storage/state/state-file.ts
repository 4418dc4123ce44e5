/**
 * A checksummed record that a module must be able to save even if the state disk is full or
 * read-only. A write goes to the first location that makes it durable: a new file, the record's
 * spare, or a copy on the data disk. See README.md in this folder.
 */
import { hash, randomBytes } from "node:crypto";
import {
  type ReadRecord,
  readRecord,
  recordText,
  writeFileDurably,
  writeFileDurablyAsync,
} from "../../platform/atomic-file.ts";
import { type FlushSteps, runAsync, runSync } from "../flush-steps.ts";
import { padded, reserveSpare, writeThroughSpare } from "../spare-file.ts";
import { readCopies, removeCopies, writeCopy } from "./data-disk-copy.ts";

/** Orders the writes. Each writer picks a random `series` id; `parent` is the series it read. */
type Revision = { readonly series: string; readonly parent: string; readonly count: number };
type Stored = { readonly revision?: Revision };

/** The checksum has been verified, so the fields need no validation. */
const isStored = (value: unknown): value is Stored => typeof value === "object" && value !== null;

/** A record that an earlier release or `mirrorfarm join` wrote is identified by its content. */
function revisionOf(value: unknown): Revision {
  if (isStored(value) && value.revision !== undefined) return value.revision;
  return { series: hash("sha256", JSON.stringify(value)), parent: "", count: 0 };
}

/** False for a copy that a snapshot of the data disk has brought back, or that another VM left. */
const supersedes = (copy: Revision, own: Revision): boolean =>
  copy.count > own.count && (copy.series === own.series || copy.parent === own.series);

/** By path: rewrites a file whose current content is only on a data disk. */
const diverted = new Map<string, () => void>();

/** Moves this thread's files back to the state disk. Never throws. */
export function restoreStateFiles(): void {
  for (const rewrite of [...diverted.values()]) {
    try {
      rewrite();
    } catch {
      // The copy stays valid.
    }
  }
}

export class StateFile {
  readonly #path: string;
  #revision: Revision | null = null;
  #hasCopy = false;
  /** True until this writer has read a data-disk copy or saved a record. */
  #mayMissCopy = true;

  constructor(path: string) {
    this.#path = path;
  }

  read(): ReadRecord {
    const { found } = this.#load();
    if (found.kind !== "read" || !isStored(found.value)) return found;
    const { revision: _, ...value } = found.value;
    return { kind: "read", value };
  }

  /** A data disk with a newer record has appeared since `read`, and no write has replaced that. */
  hasUnreadCopy(): boolean {
    const own = this.#revision;
    if (own === null || !this.#mayMissCopy) return false;
    const stored = readRecord(this.#path);
    if (stored.kind !== "read") return false;
    return readCopies(this.#path)
      .flatMap((copy) => (copy.kind === "read" ? [revisionOf(copy.value)] : []))
      .some((copy) => copy.series !== own.series && supersedes(copy, revisionOf(stored.value)));
  }

  /** Durable when it returns. Otherwise it throws the state disk's error. */
  write(value: object): void {
    const text = this.#begin(value);
    try {
      writeFileDurably(this.#path, padded(text));
    } catch (error) {
      runSync(this.#fallBack(value, text, error));
      return;
    }
    this.#onStateDisk();
  }

  /** Like `write`, without blocking the thread on a flush. */
  async writeAsync(value: object): Promise<void> {
    const text = this.#begin(value);
    await writeFileDurablyAsync(this.#path, padded(text)).then(
      () => this.#onStateDisk(),
      (error: unknown) => runAsync(this.#fallBack(value, text, error)),
    );
  }

  #load(): { readonly found: ReadRecord; readonly revision: Revision } {
    const own = readRecord(this.#path);
    const base = revisionOf(own.kind === "read" ? own.value : null);
    const copies = readCopies(this.#path);
    const [newest] = copies
      .flatMap((copy) => (copy.kind === "read" ? [copy.value] : []))
      .filter((copy) => own.kind !== "damaged" && supersedes(revisionOf(copy), base))
      .sort((a, b) => revisionOf(b).count - revisionOf(a).count);
    this.#hasCopy = copies.length > 0;
    this.#mayMissCopy = newest === undefined;
    this.#revision =
      newest === undefined
        ? { series: randomBytes(8).toString("hex"), parent: base.series, count: base.count }
        : revisionOf(newest);
    const found: ReadRecord = newest === undefined ? own : { kind: "read", value: newest };
    // A damaged copy may have been the newest.
    const damaged = copies.find(({ kind }) => kind === "damaged");
    return { found: damaged ?? found, revision: this.#revision };
  }

  #begin(value: object): string {
    diverted.delete(this.#path);
    const last = this.#revision ?? this.#load().revision;
    this.#revision = { ...last, count: last.count + 1 };
    return recordText({ ...value, revision: this.#revision });
  }

  *#fallBack(value: object, text: string, cause: unknown): FlushSteps {
    try {
      yield* writeThroughSpare(this.#path, text);
    } catch {
      return yield* this.#divert(value, cause);
    }
    this.#onStateDisk();
  }

  *#divert(value: object, cause: unknown): FlushSteps {
    this.#hasCopy = true;
    try {
      // A new revision, because the failed write may be readable without being durable.
      yield* writeCopy(this.#path, this.#begin(value));
    } catch {
      throw cause;
    }
    this.#mayMissCopy = false;
    diverted.set(this.#path, () => {
      // The agent and the data process both write `uncovered`.
      const { count } = new StateFile(this.#path).#load().revision;
      if (count > (this.#revision?.count ?? 0)) diverted.delete(this.#path);
      else this.write(value);
    });
  }

  #onStateDisk(): void {
    this.#revision &&= { ...this.#revision, parent: this.#revision.series };
    this.#mayMissCopy = false;
    reserveSpare(this.#path);
    if (this.#hasCopy) removeCopies(this.#path);
    this.#hasCopy = false;
  }
}
