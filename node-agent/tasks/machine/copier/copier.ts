/** Copies chosen files from one end to another. Either end may be on another host. */
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import type { Stamp } from "#model/machine/adoption/stamps.ts";
import type { Flags } from "./file-flags.ts";
import type { FileReader } from "./file-reader.ts";
import type { FileWriter, Placed } from "./file-writer.ts";
import { DIGESTS_BYTES, WINDOW_BYTES } from "./windows.ts";

const BATCH_FILES = 256;
/** Requests that overlap, so that neither end waits for the network. */
const CONCURRENCY = 4;
/** Covers 256 GiB of busy files. The digests of others are computed from their copies each time. */
const KEPT_WINDOWS_MAX = 65_536;
const ATTEMPTS_MAX = 3;
const KEY_BYTES = 32;

/** An object's methods, which may be local or remote. */
export type Remote<T> = {
  readonly [Name in keyof T]: T[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Awaited<Result> | Promise<Awaited<Result>>
    : never;
};

export type End = { readonly reader: Remote<FileReader>; readonly writer: Remote<FileWriter> };

/** `key` ends with the inode that the names had. See `Placed` for the rest. */
export type Wanted = Pick<Placed, "names" | "isSame"> & {
  readonly type: string;
  readonly key: string;
};

type Keyed = Placed & Pick<Wanted, "key">;

export type CopyResult = {
  writtenBytes: number;
  /** Of the paths that have any. */
  readonly flags: Flags;
  /** The keys of the files of which a name has vanished or been replaced since their stamps were taken. */
  readonly missed: Set<string>;
  /** The inode from which each directory has got its attributes. */
  readonly directories: Map<string, string | undefined>;
};

/** Whether the copy may differ from the file that has this stamp. */
export const isMissed = (
  { missed, directories }: CopyResult,
  { type, key, path }: Stamp,
): boolean =>
  type === "d" ? directories.has(path) && directories.get(path) !== inodeIn(key) : missed.has(key);

/** It yields to the event loop, which two local ends never would. */
async function forEach<T>(items: Iterable<T>, work: (item: T) => Promise<void>): Promise<void> {
  const running = new Set<Promise<void>>();
  const run = (item: T): Promise<void> => {
    const done = setImmediate().then(() => work(item));
    running.add(done);
    return done.finally(() => running.delete(done));
  };
  try {
    await Readable.from(items).forEach(run, { concurrency: CONCURRENCY });
  } finally {
    await Promise.allSettled(running);
  }
}

export function* batchesOf<T>(items: Iterable<T>): Generator<T[]> {
  let batch: T[] = [];
  for (const item of items) {
    if (batch.push(item) < BATCH_FILES) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}

export class Copier {
  readonly #from: End;
  readonly #to: End;
  /** By the stamp of a copy. */
  readonly #digests = new Map<string, Map<number, Uint8Array>>();
  #keptWindows = 0;

  private constructor(from: End, to: End) {
    this.#from = from;
    this.#to = to;
  }

  static async open(from: End, to: End): Promise<Copier> {
    const key = randomBytes(KEY_BYTES);
    await Promise.all([from, to].map(({ reader }) => reader.useKey(key)));
    return new Copier(from, to);
  }

  /** `directories` get their attributes last. It is read only once all files have been. */
  async copy(files: Iterable<Wanted>, directories: Iterable<string>): Promise<CopyResult> {
    const result: CopyResult = {
      writtenBytes: 0,
      flags: new Map(),
      missed: new Set(),
      directories: new Map(),
    };
    await forEach(batchesOf(files), (batch) => this.#copyFiles(batch, result));
    await forEach(batchesOf(directories), async (paths) => {
      const found = await this.#from.reader.describe(paths.map((path) => [path, "d"]));
      const present = paths.flatMap((path, index) => {
        const one = found[index];
        if (one?.flags) result.flags.set(path, one.flags);
        result.directories.set(path, one?.inode);
        return one ? [[path, one.meta] as const] : [];
      });
      await this.#to.writer.setDirectories(present);
    });
    return result;
  }

  async #copyFiles(batch: readonly Wanted[], result: CopyResult, attempt = 1): Promise<void> {
    const found = await this.#from.reader.describe(
      batch.map(({ names: [path = ""], type }) => [path, type]),
    );
    const [placed, vanished, again]: [Keyed[], string[], Wanted[]] = [[], [], []];
    const repeat = ({ type, key, names }: Wanted): unknown =>
      again.push(...names.map((path) => ({ type, key, names: [path], isSame: false })));
    for (const [index, wanted] of batch.entries()) {
      const [one, { key, names, isSame }] = [found[index] ?? null, wanted];
      const isExpected = one?.inode === inodeIn(key);
      if (!isExpected) result.missed.add(key);
      if (!isExpected && names.length > 1) repeat(wanted);
      else if (one === null) vanished.push(...names);
      else placed.push({ ...one, key, names, isSame: isSame && isExpected });
    }
    for (const { names, flags } of placed)
      if (flags !== 0) for (const path of names) result.flags.set(path, flags);
    await this.#to.writer.remove(vanished);
    const bytes = await this.#to.writer.put(placed.filter(({ windows }) => !windows));
    result.writtenBytes += bytes;
    // No pass follows the last one, to complete a file that was replaced while it was read.
    for (const one of placed)
      if (one.windows && !(await this.#copyWindows(one, result)) && attempt < ATTEMPTS_MAX)
        repeat({ ...one, type: "f" });
    if (again.length > 0) await this.#copyFiles(again, result, attempt + 1);
  }

  /** Returns whether the copy is complete. */
  async #copyWindows({ windows = [], key, ...one }: Keyed, result: CopyResult): Promise<boolean> {
    const [from, to, [path = ""]] = [this.#from, this.#to, one.names];
    const draft = await to.writer.begin({ ...one, windows });
    const [known, digests] = [this.#take(draft.stamp), new Map<number, Uint8Array>()];
    const knownOf = async (index: number): Promise<Uint8Array | null> => {
      if (draft.isEmpty) return null;
      // A truncation may have changed the last window.
      const isWhole = (index + 1) * WINDOW_BYTES <= one.meta.sizeBytes;
      const kept = isWhole ? known?.get(index) : undefined;
      return kept ?? (await to.reader.digests(draft.at, index)) ?? new Uint8Array(DIGESTS_BYTES);
    };
    let isComplete = true;
    await forEach(windows, async (index) => {
      const window = await from.reader.readWindow(path, one, index, await knownOf(index));
      if (window === null) isComplete = false;
      if (window === null) return;
      // A view would keep its whole message in memory.
      if (window.digests) digests.set(index, Uint8Array.from(window.digests));
      const bytes = await to.writer.write(one, draft, window);
      result.writtenBytes += bytes;
    });
    const stamp = await to.writer.finish(one, draft);
    if (!isComplete) result.missed.add(key);
    else if (digests.size > 1 && this.#keptWindows + digests.size <= KEPT_WINDOWS_MAX) {
      this.#digests.set(stamp, digests);
      this.#keptWindows += digests.size;
    }
    return isComplete;
  }

  #take(stamp: string): ReadonlyMap<number, Uint8Array> | undefined {
    const digests = this.#digests.get(stamp);
    this.#digests.delete(stamp);
    this.#keptWindows -= digests?.size ?? 0;
    return digests;
  }
}

const inodeIn = (key: string): string => key.slice(key.lastIndexOf(".") + 1);
