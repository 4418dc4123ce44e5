/** Restores large sparse files one by one, because `restic restore` needs room for their holes. */
import { lstat, mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { createGunzip } from "node:zlib";
import * as z from "zod/mini";
import { exists, keepingMtime } from "../../storage/restore/restore-disk.ts";
import type { Restic } from "./restic.ts";

/** Limited, because each file adds an argument to `restic restore` and needs its own restic run. */
const FILES_MAX = 256;

const SparseFile = z.object({ path: z.string(), sizeBytes: z.number(), holeBytes: z.number() });
export type SparseFile = z.infer<typeof SparseFile>;

/** The entries of a supplement that save the most space. */
export async function largeSparseFiles(supplement: Buffer): Promise<SparseFile[]> {
  const files: SparseFile[] = [];
  for await (const line of createInterface(createGunzip().end(supplement))) {
    if (!line.includes('"holeBytes":')) continue;
    const entry = SparseFile.parse(JSON.parse(line));
    files.push({ ...entry, path: resolve("/", String(Buffer.from(entry.path, "latin1"))) });
  }
  return files.sort((a, b) => b.holeBytes - a.holeBytes).slice(0, FILES_MAX);
}

/** Only root may have access to `target`. The supplement sets the file's attributes afterwards. */
export async function restoreSparseFile(
  restic: Restic,
  snapshotId: string,
  target: string,
  { path, sizeBytes }: SparseFile,
): Promise<void> {
  let parent = "/";
  for (const name of dirname(path).split("/").filter(Boolean)) {
    parent = join(parent, name);
    // restic creates no parents if this is the only path. They are private, as they may protect it.
    if (!(await exists(join(target, parent)))) await mkdir(join(target, parent), 0o700);
    if (!(await lstat(join(target, parent))).isDirectory())
      throw new Error(`${parent} is not a directory in the backup`);
  }
  const to = join(target, path);
  await keepingMtime(Buffer.from(dirname(to)), () => writeFile(to, "", { flag: "wx" }));
  // Unlike a pipeline, `exec` keeps restic as the child process that the agent monitors and stops.
  const wrapper = ["bash", "--norc", "-c", 'exec "$@" > >(cp --sparse=always /dev/stdin "$0")', to];
  let copyError: string | undefined;
  const onWarning = (line: string): void => {
    if (line.startsWith("cp: ")) copyError = line.split(": ").at(-1);
  };
  await restic
    .run(["dump", "--no-lock", snapshotId, path], { wrapper, onWarning })
    .catch((error: unknown) => copyError ?? Promise.reject(error));
  if (copyError !== undefined || (await lstat(to)).size !== sizeBytes)
    throw new Error(`cannot restore ${path}: ${copyError ?? "the copy is incomplete"}`);
}
