/**
 * A module's backups in a restic repository. A backup is two snapshots with the same tag `at=`: the
 * files, and then the module archive. restic saves a snapshot even after read errors, and an
 * append-only repository cannot delete it, so only the second snapshot makes the first one count.
 */

import { mkdtempDisposable, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import * as z from "zod/mini";
import { Logs } from "#model/backup/archive-logs.ts";
import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import type { Retained } from "#model/backup/retention.ts";
import { newestFirst, type OnTimeline, type Stamp } from "#model/backup/timeline.ts";
import type { Backup } from "#model/contract/jobs/backups.ts";
import { utcText } from "#model/shared/utc-text.ts";
import type { MountedSnapshot } from "../../storage/engine-port.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import { runAttributeTask, unsupportedText } from "../../storage/restore/restore-disk.ts";
import type { Corrections } from "../../storage/restore/source-tree.ts";
import { addTallies, EMPTY_TALLY, type Tally, weightOf } from "../../storage/restore/tally.ts";
import { type Hold, holdsIn } from "./backup-holds.ts";
import { type BackupPath, pathsOf, pathTags } from "./backup-paths.ts";
import type { Restic } from "./restic.ts";
import { hasCause, RepositoryLost, ResticError } from "./restic-error.ts";
import { largeSparseFiles, restoreSparseFile, type SparseFile } from "./sparse-files.ts";
import { type StoredLog, storedLogs } from "./stored-logs.ts";

const ARCHIVE = "module.safe";
/** The supplement lists file attributes that restic restores inexactly (supplement.ts). */
const SUPPLEMENT = "attributes.jsonl.gz";
const EXTRA = "extra";
const LOST_REMEDY = "Mount or restore the original repository, or enable backups to another URL";
/** Older restic versions report only this many characters of a new snapshot's id. */
const ID_LENGTH = 8;
const SHORT_STALL_LIMIT = { stallMs: 15_000 };
const GO_MODE_STICKY = 1 << 20;
const MARKED_DAMAGED_MAX = 10_000;

const Snapshot = z.object({
  id: z.string(),
  hostname: z._default(z.string(), "unknown"),
  paths: z.array(z.string()),
  tags: z._default(z.array(z.string()), []),
});
type Snapshot = z.infer<typeof Snapshot>;

/** A line of `backup --json` or `ls --json`. */
const Message = z.partial(
  z.object({
    bytes_done: z.number(),
    snapshot_id: z.string(),
    total_bytes_processed: z.number(),
    data_added: z.number(),
    path: z.string(),
    type: z.string(),
    size: z.number(),
    mode: z.number(),
    mtime: z.string(),
  }),
);
type Message = z.infer<typeof Message>;

/** `log`: the archive's log that starts from these files, which are then a base. */
export type SavedFiles = Backup &
  Stamp &
  Pick<Retained, "isExtra"> & { readonly log?: string | undefined };
export type StoredBackup = SavedFiles &
  OnTimeline & {
    readonly filesId: string;
    readonly completionId: string;
    readonly paths: readonly BackupPath[];
    readonly hasSupplement: boolean;
  };
export type Catalogue = {
  /** Newest first. */
  readonly backups: readonly StoredBackup[];
  /** Snapshots that lack their counterpart. */
  readonly incomplete: readonly (Stamp & { readonly id: string })[];
  readonly logs: Logs<StoredLog>;
  readonly holds: readonly Hold[];
  readonly otherModules: readonly string[];
  /** restic's warning, after which the lists may be partial. */
  readonly warning: string | null;
};
type Supplement = { content?: Buffer; sparse: readonly SparseFile[]; warning?: string };
export type BackupNode = {
  readonly nodeId: string;
  readonly bootId: string;
  /** The folder below which it stores single files. */
  readonly stores?: string | undefined;
  /** The variables that its modules may use in their paths. */
  readonly environment?: ReadonlyMap<string, string> | undefined;
};

/** What the node expects of a repository that it has used before. */
export type RepositoryGuard = {
  /** Receives the repository's actual id, and returns the expected one. */
  pin(id: string): Promise<string>;
  readonly hasBackups?: boolean;
  /** The URL is a directory in which this node has never found a repository. */
  readonly isNewDirectory?: boolean;
  onLost?(error: Error): Promise<void>;
  onDamaged?(error: Error): Promise<void>;
};

const tagsOf = ({ tags }: Snapshot, name: string): string[] =>
  tags.flatMap((tag) => (tag.startsWith(`${name}=`) ? tag.slice(name.length + 1) : []));
const tagOf = (snapshot: Snapshot, name: string): string | undefined => tagsOf(snapshot, name)[0];
const countOf = (snapshot: Snapshot, name: string): number =>
  Number(/^\d{1,15}$/.exec(tagOf(snapshot, name) ?? ""));
const pairKey = (snapshot: Snapshot): string => `${snapshot.hostname} ${tagOf(snapshot, "at")}`;

function stampOf(snapshot: Snapshot): Stamp {
  const optional = (name: string): number | undefined =>
    tagOf(snapshot, name) === undefined ? undefined : countOf(snapshot, name);
  return {
    atMs: countOf(snapshot, "at"),
    bootId: tagOf(snapshot, "boot"),
    uptimeMs: optional("uptime"),
    serverAtMs: optional("server-at"),
    positionMs: optional("position"),
    follows: tagsOf(snapshot, "follows").map((range) => {
      const [fromMs = 0, toMs = 0] = range.split("-").map(Number);
      return [fromMs, toMs];
    }),
  };
}

function stampTags({
  atMs,
  bootId,
  uptimeMs,
  serverAtMs,
  positionMs,
  follows = [],
}: Stamp): string[] {
  const values = {
    at: atMs,
    boot: bootId,
    uptime: uptimeMs,
    "server-at": serverAtMs,
    position: positionMs,
  };
  return [
    ...Object.entries(values).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${value}`,
    ),
    ...follows.map((range) => `follows=${range.join("-")}`),
  ];
}

/** Older restic versions print terminal codes before the JSON. */
function parseMessage(line: string): Message {
  try {
    return Message.parse(JSON.parse(line.slice(line.indexOf("{"))));
  } catch {
    return {};
  }
}

/** A mount shows a time before 1970 wrongly, and older restic versions omit the sticky bit. */
function correctionOf({ path, mode = 0, mtime = "" }: Message): Corrections {
  const isSticky = (mode & GO_MODE_STICKY) !== 0;
  const seconds = Date.parse(mtime.replace(/\.\d+/, "")) / 1000;
  if (path === undefined || !(isSticky || seconds < 0)) return [];
  const nanoseconds = Number((/\.(\d+)/.exec(mtime)?.[1] ?? "").padEnd(9, "0"));
  return [[path, { isSticky, mtime: { seconds, nanoseconds } }]];
}

export class BackupRepository {
  readonly restic: Restic;
  readonly #moduleId: string;
  readonly #node: BackupNode;
  readonly #guard: RepositoryGuard | undefined;
  readonly #supplements = new WeakMap<StoredBackup, Supplement>();

  constructor(restic: Restic, moduleId: string, node: BackupNode, guard?: RepositoryGuard) {
    this.#guard = guard;
    this.restic = restic;
    this.#moduleId = moduleId;
    this.#node = node;
  }

  /** True if the repository was created. A backup never creates one, so that a missing mount is an error. */
  async openOrCreate(): Promise<boolean> {
    let isNew = false;
    const id = await this.restic.repositoryId().catch(async (error: unknown) => {
      if (!hasCause(error, "absent")) throw error;
      await this.restic.run(["init"], { stallMs: 60_000 });
      isNew = true;
      return await this.restic.repositoryId();
    });
    await this.#guard?.pin(id);
    return isNew;
  }

  /** Rejects if the repository is gone, or is not the one that this node has used. */
  async identify(): Promise<void> {
    if (this.#guard === undefined) return;
    const id = await this.restic.repositoryId().catch((error: unknown) => {
      if (hasCause(error, "absent") || hasCause(error, "key") || hasCause(error, "damaged"))
        return this.#failAsLost(error.message);
      throw error;
    });
    const expected = await this.#guard.pin(id);
    if (id === expected) return;
    await this.#failAsLost(
      `another repository is at this URL: its id is ${id.slice(0, ID_LENGTH)} instead of ${expected.slice(0, ID_LENGTH)}`,
    );
  }

  async #failAsLost(text: string): Promise<never> {
    const remedy = this.#guard?.isNewDirectory
      ? `This node has not used it yet. Mount it if it is shared, or else run: mirrorfarm backup enable ${this.#moduleId} --to ${this.restic.url}`
      : LOST_REMEDY;
    const error = new RepositoryLost(`${text}. ${remedy}`);
    await this.#guard?.onLost?.(error);
    throw error;
  }

  /** restic succeeds even if it cannot read a snapshot. */
  async #readSnapshots(): Promise<{ all: Snapshot[]; warning: string | null }> {
    const { cache } = this.restic;
    const wasFresh = cache.isFresh;
    let warning: string | null = null;
    const onWarning = (line: string): void => {
      // Retried requests and notices from ssh or rclone do not mean that a snapshot was omitted.
      if (!/returned error, retrying|successful after|^(subprocess \S+|rclone):|^\s*$/.test(line))
        warning ??= new ResticError(line).detail;
    };
    const output = await this.restic.run(["snapshots", "--no-lock", "--json"], {
      ...SHORT_STALL_LIMIT,
      onWarning,
    });
    if (warning === null || wasFresh)
      return { all: z.array(Snapshot).parse(JSON.parse(String(output)) ?? []), warning };
    await cache.clear();
    return await this.#readSnapshots();
  }

  async list(): Promise<Catalogue> {
    await this.identify();
    const { all, warning } = await this.#readSnapshots();
    const snapshots = all.filter(({ tags }) => tags.includes(this.#tag));
    const modules = new Set(all.flatMap((one) => tagOf(one, "mirrorfarm") ?? []));
    const otherModules = [...modules].filter((name) => name !== this.#moduleId);
    const pairs: (Omit<StoredBackup, "timelineMs"> & { readonly damagedIds: string[] })[] = [];
    const incomplete: Catalogue["incomplete"][number][] = [];
    for (const pair of Map.groupBy(snapshots, pairKey).values()) {
      const completion = pair.find(({ tags }) => tags.includes("complete"));
      const completedFilesId = completion && tagOf(completion, "snapshot");
      // A repeated run may have left a partial snapshot before the whole one. `restic copy` changes ids.
      const attempts = pair.filter(({ tags }) => tags.includes("files"));
      const files =
        attempts.find(({ id }) => id.slice(0, ID_LENGTH) === completedFilesId) ?? attempts.at(-1);
      if (files === undefined || completion === undefined) {
        incomplete.push(...pair.map((one) => ({ ...stampOf(one), id: one.id })));
        continue;
      }
      pairs.push({
        ...stampOf(files),
        id: files.id.slice(0, ID_LENGTH),
        filesId: files.id,
        takenOn: files.hostname,
        bytes: countOf(completion, "bytes"),
        addedBytes: countOf(completion, "added"),
        completionId: completion.id,
        hasSupplement: completion.paths.some((path) => path.endsWith(SUPPLEMENT)),
        damagedIds: tagsOf(completion, "damaged"),
        paths: pathsOf(files, this.#node.stores, this.#node.environment),
        isExtra: completion.tags.includes(EXTRA) || undefined,
        log: tagOf(completion, "log"),
      });
    }
    if (pairs.length === 0 && this.#guard?.hasBackups)
      await this.#failAsLost(`the repository has lost all backups of ${this.#moduleId}`);
    const ordered = newestFirst(pairs);
    const damaged = new Set(ordered.find(({ positionMs }) => positionMs !== undefined)?.damagedIds);
    const backups = ordered.map((one) => (damaged.has(one.id) ? { ...one, isDamaged: true } : one));
    const logs = new Logs(
      storedLogs(this.#moduleId, all).map((log) => ({ ...log, isDamaged: damaged.has(log.id) })),
    );
    return {
      backups,
      incomplete,
      logs,
      otherModules,
      warning,
      holds: holdsIn(this.#moduleId, all),
    };
  }

  async find(id: string | undefined, known?: Catalogue): Promise<StoredBackup> {
    const backup = (known ?? (await this.list())).backups.find((one) => one.id === id);
    if (backup !== undefined) return backup;
    throw new Error(
      `${id} is not a complete backup of ${this.#moduleId} in this repository${this.sharingHint}`,
    );
  }

  /** Ends the error about a missing backup. */
  get sharingHint(): string {
    return isDirectoryUrl(this.restic.url)
      ? `. If the nodes do not share ${this.restic.url}, only the node that took a backup has it`
      : "";
  }

  /**
   * restic skips a file whose inode, ctime, mtime and size match the parent's. That holds only for
   * one node and one boot: a power cut can keep a file's new content with its old times.
   */
  async saveFiles(
    mounted: MountedSnapshot,
    stamp: Stamp,
    parents: readonly StoredBackup[],
    onProgress: (bytes: number) => void,
    declarations?: readonly string[],
  ): Promise<SavedFiles> {
    const { nodeId, bootId, stores } = this.#node;
    const paths = mounted.directories.map(({ path }) => path);
    const parent = parents.find(
      (one) => one.takenOn === nodeId && one.bootId === bootId && !one.isDamaged,
    );
    const args = [
      ...this.#backupArgs(stamp, "files", ...pathTags(paths, stores, declarations)),
      ...(parent === undefined ? ["--force"] : ["--parent", parent.filesId]),
      "--",
      ...paths.map((path) => path.slice(1)),
    ];
    let summary: Message = {};
    await this.restic.run(args, {
      cwd: mounted.root,
      onLine: (line) => {
        const message = parseMessage(line);
        if (message.snapshot_id !== undefined) summary = message;
        if (message.bytes_done !== undefined) onProgress(message.bytes_done);
      },
    });
    if (summary.snapshot_id === undefined) throw new Error("restic did not report a snapshot");
    await runAttributeTask({
      kind: "list",
      root: mounted.root,
      directories: paths,
      supplement: join(await this.#completionFolder(), SUPPLEMENT),
    });
    return {
      ...stamp,
      id: summary.snapshot_id.slice(0, ID_LENGTH),
      takenOn: nodeId,
      bytes: summary.total_bytes_processed ?? 0,
      addedBytes: summary.data_added ?? 0,
      log: mounted.log,
    };
  }

  /** Completes the last `saveFiles`. The newest completion names all damaged backups and logs. */
  async complete(
    saved: SavedFiles,
    archive: Uint8Array,
    damagedIds: readonly string[],
  ): Promise<void> {
    const { id, atMs, bytes, addedBytes, log } = saved;
    const args = this.#backupArgs(
      saved,
      "complete",
      `snapshot=${id}`,
      `bytes=${bytes}`,
      `added=${addedBytes}`,
      ...(log === undefined ? [] : [`log=${log}`]),
      ...(saved.isExtra ? [EXTRA] : []),
      ...damagedIds.slice(0, MARKED_DAMAGED_MAX).map((damaged) => `damaged=${damaged}`),
    );
    // Backdated, so that restic's `latest` selects the snapshot of the files.
    const time = utcText(atMs).replace(" UTC", "");
    const cwd = await this.#completionFolder();
    await writeFile(join(cwd, ARCHIVE), archive, { mode: 0o600 });
    await this.restic.run([...args, "--force", "--time", time, ARCHIVE, SUPPLEMENT], { cwd });
    await rm(cwd, { recursive: true });
  }

  /** The same for each backup, because `restic forget` groups snapshots by their paths. */
  #completionFolder(): Promise<string> {
    return this.restic.scratch(`module-${this.#moduleId}`);
  }

  archive({ completionId }: StoredBackup): Promise<Buffer> {
    return this.restic.run(["dump", "--no-lock", completionId, `/${ARCHIVE}`], SHORT_STALL_LIMIT);
  }

  /** The space that a restore of all directories needs. */
  async size(backup: StoredBackup): Promise<number> {
    const { sparse } = await this.#supplement(backup);
    return sparse.reduce((bytes, { holeBytes }) => bytes - holeBytes, backup.bytes);
  }

  /** `sizes`: the space that a restore needs for each of these paths that the backup contains. */
  async describe(
    backup: StoredBackup,
    directories: readonly string[],
  ): Promise<{
    sizes: Map<string, number>;
    tallies: Map<string, Tally>;
    corrections: Corrections;
    supplement: Buffer | undefined;
  }> {
    const sizes = new Map<string, number>();
    const corrections: Corrections = [];
    const add = ({ path = "", size = 0 }: Message): void => {
      const directory = directories.find((one) => isWithin(path, one));
      if (directory !== undefined) sizes.set(directory, (sizes.get(directory) ?? 0) + size);
    };
    const tallies = new Map<string, Tally>();
    const count = ({ path = "", type, size = 0 }: Message): void => {
      const directory = directories.find((one) => path !== one && isWithin(path, one));
      if (directory === undefined || type === undefined) return;
      const names = weightOf(basename(path), type === "socket");
      const entry = { names, bytes: type === "file" ? size : 0 };
      tallies.set(directory, addTallies(tallies.get(directory) ?? EMPTY_TALLY, entry));
    };
    const onLine = (line: string): void => {
      const message = parseMessage(line);
      add(message);
      count(message);
      corrections.push(...correctionOf(message));
    };
    await this.reportingDamage(
      backup,
      this.restic.run(["ls", "--no-lock", "--json", backup.filesId], { onLine }),
    );
    const { sparse, content } = await this.#supplement(backup);
    for (const { path, holeBytes } of sparse) add({ path, size: -holeBytes });
    // Release 0.3.0 stored none. That differs from a damaged one, which the caller must report.
    return {
      sizes,
      tallies,
      corrections,
      supplement: backup.hasSupplement ? content : gzipSync(""),
    };
  }

  /** Downloads all files and discards them, to learn why a read has failed. */
  async readAll(backup: StoredBackup, logs: readonly StoredLog[]): Promise<void> {
    for (const id of [...logs.map(({ snapshotId }) => snapshotId), backup.filesId]) {
      const args = ["dump", "--no-lock", id, "/"];
      await this.reportingDamage(backup, this.restic.run(args, { discardsOutput: true }));
    }
  }

  /**
   * Restores to `target/directory`. Without a directory, restores all of them. Returns a warning to
   * append to the result, or nothing.
   */
  async restore(backup: StoredBackup, target: string, directory?: string): Promise<string> {
    const { content, sparse: all, warning = "" } = await this.#supplement(backup);
    const sparse = all.filter(({ path }) => directory === undefined || isWithin(path, directory));
    await this.reportingDamage(
      backup,
      this.#restoreSnapshot(backup.filesId, target, directory, sparse),
    );
    for (const file of sparse)
      await this.reportingDamage(
        backup,
        restoreSparseFile(this.restic, backup.filesId, target, file),
      );
    if (content === undefined) return warning;
    await using folder = await mkdtempDisposable(join(await this.restic.scratch(""), "run-"));
    const supplement = join(folder.path, SUPPLEMENT);
    await writeFile(supplement, content);
    const unsupportedAttributes = await runAttributeTask({
      kind: "apply",
      root: target,
      directory: directory ?? "",
      supplement,
    });
    return unsupportedText(unsupportedAttributes);
  }

  /** A restore needs it more than once, and each run of restic takes half a second. */
  async #supplement(backup: StoredBackup): Promise<Supplement> {
    const known = this.#supplements.get(backup) ?? (await this.#readSupplement(backup));
    this.#supplements.set(backup, known);
    return known;
  }

  async #readSupplement(backup: StoredBackup): Promise<Supplement> {
    if (!backup.hasSupplement) return { sparse: [] };
    try {
      const args = ["dump", "--no-lock", backup.completionId, `/${SUPPLEMENT}`];
      const content = await this.reportingDamage(backup, this.restic.run(args));
      const sparse = await largeSparseFiles(content);
      // Earlier versions lack the negative patterns that leave these files out of a restore.
      const restoresSparseSeparately =
        sparse.length > 0 && (await this.restic.minorVersion()) >= 13;
      return { content, sparse: restoresSparseSeparately ? sparse : [] };
    } catch (error) {
      if (!hasCause(error, "damaged")) throw error;
      const warning = `. Warning: holes and special files may differ, because ${error.message}`;
      return { sparse: [], warning };
    }
  }

  async reportingDamage<T>({ isDamaged }: StoredBackup, read: Promise<T>): Promise<T> {
    try {
      return await read;
    } catch (error) {
      if (hasCause(error, "damaged") && !isDamaged) await this.#guard?.onDamaged?.(error);
      throw error;
    }
  }

  async #restoreSnapshot(
    id: string,
    target: string,
    directory: string | undefined,
    omitted: readonly SparseFile[],
  ): Promise<void> {
    const escapePattern = (path: string): string => path.replace(/[\\*?[]/g, "\\$&");
    const omit = directory === undefined ? "--exclude=" : "--include=!";
    const minor = await this.restic.minorVersion();
    const args = [
      `--target=${target}`,
      // Version 0.11 skips damaged data without an error.
      ...(minor < 14 ? ["--verify"] : []),
      ...(minor >= 15 ? ["--sparse"] : []),
      ...(directory === undefined ? [] : [`--include=${escapePattern(directory)}`]),
      ...omitted.map(({ path }) => omit + escapePattern(path)),
    ];
    try {
      await this.restic.restore(id, args);
    } catch (error) {
      // The lock keeps the backup from expiring meanwhile, but a restore must work without one.
      if (!hasCause(error, "locked") && !/<lock\/|\/locks\/|create lock/.test(String(error)))
        throw error;
      await this.restic.restore(id, [...args, "--no-lock"]);
    }
  }

  get #tag(): string {
    return `mirrorfarm=${this.#moduleId}`;
  }

  #backupArgs(stamp: Stamp, ...tags: readonly string[]): string[] {
    const all = [this.#tag, ...stampTags(stamp), ...tags].map((tag) => `--tag=${tag}`);
    return ["backup", "--json", `--host=${this.#node.nodeId}`, ...all];
  }
}
