/**
 * Moves segments from the spool to the repository. Each upload contains its whole log, so the
 * number of snapshots does not grow with time. An uploaded segment stays behind as a *placeholder*:
 * a file without blocks, whose size and mtime make restic reuse the previous upload's content.
 */
import * as fs from "node:fs/promises";
import { dirname, join } from "node:path";
import * as z from "zod/mini";
import type { LogSummary } from "#model/backup/archive-logs.ts";
import type { SegmentId } from "#model/backup/stranded-logs.ts";
import { spareOf } from "../../platform/linux/disk-space.ts";
import {
  DamagedSegment,
  LOG_FOLDER,
  SEGMENT_NAME,
  SegmentReader,
  segmentName,
  segmentPath,
} from "../../storage/archive/segment.ts";
import type { Restic } from "./restic.ts";
import { hasCause } from "./restic-error.ts";
import { logTags, type StoredLog } from "./stored-logs.ts";

const STALL_MS = 60_000;
/** A segment ends with the block that takes it beyond 64 MiB. */
const RECEIVED_BYTES_MAX = 80 * 1024 * 1024;

const Summary = z.object({
  snapshot_id: z.string(),
  files_new: z.number(),
  files_unmodified: z.number(),
});

/** The log cannot be continued in this repository. */
export class BrokenLog extends Error {}

/** restic may have saved the zeros of a placeholder in place of a segment. */
export class LostSegments extends BrokenLog {
  constructor(id: string) {
    super(`earlier segments of log ${id} are missing`);
  }
}

/** How restic reports a file whose content it cannot take from the previous snapshot. */
const isUnusableParent = (error: unknown): boolean =>
  hasCause(error, "damaged") || (hasCause(error, "other") && error.detail.includes('"archival"'));

export type SpooledLog = { readonly id: string; readonly numbers: readonly number[] };

export class Spool {
  readonly segmentFolder: string;
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    this.segmentFolder = join(folder, "spool");
  }

  /** Oldest first. */
  async pending(): Promise<SpooledLog[]> {
    const logs = new Map<string, { id: string; numbers: number[]; atMs: number }>();
    for (const name of (await namesIn(this.segmentFolder)).sort()) {
      const [, id, number] = SEGMENT_NAME.exec(name) ?? [];
      if (id === undefined) continue;
      const log = logs.get(id) ?? {
        id,
        numbers: [],
        atMs: (await fs.stat(join(this.segmentFolder, name))).mtimeMs,
      };
      log.numbers.push(Number(number));
      logs.set(id, log);
    }
    return [...logs.values()].sort((a, b) => a.atMs - b.atMs);
  }

  /** Resolves with the log as it is stored now. After `BrokenLog`, call `discard`. */
  async upload(
    target: { readonly restic: Restic; readonly moduleId: string; readonly nodeId: string },
    { id, numbers }: SpooledLog,
    stored: StoredLog | undefined,
  ): Promise<StoredLog | undefined> {
    if (stored?.isDamaged) throw new BrokenLog(`log ${id} is damaged`);
    const storedCount = stored?.segments ?? 0;
    if (stored === undefined && numbers[0] !== 0)
      throw new BrokenLog(
        `the start of log ${id} is missing from this repository, as after a change of the target`,
      );
    const added = numbers.filter((number) => number >= storedCount);
    let summary: LogSummary | undefined;
    let broken: BrokenLog | undefined;
    try {
      for (const [index, number] of added.entries()) {
        if (number !== storedCount + index)
          throw new BrokenLog(`segment ${storedCount + index} of log ${id} is missing`);
        summary = await this.#stage(id, number);
      }
    } catch (error) {
      if (!(error instanceof BrokenLog)) throw error;
      broken = error;
    }
    // The segments before a bad one still lengthen the window.
    const result = summary && (await this.#save(target, summary, stored));
    if (broken !== undefined) throw broken;
    for (const number of numbers) await this.#replaceWithPlaceholder(id, number);
    return result ?? stored;
  }

  /** Adds a segment of the peer's log, which is then uploaded like one of this node's. */
  async receive({ id, number }: SegmentId, content: AsyncIterable<Buffer>): Promise<void> {
    await fs.mkdir(this.segmentFolder, { recursive: true, mode: 0o700 });
    if (spareOf(await fs.statfs(this.segmentFolder)) < RECEIVED_BYTES_MAX)
      throw new Error("the state disk has no room for a segment");
    const path = join(this.#folder, "received");
    await using _partial = { [Symbol.asyncDispose]: () => remove(path) };
    await fs.writeFile(path, content, { mode: 0o600, flush: true });
    await fs.rename(path, this.#spooled(id, number));
  }

  async discard({ id, numbers }: SpooledLog): Promise<void> {
    await remove(this.#logFolder(id));
    for (const number of numbers) await remove(this.#spooled(id, number));
  }

  /** Removes the placeholders of all other logs, which must not grow again. */
  async keepOnly(ids: readonly string[]): Promise<void> {
    for (const id of await namesIn(this.#logFolder("")))
      if (!ids.includes(id)) await remove(this.#logFolder(id));
  }

  clear(): Promise<void> {
    return remove(this.#folder);
  }

  /** The segment stays in the spool until it is uploaded, so that it counts toward the limit. */
  async #stage(id: string, number: number): Promise<LogSummary> {
    const source = this.#spooled(id, number);
    const summary = await SegmentReader.check(source).catch((error: unknown) => {
      throw error instanceof DamagedSegment ? new BrokenLog(error.message) : error;
    });
    const path = join(this.#logFolder(id), segmentPath(id, number));
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await remove(path);
    await fs.link(source, path);
    // A restore selects segments by this time.
    const seconds = Math.floor(summary.toMs / 1000);
    await fs.utimes(path, seconds, seconds);
    return summary;
  }

  async #save(
    { restic, moduleId, nodeId }: Parameters<Spool["upload"]>[0],
    summary: LogSummary,
    stored: StoredLog | undefined,
  ): Promise<StoredLog> {
    const storedCount = stored?.segments ?? 0;
    // The snapshot's tags claim every segment, and an append-only target cannot delete it again.
    const folder = this.#logFolder(summary.id);
    const present = new Set(await fs.readdir(folder, { recursive: true }));
    for (let number = 0; number < storedCount; number += 1) {
      if (!present.has(segmentPath(summary.id, number)))
        throw new BrokenLog(`earlier segments of log ${summary.id} are missing from the spool`);
    }
    const output = await restic
      .run(
        [
          ...["backup", "--json", "--quiet", "--ignore-inode", `--host=${nodeId}`],
          ...logTags(moduleId, summary).map((tag) => `--tag=${tag}`),
          stored === undefined ? "--force" : `--parent=${stored.snapshotId}`,
          LOG_FOLDER,
        ],
        { cwd: folder, stallMs: STALL_MS, isSerial: true },
      )
      .catch((error: unknown) => {
        throw stored && isUnusableParent(error) ? new LostSegments(summary.id) : error;
      });
    const saved = Summary.parse(JSON.parse(/\{.*"summary".*\}/.exec(String(output))?.[0] ?? "{}"));
    const addedCount = summary.segments - storedCount;
    if (saved.files_unmodified === storedCount && saved.files_new === addedCount)
      return { ...summary, snapshotId: saved.snapshot_id };
    throw new LostSegments(summary.id);
  }

  async #replaceWithPlaceholder(id: string, number: number): Promise<void> {
    const source = this.#spooled(id, number);
    const { size, mtime } = await fs.stat(source);
    const path = join(this.#logFolder(id), segmentPath(id, number));
    const placeholder = join(this.#logFolder(id), "placeholder");
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await fs.writeFile(placeholder, "", { mode: 0o600 });
    await fs.truncate(placeholder, size);
    await fs.utimes(placeholder, mtime, mtime);
    await fs.rename(placeholder, path);
    await fs.rm(source);
  }

  #spooled(id: string, number: number): string {
    return join(this.segmentFolder, segmentName(id, number));
  }

  #logFolder(id: string): string {
    return join(this.#folder, "logs", id);
  }
}

const remove = (path: string): Promise<void> => fs.rm(path, { recursive: true, force: true });

const namesIn = (folder: string): Promise<string[]> =>
  fs.readdir(folder).catch((error) => (error.code === "ENOENT" ? [] : Promise.reject(error)));
