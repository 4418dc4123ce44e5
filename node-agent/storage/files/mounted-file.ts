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
import { findFileMount, unmountFile } from "./file-mount.ts";
import { readFileRecord } from "./file-records.ts";
import {
  ChangingFile,
  digestOf,
  nullIfMissing,
  openDirectory,
  pathIn,
  readVersion,
} from "./file-version.ts";
import { ReplicatedFile, type ReplicatedFileOptions } from "./replicated-file.ts";

/** A file that has outgrown the limit under its mount must still be copied back. */
const COPY_BACK_BYTES_MAX = 64 * FILE_BYTES_MAX;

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
  #mountError: unknown = null;

  constructor(options: MountedFileOptions) {
    this.path = options.path;
    this.#options = options;
    this.#store = storeOf(options.folder, options.path);
    this.#copy = new ReplicatedFile({
      ...options,
      role: () => this.#role(),
      bytesMax: () => (this.#isFollowing ? FILE_BYTES_MAX : COPY_BACK_BYTES_MAX),
    });
  }

  get isCurrent(): boolean {
    return this.#isMounted || this.#copy.isCurrent;
  }

  /** Like `ReplicatedFile.sync`. A file that does not exist at the start is only copied. */
  async sync(occasion: Occasion): Promise<boolean> {
    if (this.#keepsMount(occasion)) return false;
    if (occasion === "start" || occasion === "stop") this.#mountError = null;
    if (this.#options.isStoreAtRest()) this.#isBehind ??= await this.#hasMissedWrites();
    const role = this.#role();
    const hasPublished = await this.#copy.sync(occasion !== "poll").catch((error: unknown) => {
      // The standby's next start takes the file from the store.
      if (error instanceof ChangingFile && this.#isFollowing) return false;
      throw error;
    });
    if (role !== null && role !== "seed" && this.#copy.isCurrent) this.#isBehind = false;
    if (occasion === "start" && role === "primary" && this.#copy.isCurrent)
      this.#mountError = await this.#mount().catch((error: unknown) => error);
    if (this.#mountError !== null) throw this.#mountError;
    return hasPublished && !this.#isMounted;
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
    const table = readMounts();
    const found = findFileMount(this.path, table);
    this.#isMounted = false;
    if (found === undefined) return false;
    this.#isBehind = true;
    const isLive = found.device === findOwnMount(table, this.#store)?.device;
    if (!isLive || occasion === "stop" || occasion === "start" || this.#isFollowing) {
      unmountFile(this.path);
      return false;
    }
    this.#isMounted = true;
    if (found.root !== `/${basename(this.path)}`)
      throw new Error(`it was replaced in ${this.#store}: restart the module`);
    return true;
  }

  async #hasMissedWrites(): Promise<boolean> {
    const record = readFileRecord(this.#options.folder, this.path);
    if (record?.role !== "primary") return false;
    await using store = await open(this.#store).catch(nullIfMissing);
    const stored = await readVersion(store, basename(this.path), COPY_BACK_BYTES_MAX);
    return stored !== null && !isOwnVersion(record, digestOf(stored));
  }

  /** By descriptor, because the owner of a parent directory can redirect the path. */
  async #mount(): Promise<null> {
    const [name, flags] = [basename(this.path), O_PATH | constants.O_NOFOLLOW];
    await using directory = await openDirectory(dirname(this.path));
    if (directory === null) return null;
    await using source = await open(join(this.#store, name), flags).catch(nullIfMissing);
    await using target = await open(pathIn(directory, name), flags).catch(nullIfMissing);
    if (source === null || target === null) return null;
    if (!(await target.stat()).isFile()) throw new Error("it is no longer a regular file");
    const [from, to, none] = [pathThrough(source.fd), pathThrough(target.fd), cString("")];
    const result = mount(cString(from), cString(to), none, MS_BIND, none);
    if (result < 0) throw new Error(`cannot mount it: ${errnoName(result)}`);
    this.#isMounted = true;
    return null;
  }
}
