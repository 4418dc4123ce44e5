/** restic's local files: its packs, and its cache of metadata, which it neither flushes nor limits. */
import { access, constants, rm, statfs } from "node:fs/promises";
import { freemem } from "node:os";
import { join } from "node:path";
import { programOutput } from "../../platform/exec-file.ts";

const MIB = 1024 * 1024;
/** A cache of this size is cheap to download again. */
const SMALL_BYTES = 16 * MIB;
const KEPT_BYTES_MAX = 1024 * MIB;
const FREE_BYTES_MIN = 1024 * MIB;

/**
 * A backup assembles its packs in unnamed files, about 100 MiB at a time. On the state disk, they
 * would add the whole upload to that disk's writes.
 */
export const SHARED_MEMORY = "/dev/shm";

export async function hasSpareMemory(): Promise<boolean> {
  const shared = await access(SHARED_MEMORY, constants.W_OK).then(
    () => statfs(SHARED_MEMORY),
    () => null,
  );
  return shared !== null && Math.min(freemem(), shared.bavail * shared.bsize) >= FREE_BYTES_MIN;
}

const remove = (path: string): Promise<void> =>
  rm(path, { recursive: true, force: true }).catch(() => undefined);

const sizeOf = (path: string): Promise<number> =>
  programOutput("du", ["-sB1", path], { timeout: 60_000 }).then(
    (stdout) => Number.parseInt(stdout, 10),
    () => 0,
  );

export class ResticCache {
  readonly path: string;
  readonly #folder: string;
  /** Whether the current task has downloaded everything in the cache. */
  isFresh = false;

  constructor(folder: string, name: string) {
    this.#folder = folder;
    this.path = join(folder, "cache", name);
  }

  async clear(): Promise<void> {
    await remove(this.path);
    this.isFresh = true;
  }

  async isSmall(): Promise<boolean> {
    return (await sizeOf(this.path)) <= SMALL_BYTES;
  }

  async hasFreeSpace(): Promise<boolean> {
    const disk = await statfs(this.#folder).catch(() => null);
    return disk !== null && disk.bavail * disk.bsize >= FREE_BYTES_MIN;
  }

  /** Call it after a task. The limit applies to the caches of all tasks together. */
  async trim(): Promise<void> {
    if ((await sizeOf(join(this.#folder, "cache"))) > KEPT_BYTES_MAX) await this.clear();
  }
}
