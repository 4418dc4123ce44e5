/** The files outside the mirror that one module's application writes or reads as configuration. */
import * as z from "zod/mini";
import { isInside } from "#model/module/directory.ts";
import { parentOf } from "#model/protect/classify-path.ts";
import type { DifferingFile, UsedFile } from "#model/units/paths/path-problems.ts";
import { classifyAccess, groupOf, pathInContainer } from "#model/units/paths/watched-paths.ts";
import {
  COMPARED_FILES_MAX,
  COMPARED_PATH_BYTES_MAX,
  FileDigests,
} from "../../../cluster/peer/digest-exchange.ts";
import { type Digest, LocalDisk } from "./local-disk.ts";

/** A file that is gone by then was temporary. */
export const LASTING_MS = 20_000;
const WRITTEN_FILES_MAX = 128;
const FILES_PER_GROUP_MAX = 4;
const CANDIDATES_MAX = 128;
const CANDIDATES_PER_DIRECTORY_MAX = 8;
/** Leaves room for /etc, even if the application reads thousands of JSON files elsewhere. */
const READS_OUTSIDE_ETC_MAX = 30;

const Files = z.array(z.tuple([z.string(), z.string()]));
export const UsedFilesRecord = z.object({ written: Files, read: Files, peer: FileDigests });
export type UsedFilesRecord = z.infer<typeof UsedFilesRecord>;

type Disk = Pick<LocalDisk, "sizeOf" | "digestsOf">;
type Candidate = { readonly by: string; readonly sinceMs: number; readonly directory: string };

export class UsedFiles {
  /** Both map a path to the name of its process. */
  readonly #written: Map<string, string>;
  readonly #read: Map<string, string>;
  readonly #candidates = new Map<string, Candidate>();
  readonly #disk: Disk;
  #peer: FileDigests;
  #digests = new Map<string, Digest>();
  #covered: readonly string[] = [];
  #ignored: readonly string[] = [];
  /** Read in an earlier run of the application, and not yet in this one. */
  #unconfirmed = new Set<string>();

  constructor(record: UsedFilesRecord | null, disk: Disk = new LocalDisk()) {
    this.#disk = disk;
    this.#written = new Map(record?.written);
    this.#read = new Map(record?.read);
    this.#peer = record?.peer ?? { isServing: false, files: [] };
  }

  get record(): UsedFilesRecord {
    return { written: [...this.#written], read: [...this.#read], peer: this.#peer };
  }

  /** Sets the replicated and ignored paths, and forgets the files in them. */
  cover(replicated: readonly string[], ignored: readonly string[] = []): void {
    this.#covered = [...replicated, ...ignored];
    this.#ignored = ignored;
    for (const files of [this.#written, this.#read, this.#candidates]) {
      for (const path of files.keys()) if (this.#isCovered(path)) files.delete(path);
    }
  }

  #isCovered(path: string): boolean {
    // A container that writes a replicated path without mounting it still loses the data.
    const inContainer = pathInContainer(path);
    const isIgnored =
      inContainer !== null && this.#ignored.some((one) => isInside(inContainer, one));
    return isIgnored || this.#covered.some((covered) => isInside(path, covered));
  }

  add({ path, by }: UsedFile, isWrite: boolean, nowMs: number): void {
    if (isWrite) this.#addWrite(path, by, nowMs);
    else this.#addRead(path, by);
  }

  #addWrite(path: string, by: string, nowMs: number): void {
    const candidates = this.#candidates;
    if (this.#written.has(path) || candidates.has(path) || this.#isCovered(path)) return;
    if (candidates.size >= CANDIDATES_MAX) return;
    const directory = parentOf(path);
    let siblings = 0;
    for (const other of candidates.values()) if (other.directory === directory) siblings += 1;
    if (siblings >= CANDIDATES_PER_DIRECTORY_MAX || classifyAccess(path, true) === null) return;
    candidates.set(path, { by, sinceMs: nowMs, directory });
  }

  #addRead(path: string, by: string): void {
    this.#unconfirmed.delete(path);
    if (this.#read.has(path) || this.#read.size >= COMPARED_FILES_MAX) return;
    if (this.#isCovered(path) || classifyAccess(path, false) === null) return;
    if (Buffer.byteLength(JSON.stringify(path)) > COMPARED_PATH_BYTES_MAX) return;
    const isElsewhere = (other: string): boolean => !other.includes("/etc/");
    const isFull = (): boolean =>
      [...this.#read.keys()].filter(isElsewhere).length >= READS_OUTSIDE_ETC_MAX;
    if (!isElsewhere(path) || !isFull()) this.#read.set(path, by);
  }

  beginRun(): void {
    this.#unconfirmed = new Set(this.#read.keys());
  }

  /** Call only if no event was missed since `beginRun`. */
  forgetUnread(): void {
    for (const path of this.#unconfirmed) this.#read.delete(path);
    this.#unconfirmed.clear();
  }

  /** Confirms the written files that have lasted, and forgets those that are gone. */
  async checkWritten(nowMs: number, isOnLocalDisk: (path: string) => boolean): Promise<void> {
    // A network mount may have covered the file since.
    const sizeOf = async (path: string): Promise<number | null> =>
      isOnLocalDisk(path) ? this.#disk.sizeOf(path) : null;
    for (const path of this.#written.keys()) {
      if ((await sizeOf(path)) === null) this.#written.delete(path);
    }
    const groups = [...this.#written.keys()].map((path) => groupOf(path, this.#covered));
    for (const [path, { by, sinceMs }] of [...this.#candidates]) {
      if (nowMs - sinceMs < LASTING_MS) continue;
      this.#candidates.delete(path);
      const group = groupOf(path, this.#covered);
      const isKnown = groups.filter((other) => other === group).length >= FILES_PER_GROUP_MAX;
      if (isKnown || this.#written.size >= WRITTEN_FILES_MAX) continue;
      // An empty file is a lock or a marker.
      if (!(await sizeOf(path)) || this.#isCovered(path)) continue;
      this.#written.set(path, by);
      groups.push(group);
    }
  }

  /** Hashes the files that either node's application reads. Returns the message for the peer. */
  async compare(
    peer: FileDigests | null,
    nodeAddresses: readonly string[],
    isLocal: (path: string) => boolean,
  ): Promise<FileDigests["files"]> {
    this.#peer = peer ?? this.#peer;
    const requested = this.#peer.files
      .filter(({ path, isRead }) => isRead && !this.#isCovered(path))
      .map(({ path }) => path)
      .slice(0, COMPARED_FILES_MAX);
    const paths = [...new Set([...this.#read.keys(), ...requested])].filter(isLocal);
    this.#digests = await this.#disk.digestsOf(paths, nodeAddresses);
    for (const [path, digest] of this.#digests) {
      if (typeof digest !== "string") this.#read.delete(path);
    }
    return [...this.#digests].flatMap(([path, digest]) =>
      digest === undefined ? [] : [{ path, digest, isRead: this.#read.has(path) }],
    );
  }

  get written(): UsedFile[] {
    return [...this.#written].map(([path, by]) => ({ path, by }));
  }

  /** A file that both nodes have read is reported by the one that serves. */
  get differing(): DifferingFile[] {
    const { files, isServing } = this.#peer;
    const groups = this.written.map(({ path }) => groupOf(path, this.#covered));
    return files.flatMap(({ path, digest, isRead }) => {
      const by = this.#read.get(path);
      const own = this.#digests.get(path);
      if (by === undefined || own === undefined || own === digest) return [];
      const isWritten = this.#candidates.has(path) || groups.some((group) => isInside(path, group));
      return isWritten || (isRead && isServing) ? [] : [{ path, by, isMissing: digest === null }];
    });
  }
}
