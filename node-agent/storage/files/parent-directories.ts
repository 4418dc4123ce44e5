/**
 * The owners and modes of a single file's parent directories, kept in its store. A node that lacks
 * one of them needs these to create it, because a private directory often protects a readable file.
 */
import { type FileHandle, stat } from "node:fs/promises";
import { dirname } from "node:path";
import * as z from "zod/mini";
import {
  ANY_SIZE,
  type FileVersion,
  pathIn,
  readVersion,
  statOf,
  writeVersion,
} from "./file-version.ts";

const NAME = ".mirrorfarm-parents";

const Parents = z.record(z.string(), z.object({ uid: z.int(), gid: z.int(), mode: z.int() }));
/** By path. */
export type Parents = z.infer<typeof Parents>;

/** A file has been copied to this store at some time. */
export const hasParents = async (store: FileHandle): Promise<boolean> =>
  (await statOf(pathIn(store, NAME))) !== null;

export async function readParents(store: FileHandle): Promise<Parents> {
  const stored = await readVersion(store, NAME, ANY_SIZE);
  try {
    // Release 0.5.0 has appended the end of a large file to the list.
    return Parents.parse(JSON.parse(String(stored?.content).replace(/("mode":\d+\}\}).*/s, "$1")));
  } catch {
    return {};
  }
}

/** Call before `version` is written to the store. */
export async function writeParents(
  store: FileHandle,
  path: string,
  version: FileVersion,
): Promise<void> {
  const parents: Parents = {};
  for (let parent = dirname(path); parent !== "/"; parent = dirname(parent)) {
    const { uid, gid, mode } = await stat(parent);
    parents[parent] = { uid, gid, mode: mode & 0o7777 };
  }
  const content = Buffer.from(JSON.stringify(parents));
  const stored = await readVersion(store, NAME, ANY_SIZE);
  if (stored?.content.equals(content) !== true)
    await writeVersion(store, NAME, { content, stats: version.stats, digest: "" });
}
