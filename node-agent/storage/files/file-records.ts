/** The locations of a single file's store and record in the state directory. */
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { open, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import * as z from "zod/mini";
import { type FileRecord, isOwnVersion } from "#model/directories/single-file.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { fileOfStore, storeOf } from "../../platform/file-stores.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { mountPointOf } from "../directories/facts.ts";
import { forgetDirectory } from "../directories/records.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { ANY_SIZE, nullIfMissing, readVersion } from "./file-version.ts";
import { setAside } from "./set-aside.ts";

const Digest = z.nullable(z.string());
const Stored = z.object({
  path: z.string(),
  /** Of the file's disk. */
  mountPoint: z.string(),
  role: z.enum(["seed", "primary", "standby"]),
  agreed: Digest,
  pending: z.optional(Digest),
});
export type StoredFileRecord = FileRecord & { readonly path: string; readonly mountPoint: string };

const RECORD_NAME = /^file-[0-9a-f]{16}\.json$/;

const recordPath = (folder: string, path: string): string =>
  join(folder, `file-${createHash("sha256").update(path).digest("hex").slice(0, 16)}.json`);

function read(file: string): StoredFileRecord | null {
  const found = readRecord(file);
  return (found.kind === "read" && Stored.safeParse(found.value).data) || null;
}

/** Null if it is missing or damaged. `folder` is the module's folder in the state directory. */
export const readFileRecord = (folder: string, path: string): StoredFileRecord | null =>
  read(recordPath(folder, path));

export const writeFileRecord = (folder: string, record: StoredFileRecord): Promise<void> =>
  writeRecordAsync(recordPath(folder, record.path), record);

export function createStore(folder: string, path: string): void {
  mkdirSync(storeOf(folder, path), { recursive: true, mode: 0o700 });
}

/** The mount point of the disk that the path leads to now, even if its directory is missing. */
export async function diskOf(path: string): Promise<string> {
  for (let parent = dirname(path); ; parent = dirname(parent)) {
    const resolved = await realpath(parent).catch(() => null);
    if (resolved !== null) return mountPointOf(resolved);
  }
}

/**
 * After a restore, the store wins even if it holds the version that the file was changed from.
 * On a new machine, this record is also the only evidence that the path is a file.
 */
export async function preferStore(folder: string, directory: string): Promise<void> {
  const path = fileOfStore(folder, directory);
  if (path === null) return;
  const record = readFileRecord(folder, path) ?? {
    path,
    mountPoint: await diskOf(path),
    agreed: null,
  };
  await writeFileRecord(folder, { ...record, role: "standby" });
}

export const recordedFiles = (folder: string): StoredFileRecord[] =>
  readdirSync(folder).flatMap((name) => (RECORD_NAME.test(name) && read(join(folder, name))) || []);

/** Deletes the stores and records of the module's other files. The files themselves stay. */
export async function forgetFilesExcept(folder: string, kept: readonly string[]): Promise<void> {
  for (const record of recordedFiles(folder)) {
    if (kept.includes(record.path)) continue;
    const store = storeOf(folder, record.path);
    // Otherwise a version that lists the file again would find its store replaced on both nodes.
    forgetDirectory(folder, store);
    // Another module may replicate the file by now.
    if (findOwnMount(readMounts(), store) === null) await deleteStore(folder, record);
    rmSync(recordPath(folder, record.path));
  }
}

/** A version that never reached the file may exist nowhere else. */
async function deleteStore(folder: string, record: StoredFileRecord): Promise<void> {
  const store = storeOf(folder, record.path);
  await using directory = await open(store).catch(nullIfMissing);
  const stored = await readVersion(directory, basename(record.path), ANY_SIZE);
  if (stored !== null && !isOwnVersion(record, stored.digest))
    await setAside(folder, record.path, stored, false);
  rmSync(store, { recursive: true, force: true });
}
