/** The sorted lists of stamps (stamps.ts), which are files in the working directory. Each item ends with NUL. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, existsSync, readFileSync, renameSync } from "node:fs";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { parseStamp, type Stamp } from "#model/machine/adoption/stamps.ts";
import { syncDirectory, writeFileDurably } from "../../../platform/atomic-file.ts";
import { batchesOf, type Remote } from "../copier/copier.ts";
import type { Flags } from "../copier/file-flags.ts";
import type { FileReader } from "../copier/file-reader.ts";
import { ADOPT } from "../source/adoption.ts";
import { run } from "../source/views.ts";

/** Formats of find(1). The image's device number differs with each mount. */
export const KEY = { source: "%D.%i", image: "%i" };

export async function sortInto(list: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const child = spawn("bash", [ADOPT, "sort", list], { stdio: ["pipe", "ignore", "pipe"] });
  const [errors, closed] = [text(child.stderr), once(child, "close")];
  const failure = await pipeline(pieces, child.stdin).catch((error: unknown) => error);
  const [code] = await closed;
  if (code !== 0) throw new Error(`cannot sort the list of files: ${(await errors).trim()}`);
  if (failure !== undefined) throw failure;
}

/** Lists all files but those below a path that matches `skipped`. */
export async function scan(
  reader: Remote<FileReader>,
  key: string,
  skipped: string | null,
  list: string,
): Promise<void> {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for (let piece = await reader.continueList(); piece; piece = await reader.continueList())
      yield piece;
  }
  await reader.beginList(key, skipped);
  await sortInto(list, pieces());
}

export function* readList(list: string): Generator<string> {
  const content = existsSync(list) ? readFileSync(list) : Buffer.of();
  for (let at = 0, end = content.indexOf(0); end >= 0; at = end + 1, end = content.indexOf(0, at))
    yield content.toString("latin1", at, end);
}

export function readStamps(list: string): IteratorObject<Stamp> {
  if (!existsSync(list)) throw new Error(`the list ${list} is missing`);
  return readList(list).map(parseStamp);
}

export async function* piecesOf(items: Iterable<string>): AsyncGenerator<Buffer> {
  for (const batch of batchesOf(items)) yield Buffer.from(`${batch.join("\0")}\0`, "latin1");
}

export const writeList = (list: string, items: Iterable<string>): Promise<void> =>
  pipeline(piecesOf(items), createWriteStream(list));

/** Gives a complete list its name, durably. */
export async function commitList(from: string, to: string): Promise<void> {
  await run("sync", from);
  renameSync(from, to);
  syncDirectory(".");
}

export const loadFlags = (list: string): Flags =>
  new Map(existsSync(list) ? JSON.parse(readFileSync(list, "utf8")) : []);

export const saveFlags = (list: string, flags: Flags): void =>
  writeFileDurably(list, JSON.stringify([...flags]));
