/** Reads any part of one file as the archive has changed it, without a copy of the file's base. */
import { relative } from "node:path";
import { isWithin } from "../fuse/mount-table.ts";
import type { ReadOriginal } from "../scratch/scratch-content.ts";
import { readAt } from "../tree/content.ts";
import { NO_PATH, pathKey } from "../tree/tree.ts";
import { isZero, writePart } from "./delta-pages.ts";
import type { ReplayedTrees } from "./delta-replay.ts";
import { SourceReader } from "./delta-source.ts";
import { assembleChanges } from "./replayed-content.ts";
import type { Entry } from "./tree-list.ts";

export type ReplayedFile = { readonly sizeBytes: number; readonly read: ReadOriginal };

/** An empty file. It receives the last version of each changed byte, unless that is zero. */
export type ChangeStore = { readonly fd: number; beforeWrite(bytes: number): void };

function entryAt(source: SourceReader, trees: ReplayedTrees, path: string): Entry | undefined {
  const directory = trees.directories.find((one) => isWithin(path, one.path));
  if (directory === undefined) return undefined;
  const inside = pathKey(Buffer.from(relative(directory.path, path)));
  return source.entries(directory.source, () => false).find((entry) => entry.path === inside);
}

/** Null if `path` is no regular file. The base stays open until the process ends. */
export async function openReplayed(
  trees: ReplayedTrees,
  path: string,
  { fd, beforeWrite }: ChangeStore,
): Promise<ReplayedFile | null> {
  const source = new SourceReader(trees.bases);
  const entry = entryAt(source, trees, path);
  if (entry?.content === undefined) return null;
  const { sizeBytes } = entry.meta;
  const isAsInBase = entry.content.spans === undefined;
  const original = isAsInBase ? { sizeBytes, isSparse: false } : entry.content.original;
  const content = { ...entry.content, original };
  const { done, baseBytes } = await assembleChanges(source, {
    entry: { ...entry, content },
    accept(offsetBytes, bytes) {
      if (isZero(bytes)) return;
      beforeWrite(bytes.length);
      writePart(fd, offsetBytes, bytes, true);
    },
  });
  const base = baseBytes === 0 ? null : source.open({ base: content.base, path: content.path });
  const read: ReadOriginal = (offsetBytes, into) => {
    into.fill(0, readAt(fd, into, offsetBytes, NO_PATH));
    const endBytes = Math.min(offsetBytes + into.length, baseBytes);
    for (const [from, to] of done.missing(offsetBytes, endBytes))
      base?.read(from, into.subarray(from - offsetBytes, to - offsetBytes));
    return into.length;
  };
  return { sizeBytes, read };
}
