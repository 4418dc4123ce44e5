/** Describes a tree as a list of entries, and stores such lists compressed, in constant memory. */
import { closeSync, openSync, readSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Position } from "../archive/replay.ts";
import type { FileId } from "../operation.ts";
import type { TreeEntry } from "../tree/entries.ts";
import type { InodeId } from "../undo/inodes.ts";

const BATCH_LENGTH = 256 * 1024;

/** The records of a log that change one file under one id. */
export type Span = {
  readonly log: string;
  /** The log's number on the way from the base. */
  readonly order: number;
  readonly fileId: FileId;
  readonly first: Position;
  readonly last: Position;
};

/** A file in a *base* (restore-sets.ts), overlaid with the pages that undo logs have saved. */
export type Content = {
  readonly base: string;
  readonly path: string;
  /** Detects a change of a file that is not ours. */
  readonly stamp?: string | undefined;
  /** The archive's changes, which precede `logs`. */
  readonly spans?: readonly Span[];
  /** With `spans`, the file in the base. Absent, with an empty `path`, if the archive has created it. */
  readonly original?: { readonly sizeBytes: number; readonly isSparse: boolean } | undefined;
  /** Oldest first. */
  readonly logs?: readonly (readonly [base: string, inode: InodeId])[];
};

export type Entry = TreeEntry & {
  readonly content?: Content | undefined;
  /** A directory of which the list has only some entries. A restore leaves it and its others alone. */
  readonly isPartial?: boolean | undefined;
  /** In a partial directory: these names are absent unless the list has them. */
  readonly covers?: readonly string[] | undefined;
};
export type FileEntry = Entry & { readonly content: Content };

export const logBase = (log: string): string => `log:${log}`;

/** All that is needed to read the content. */
export const basesOf = ({ base, spans = [], logs = [] }: Content): string[] => [
  base,
  ...spans.map(({ log }) => logBase(log)),
  ...logs.map(([other]) => other),
];

/** The file is a sequence of gzipped JSON arrays, each after its 32-bit length. */
export class ListWriter<T> implements Disposable {
  readonly #fd: number;
  #batch: string[] = [];
  #length = 0;

  constructor(path: string) {
    this.#fd = openSync(path, "w", 0o600);
  }

  add(item: T): void {
    const json = JSON.stringify(item);
    this.#batch.push(json);
    this.#length += json.length;
    if (this.#length >= BATCH_LENGTH) this.flush();
  }

  flush(): void {
    const block = Buffer.concat([Buffer.alloc(4), gzipSync(`[${this.#batch}]`, { level: 3 })]);
    block.writeUInt32LE(block.length - 4);
    writeFileSync(this.#fd, block);
    [this.#batch, this.#length] = [[], 0];
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

export function* readList<T>(path: string): Generator<T> {
  const fd = openSync(path, "r");
  try {
    for (const header = Buffer.alloc(4); readSync(fd, header) > 0;) {
      const block = Buffer.alloc(header.readUInt32LE());
      readSync(fd, block);
      yield* JSON.parse(String(gunzipSync(block)));
    }
  } finally {
    closeSync(fd);
  }
}
