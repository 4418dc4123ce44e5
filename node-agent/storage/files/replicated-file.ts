/** Makes one single file and its store equal. model/directories/single-file.ts has the rules. */
import { constants } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import {
  decideFileAction,
  FILE_BYTES_MAX,
  type FileRecord,
  type FileRole,
  isFileCurrent,
  isOwnVersion,
  maySeed,
} from "#model/directories/single-file.ts";
import { areEqual } from "#model/shared/equal.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { storedSets } from "../aside/aside-sets.ts";
import { unservedMarker } from "../change-log/incomplete-marker.ts";
import { diskMountPoints } from "../directories/facts.ts";
import { readDirectoryRecords } from "../directories/records.ts";
import {
  createStore,
  diskOf,
  readFileRecord,
  type StoredFileRecord,
  writeFileRecord,
} from "./file-records.ts";
import {
  ANY_SIZE,
  digestOf,
  type FileVersion,
  flushFile,
  openDirectory,
  pathIn,
  readVersion,
  requireSize,
  signatureOf,
  statOf,
  writeVersion,
} from "./file-version.ts";
import { hasParents, readParents, writeParents } from "./parent-directories.ts";
import { setAside } from "./set-aside.ts";
import { requireSuitable } from "./suitability.ts";

/** An editor removes or truncates a file before it writes the new content. */
const VACANT_MS = 1_000;
/** A file that changed this recently could change again without getting a new ctime. */
const RACY_MS = 2_000;
/** Bounds the sets that a program leaves which keeps rewriting the file on a standby. */
const SETS_MAX = 1_000;

export type ReplicatedFileOptions = {
  /** The module's folder in the state directory. */
  readonly folder: string;
  readonly path: string;
  /** The node's current role; null while its store must not be used. */
  role(): FileRole | null;
  onSetAside(mayHoldLostWrites: boolean): void;
  /** For the stored version. Without this, a primary's poll skips a file above `FILE_BYTES_MAX`. */
  bytesMax?(): number;
  /** @default the store is on another device than its parent */
  readonly isMounted?: (store: FileHandle) => Promise<boolean>;
};

type Versions = { readonly local: FileVersion | null; readonly stored: FileVersion | null };

const isOtherDevice = async (store: FileHandle): Promise<boolean> =>
  (await store.stat()).dev !== (await stat(pathIn(store, ".."))).dev;

export class ReplicatedFile {
  readonly path: string;
  /** After `sync`, even a failed one: the application would not start with an outdated file. */
  isCurrent = false;
  /** A version of the file was found that belongs in the store, and has not arrived there. */
  isUnreplicated = false;
  /** The file's size at the last `sync`. */
  bytes = 0;
  readonly #options: ReplicatedFileOptions;
  readonly #name: string;
  readonly #store: string;
  #record: StoredFileRecord | null = null;
  /** The `#fingerprint` at which file and store were last found equal. */
  #settled: string | null = null;
  /** The last seeding that changed nothing. A node repeats it every second until it has a role. */
  #seeded: { readonly inputs: string | null; readonly isCurrent: boolean } | null = null;
  #vacantSinceMs: number | null = null;

  constructor(options: ReplicatedFileOptions) {
    this.#options = options;
    this.path = options.path;
    this.#name = basename(options.path);
    this.#store = storeOf(options.folder, options.path);
  }

  /**
   * One call at a time. Resolves with whether it has published a change. With `isUrgent`, it reads
   * both versions even if they look unchanged, and publishes an empty or missing file at once.
   * `isAtRest`: the application has stopped, so that even a database can be copied.
   */
  async sync(isUrgent: boolean, isAtRest = false): Promise<boolean> {
    const role = this.#options.role();
    if (isUrgent) this.isCurrent = false;
    if (role === null) return false;
    if (role === "seed") createStore(this.#options.folder, this.path);
    const fingerprint = await this.#fingerprint(role);
    if (!isUrgent && fingerprint !== null && fingerprint === this.#settled) return false;
    this.#settled = null;
    // A restore also writes the record.
    this.#record = readFileRecord(this.#options.folder, this.path);
    await using store = await open(this.#store, constants.O_RDONLY | constants.O_DIRECTORY);
    // A write beneath the mount would not be replicated.
    if (role === "primary" && !(await (this.#options.isMounted ?? isOtherDevice)(store)))
      throw new Error(`${this.#store} is not mounted`);
    if (role === "seed" && (await isOtherDevice(store)))
      throw new Error(`${this.#store} is still mounted`);
    const inputs = role === "seed" ? await this.#seedInputs(fingerprint) : null;
    if (inputs !== null && inputs === this.#seeded?.inputs) {
      this.isCurrent = this.#seeded.isCurrent;
      return false;
    }
    const bytesMax = this.#options.bytesMax?.();
    if (!isUrgent && role === "primary" && bytesMax === undefined)
      requireSize(this.bytes, FILE_BYTES_MAX);
    const stored = await readVersion(store, this.#name, bytesMax ?? ANY_SIZE);
    const absentMount = this.#absentMount();
    const record = await this.#validRecord(role, store, stored);
    this.isCurrent = isFileCurrent(record, digestOf(stored));
    if (role === "seed" && !(await this.#maySeed(stored))) {
      this.#seeded = { inputs, isCurrent: this.isCurrent };
      return false;
    }
    await using directory = await openDirectory(dirname(this.path));
    const local = await readVersion(directory, this.#name, ANY_SIZE);
    if (absentMount !== null && local === null)
      throw new Error(`nothing is mounted at ${absentMount}`);
    // A resync may have begun to change the store.
    if (this.#options.role() !== role) return false;
    const action = decideFileAction(role, record, digestOf(local), digestOf(stored));
    this.isUnreplicated = action === "publish";
    if (action === "publish") {
      if (!isUrgent && this.#isBeingRewritten(local)) return false;
      if (local !== null) await requireSuitable(directory, this.#name, isAtRest);
      await this.#publish(role, directory, store, { local, stored });
    } else if (action !== "none") {
      if (action === "setAside" && local !== null) await this.#setAside(role, local);
      await using parent = await openDirectory(dirname(this.path), await readParents(store));
      if (parent === null || !(await writeVersion(parent, this.#name, stored, local))) return false;
    }
    this.#vacantSinceMs = null;
    this.isCurrent = true;
    this.isUnreplicated = false;
    await this.#save({ role, agreed: digestOf(action === "publish" ? local : stored) });
    if (action === "none") {
      this.#settled = fingerprint;
      this.#seeded = { inputs, isCurrent: true };
    }
    return action === "publish";
  }

  /** Null if a later change might not alter it. */
  async #fingerprint(role: FileRole): Promise<string | null> {
    const both = [await statOf(this.path), await statOf(join(this.#store, this.#name))];
    this.bytes = Number(both[0]?.size ?? 0);
    const isRacy = both.some((one) => one && Math.abs(Date.now() - Number(one.ctimeMs)) < RACY_MS);
    return isRacy ? null : [role, ...both.map(signatureOf)].join();
  }

  /** Null if the record describes another file or another store. */
  async #validRecord(
    role: FileRole,
    store: FileHandle,
    stored: FileVersion | null,
  ): Promise<FileRecord | null> {
    const record = this.#record;
    // Without its disk, or below another one, the file looks deleted or edited. Neither is a change.
    if (record?.mountPoint !== (await diskOf(this.path))) return null;
    if (role !== "standby" && this.#isAlteredSeed(stored))
      return { ...record, pending: digestOf(stored) };
    // A lost store is no replicated deletion, which leaves the list of parents.
    const mayBeLost = stored === null && role !== "standby" && record.role === "primary";
    return mayBeLost && !(await hasParents(store)) ? null : record;
  }

  /** Neither the peer nor a restore has supplied this version, so it must not replace the original. */
  #isAlteredSeed(stored: FileVersion | null): boolean {
    return (
      this.#record?.role === "seed" &&
      !isOwnVersion(this.#record, digestOf(stored)) &&
      unservedMarker(this.#options.folder, this.#store).isSet()
    );
  }

  async #seedInputs(fingerprint: string | null): Promise<string | null> {
    if (fingerprint === null) return null;
    const disk = await diskOf(this.path);
    return JSON.stringify([fingerprint, this.#record, this.#wasReplicated(), disk]);
  }

  #wasReplicated(): boolean {
    return readDirectoryRecords(this.#options.folder)?.[this.#store] !== undefined;
  }

  async #maySeed(stored: FileVersion | null): Promise<boolean> {
    const wasReplicated = this.#wasReplicated();
    const hasFile = (await statOf(this.path)) !== null;
    return maySeed(this.#record, digestOf(stored), { wasReplicated, hasFile });
  }

  /** The mount point of the file's disk, if nothing is mounted there. */
  #absentMount(): string | null {
    const mountPoint = this.#record?.mountPoint ?? "/";
    return mountPoint === "/" || diskMountPoints().includes(mountPoint) ? null : mountPoint;
  }

  #isBeingRewritten(local: FileVersion | null): boolean {
    if (local !== null && local.content.length > 0) return false;
    this.#vacantSinceMs ??= performance.now();
    return performance.now() - this.#vacantSinceMs < VACANT_MS;
  }

  async #publish(
    role: FileRole,
    directory: FileHandle | null,
    store: FileHandle,
    { local, stored }: Versions,
  ): Promise<void> {
    if (stored !== null && (this.#record === null || this.#isAlteredSeed(stored)))
      await setAside(this.#options.folder, this.path, stored, false);
    // Otherwise a power cut could bring back an older file, which would look like a new edit.
    const preparations = [
      flushFile(directory, this.#name),
      this.#save({ role, agreed: digestOf(stored), pending: digestOf(local) }),
      local === null ? null : writeParents(store, this.path, local),
    ];
    // None may outlive this call, whose directories are closed afterwards.
    await Promise.allSettled(preparations);
    await Promise.all(preparations);
    await writeVersion(store, this.#name, local);
  }

  async #save(next: FileRecord): Promise<void> {
    const record = { ...next, path: this.path, mountPoint: await diskOf(this.path) };
    if (areEqual(record, this.#record)) return;
    // A record must not name a version that a power cut could still take from the file.
    if (next.pending === undefined) {
      await using directory = await openDirectory(dirname(this.path));
      await flushFile(directory, this.#name);
    }
    await writeFileRecord(this.#options.folder, record);
    this.#record = record;
  }

  async #setAside(role: FileRole, local: FileVersion): Promise<void> {
    const { folder, onSetAside } = this.#options;
    if (role === "standby" && (await storedSets(folder)).length >= SETS_MAX)
      throw new Error(`it was changed on this node, and ${SETS_MAX} sets are already set aside`);
    const mayHoldLostWrites = this.#record?.role === "primary";
    await setAside(folder, this.path, local, mayHoldLostWrites);
    onSetAside(mayHoldLostWrites);
  }
}
