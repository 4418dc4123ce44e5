/** Leads a restore from a base to a later time. Every segment is checked before any file changes. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import * as z from "zod/mini";
import type { Logs } from "#model/backup/archive-logs.ts";
import { assert } from "#model/shared/assert.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { exactUtcText } from "#model/shared/utc-text.ts";
import { IN_BACKGROUND } from "../../platform/helper-priority.ts";
import { SegmentReader, segmentPath, type Trailer } from "../../storage/archive/segment.ts";
import type { FurtherChanges, Progress } from "../../storage/restore/origin.ts";
import type { ReplayTask } from "../../storage/restore/replay-main.ts";
import { replayText } from "../../storage/restore/replay-step.ts";
import { requireSpace } from "../../storage/restore/restore-disk.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";
import type { Restic } from "./restic.ts";
import { hasCause } from "./restic-error.ts";
import type { StoredLog } from "./stored-logs.ts";

const PLAN = "plan.json";
const READS_MAX = 3;
const REPLAY_MS_MAX = 48 * 3_600_000;
const ListedFile = z.object({
  type: z.literal("file"),
  path: z.string(),
  size: z.number(),
  mtime: z.string(),
});

/** The segments of `log` that a restore needs. */
type Selection = { readonly log: StoredLog; readonly count: number; readonly bytes: number };

function pathTo(logs: Logs<StoredLog>, backup: StoredBackup, atMs: number): StoredLog[] {
  const path = logs.pathTo(backup.log, atMs);
  if (path !== null) return path;
  const window = logs.windowOf(backup.log);
  const covered = window
    ? `only ${exactUtcText(window.fromMs)} to ${exactUtcText(window.toMs)}`
    : "nothing";
  throw new Error(
    `${exactUtcText(atMs)} is not restorable: from backup ${backup.id}, the archive covers ${covered}`,
  );
}

/** A segment's mtime is the second in which it ends. */
async function select(
  { restic }: BackupRepository,
  log: StoredLog,
  atMs: number,
): Promise<Selection> {
  if (log.toMs <= atMs) return { log, count: log.segments, bytes: log.storedBytes };
  let [count, bytes, largestBytes] = [0, 0, 0];
  const onLine = (line: string): void => {
    const file = ListedFile.safeParse(JSON.parse(line)).data;
    if (file === undefined) return;
    largestBytes = Math.max(largestBytes, file.size);
    if (Date.parse(file.mtime) >= atMs) return;
    count += 1;
    bytes += file.size;
  };
  await restic.run(["ls", "--no-lock", "--json", log.snapshotId], { onLine });
  return { log, count: Math.min(count + 1, log.segments), bytes: bytes + largestBytes };
}

async function downloadLog(
  restic: Restic,
  log: StoredLog,
  count: number,
  folder: string,
): Promise<string[]> {
  const paths = Array.from({ length: count }, (_, number) => segmentPath(log.id, number));
  const lastFolder = join(paths.at(-1) ?? "", "..");
  const patterns = new Set(
    paths.map((path) => (join(path, "..") === lastFolder ? path : join(path, ".."))),
  );
  const included = count === log.segments ? [] : [...patterns].map((path) => `--include=/${path}`);
  const target = join(folder, log.id);
  // A lock would keep the primary from deleting superseded uploads, and would fail while it does.
  await restic.restore(log.snapshotId, ["--no-lock", `--target=${target}`, ...included]);
  return paths.map((path) => join(log.id, path));
}

async function download(
  repository: BackupRepository,
  logs: readonly StoredLog[],
  atMs: number,
  folder: string,
  onProgress: Progress,
): Promise<void> {
  const selections: Selection[] = [];
  for (const log of logs) selections.push(await select(repository, log, atMs));
  const totalBytes = selections.reduce((sum, { bytes }) => sum + bytes, 0);
  const path = "the archive";
  await requireSpace([{ path, root: folder }], new Map([[path, totalBytes]]));
  const plan = { untilMs: atMs, segments: [] as string[] };
  let [doneBytes, reachedMs] = [0, 0];
  for (const selection of selections) {
    onProgress(`Downloading the archive: ${bytesText(doneBytes)} of ${bytesText(totalBytes)}`);
    for (const path of await downloadLog(
      repository.restic,
      selection.log,
      selection.count,
      folder,
    )) {
      reachedMs = (await SegmentReader.check(join(folder, path))).toMs;
      plan.segments.push(path);
    }
    doneBytes += selection.bytes;
  }
  if (reachedMs < atMs) throw new Error(`the archive ends early, at ${exactUtcText(reachedMs)}`);
  await writeFile(join(folder, PLAN), JSON.stringify(plan));
}

/** A log's first segment is short. */
async function firstTrailer({ restic }: BackupRepository, log: StoredLog): Promise<Trailer> {
  await using scratch = await mkdtempDisposable(join(await restic.scratch(""), "run-"));
  const [path = ""] = await downloadLog(restic, log, 1, scratch.path);
  return await SegmentReader.check(join(scratch.path, path));
}

/** A child process, so that a hung disk cannot block the agent's exit. */
async function runReplay(task: ReplayTask, onLine: Progress): Promise<number> {
  const program = fileURLToPath(new URL("../../storage/restore/replay-main.ts", import.meta.url));
  const command = [...IN_BACKGROUND, process.execPath, program, JSON.stringify(task)];
  const child = spawn("nice", command, {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: REPLAY_MS_MAX,
  });
  let error = "";
  let names = 0;
  createInterface(child.stdout).on("line", (line) => {
    if (line.startsWith("names ")) names = Number(line.split(" ")[1]);
    else onLine(line);
  });
  createInterface(child.stderr).on("line", (line) => {
    error ||= line;
  });
  const [code, signal] = await once(child, "close");
  if (code !== 0) throw new Error(error || `the replay ended with ${signal ?? code}`);
  return names;
}

/** Rejects unless the archive leads from `backup` to `atMs` without a gap. */
export async function archivedChanges(
  repository: BackupRepository,
  backup: StoredBackup,
  atMs: number,
  listed: Logs<StoredLog>,
): Promise<FurtherChanges> {
  let logs = listed;
  // The primary may delete a superseded upload, or repack its data, between a listing and a read.
  const withRetries = async <T>(read: (path: StoredLog[]) => Promise<T>): Promise<T> => {
    for (let tries = 1; ; tries += 1) {
      try {
        return await read(pathTo(logs, backup, atMs));
      } catch (error) {
        if (tries === READS_MAX || !(hasCause(error, "damaged") || hasCause(error, "other")))
          throw error;
        ({ logs } = await repository.list());
      }
    }
  };
  const reading: typeof withRetries = (read) =>
    repository.reportingDamage(backup, withRetries(read));
  const { directories } = await reading(([first]) => {
    assert(first !== undefined, "a path has a log");
    return firstTrailer(repository, first);
  });
  return {
    name: `The data of ${exactUtcText(atMs)} (backup ${backup.id} and the archive)`,
    paths: directories,
    untilMs: atMs,
    logs: pathTo(logs, backup, atMs).map(({ id, segments }) => ({ id, segments })),
    download: (folder, onProgress) =>
      reading((path) => download(repository, path, atMs, folder, onProgress)),
    apply: (folder, roots, onProgress) =>
      runReplay({ folder, plan: PLAN, roots }, (line) => onProgress(replayText(Number(line)))),
  };
}
