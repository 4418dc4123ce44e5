/**
 * A single file that the application writes in place. While the node serves, the store's file is
 * bind-mounted at its path, so each write is replicated like one in a directory.
 */
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { FILE_BYTES_MAX, type FileRole, isOwnVersion } from "#model/directories/single-file.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { O_PATH } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { MS_BIND, mount } from "../../platform/linux/mount.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { findFileMounts, unmountAll } from "./file-mount.ts";
import { readFileRecord } from "./file-records.ts";
import {
  ANY_SIZE,
  nullIfMissing,
  openDirectory,
  pathIn,
  readVersion,
  UnsuitableFile,
} from "./file-version.ts";
import { ReplicatedFile, type ReplicatedFileOptions } from "./replicated-file.ts";

const REMOUNT = "stop and start the module, or switch over";

/** `start` precedes the application's start, and `stop` follows its stop. `poll` alone is not urgent. */
export type Occasion = "poll" | "flush" | "start" | "stop";

export type MountedFileOptions = ReplicatedFileOptions & {
  /** Nothing is mounted over the store, and its content is complete. */
  isStoreAtRest(): boolean;
};

export class MountedFile {
  readonly path: string;
  readonly #options: MountedFileOptions;
  readonly #store: string;
  readonly #copy: ReplicatedFile;
  #isMounted = false;
  /** The store has writes that the file beneath the mount lacks. Null until that is known. */
  #isBehind: boolean | null = null;
  /** Why the running application has no mount. */
  #mountError: unknown = null;

  constructor(options: MountedFileOptions) {
    this.path = options.path;
    this.#options = options;
    this.#store = storeOf(options.folder, options.path);
    this.#copy = new ReplicatedFile({
      ...options,
      role: () => this.#role(),
      bytesMax: () => (this.#isFollowing ? FILE_BYTES_MAX : ANY_SIZE),
    });
  }

  get isCurrent(): boolean {
    return this.#isMounted || this.#copy.isCurrent;
  }

  get isUnreplicated(): boolean {
    return this.#copy.isUnreplicated;
  }

  /** Like `ReplicatedFile.sync`. A file that does not exist at the start is only copied. */
  async sync(occasion: Occasion): Promise<boolean> {
    if (occasion === "start" || occasion === "stop" || this.#isFollowing) this.#mountError = null;
    if (this.#keepsMount(occasion)) return false;
    if (occasion === "start" && this.#options.role() === "primary") return await this.#start();
    if (this.#options.isStoreAtRest()) this.#isBehind ??= await this.#hasMissedWrites();
    const role = this.#role();
    const hasPublished = await this.#copy
      .sync(occasion !== "poll", occasion === "stop")
      .catch((error: unknown) => {
        // A standby skips a large or busy file, because a start takes it from the store.
        if (error instanceof UnsuitableFile && error.isTooCostly && this.#isFollowing) return null;
        throw error;
      });
    if (hasPublished === null) this.#isBehind = true;
    else if (role !== null && role !== "seed" && this.#copy.isCurrent) this.#isBehind = false;
    if (this.#mountError !== null) throw this.#mountError;
    return hasPublished === true;
  }

  get #isFollowing(): boolean {
    return this.#options.role() === "standby" && !this.#options.isStoreAtRest();
  }

  /** After a crash, the file catches up even if the module stays stopped. */
  #role(): FileRole | null {
    const role = this.#options.role();
    return role === null && this.#isBehind && this.#options.isStoreAtRest() ? "standby" : role;
  }

  /** Removes a mount that has outlived the application or its store. */
  #keepsMount(occasion: Occasion): boolean {
    const mounts = findFileMounts(this.path, this.#store);
    const isServing = occasion !== "start" && occasion !== "stop" && !this.#isFollowing;
    const wasMounted = this.#isMounted;
    this.#isMounted = isServing && mounts.live.length > 0;
    if (mounts.live.length + mounts.dead.length > 0) this.#isBehind = true;
    if (this.#isMounted && !mounts.isInPlace)
      throw new Error(`the mounted file was moved or replaced: ${REMOUNT}`);
    if (this.#isMounted) return true;
    if (wasMounted && isServing && this.#options.role() === "primary")
      this.#mountError = new Error(`it was unmounted, so its flushes no longer wait: ${REMOUNT}`);
    unmountAll(mounts);
    return false;
  }

  /** If the store is newer, the start depends neither on the time nor on the room for a copy. */
  async #start(): Promise<boolean> {
    const { role } = readFileRecord(this.#options.folder, this.path) ?? {};
    if (role === "standby" && (await this.#mount())) return false;
    const hasPublished = await this.#copy.sync(true).catch(async (error: unknown) => {
      if (this.#copy.isCurrent || !(await this.#mount())) throw error;
      return false;
    });
    if (!this.#isMounted && this.#copy.isCurrent) await this.#mount();
    if (this.#mountError !== null) throw this.#mountError;
    return hasPublished && !this.#isMounted;
  }

  async #hasMissedWrites(): Promise<boolean> {
    const record = readFileRecord(this.#options.folder, this.path);
    if (record === null || record.role === "seed") return false;
    await using store = await open(this.#store).catch(nullIfMissing);
    const stored = await readVersion(store, basename(this.path), ANY_SIZE);
    return stored !== null && !isOwnVersion(record, stored.digest);
  }

  /** False if either file is missing, or after an error, which the next `sync` reports. */
  async #mount(): Promise<boolean> {
    this.#mountError = null;
    this.#isMounted = await bindFile(this.#store, this.path).catch((error: unknown) => {
      this.#mountError = error;
      return false;
    });
    if (this.#isMounted) this.#isBehind = true;
    return this.#isMounted;
  }
}

/** By descriptor, because the owner of a parent directory can redirect the path. */
async function bindFile(store: string, path: string): Promise<boolean> {
  const [name, flags] = [basename(path), O_PATH | constants.O_NOFOLLOW];
  if (findOwnMount(readMounts(), store) === null) throw new Error(`${store} is not mounted`);
  await using directory = await openDirectory(dirname(path));
  if (directory === null) return false;
  await using source = await open(join(store, name), flags).catch(nullIfMissing);
  await using target = await open(pathIn(directory, name), flags).catch(nullIfMissing);
  if (source === null || target === null) return false;
  if (!(await target.stat()).isFile()) throw new Error("it is no longer a regular file");
  const [from, to, none] = [pathThrough(source.fd), pathThrough(target.fd), cString("")];
  const result = mount(cString(from), cString(to), none, MS_BIND, none);
  if (result < 0) throw new Error(`cannot mount it: ${errnoName(result)}`);
  return true;
}
