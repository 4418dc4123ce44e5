/** The origins of a restore in place: a backup, a directory, or the set of an earlier restore. */
import { mkdir, readdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { resolveSafely } from "../../platform/safe-path.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import type { BackupRepository } from "./backup-repository.ts";
import type { Bases, TreeSource } from "./delta-source.ts";
import { lostLog, withMountedBackup } from "./mounted-backup.ts";
import {
  exists,
  type OpenDirectory,
  PARTIAL,
  resolved,
  runAttributeTask,
  runTool,
} from "./restore-disk.ts";
import {
  backupIdsOf,
  logIdsOf,
  needsSource,
  openBases,
  partBase,
  type RestoreSet,
} from "./restore-sets.ts";
import { type FurtherChanges, nameOf, type RestoreSource } from "./restore-source.ts";

/** `folder` is the restore's working folder (delta-folder.ts), and `base` its name as a base. */
export type WorkingDirectory = OpenDirectory & { readonly folder: string; readonly base: string };
export type WithBases = <T>(use: (bases: Bases) => Promise<T>) => Promise<T>;
/** Keeps a backup and logs of the archive from expiring, or rejects. */
export type HoldBackup = (backupId: string, logIds: readonly string[]) => Promise<void>;

export type Origin = {
  readonly name: string;
  /** The directories to replace, with the space that a copy of each needs; 0 if that is unknown. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly changes?: FurtherChanges | undefined;
  /** Reads the origin where it is. The set of the previous files then depends on it. */
  readonly direct?:
    | {
        source(directory: WorkingDirectory): Promise<TreeSource>;
        /** Opens the bases that are on this node. */
        openBases(handles: AsyncDisposableStack): Promise<Bases>;
        /** Mounts the remaining bases. */
        readonly withBackup?: WithBases | undefined;
        /** Keeps the origin for as long as the set, or rejects. Undefined if the node cannot. */
        readonly hold: (() => Promise<void>) | undefined;
        /** Completes the warning "only while …", if there is no `hold`. Undefined for no risk. */
        readonly condition: string | undefined;
      }
    | undefined;
  /** Copies the origin into the working folder. The source's `path` is relative to that folder. */
  copy?(
    directory: WorkingDirectory,
  ): Promise<{ source: TreeSource & { path: string }; warning: string }>;
  /** The origin may not last as long as the set, so it is copied if there is room. */
  readonly prefersCopy?: boolean;
};

const mountPointIn = (folder: string, purpose: string): string => join(folder, `backup-${purpose}`);

/** Null if root owns the directory, as it may before the application's first start. */
async function ownerOf({
  root,
}: OpenDirectory): Promise<{ uid: number; gid: number; mode: number } | undefined> {
  const { uid, gid, mode } = await stat(root);
  return uid === 0 ? undefined : { uid, gid, mode };
}

export type BackupAccess = {
  readonly repository: BackupRepository;
  /** The module's folder in the state directory. */
  readonly folder: string;
  /** The backup is from other machines, where the application may have had other ids. */
  readonly isForeign?: boolean;
  readonly hold?: HoldBackup | undefined;
};

export async function backupOrigin(
  { repository, folder, isForeign = false, hold }: BackupAccess,
  source: RestoreSource,
  paths: readonly string[],
): Promise<Origin> {
  const { backup, changes } = source;
  const { sizes, supplement, corrections } = await repository.describe(backup, paths);
  if (sizes.size !== paths.length || sizes.size !== backup.directoryCount) {
    throw new Error(
      "the module had other directories at the time of this backup: roll the module back, or restore with --to and then with --from-directory",
    );
  }
  const base = `backup:${backup.id}`;
  const logIds = changes?.logs.map(({ id }) => id) ?? [];
  const newOwner = async (directory: OpenDirectory) => {
    const owner = isForeign ? await ownerOf(directory) : undefined;
    return owner && { uid: owner.uid, gid: owner.gid };
  };
  const direct: Origin["direct"] = supplement && {
    async source(directory) {
      const files = {
        supplement: join(directory.folder, "supplement"),
        corrections: join(directory.folder, "corrections"),
      };
      await writeFile(files.supplement, supplement);
      await writeFile(files.corrections, JSON.stringify(corrections));
      const owner = await newOwner(directory);
      const replayedIn = changes && directory.base;
      return { kind: "directory", base, path: directory.path, backup: files, owner, replayedIn };
    },
    openBases: async () => ({}),
    withBackup: (use) =>
      withMountedBackup(repository, { backup, logIds }, mountPointIn(folder, "restore"), use),
    hold: hold && (() => hold(backup.id, logIds)),
    condition: changes ? `backup ${backup.id} and its archive exist` : `backup ${backup.id} exists`,
  };
  return {
    name: nameOf(source),
    sizes,
    changes,
    direct,
    prefersCopy: isForeign || hold === undefined,
    async copy(directory) {
      const warning = await repository.restore(
        backup,
        join(directory.folder, "base"),
        directory.path,
      );
      const [path, owner] = [`base${directory.path}`, await newOwner(directory)];
      return {
        source: { kind: "directory", base: directory.base, path, isPrivate: true, owner },
        warning,
      };
    },
  };
}

/** `source` holds directories under their full paths, or else the content of the first one. */
export async function directoryOrigin(source: string, paths: readonly string[]): Promise<Origin> {
  const sources = new Map<string, string>();
  for (const path of paths) {
    if (isWithin(resolved(path), resolved(source)))
      throw new Error(`${source} contains the replicated directory ${path}: use another path`);
    if (await exists(join(source, path)))
      sources.set(path, await resolveSafely(join(source, path)));
  }
  const names = await readdir(source).catch(() =>
    Promise.reject(new Error(`${source} is not a readable directory on this node`)),
  );
  if (names.includes(PARTIAL))
    throw new Error(`${source} holds an interrupted restore: repeat it first`);
  if (names.every((name) => name === "lost+found")) throw new Error(`${source} is empty`);
  if (sources.size === 0) sources.set(paths[0] ?? "", await resolveSafely(source));
  const sizes = new Map<string, number>();
  for (const [path, from] of sources)
    sizes.set(path, Number.parseInt(await runTool("du", "-sB1", `${from}/`), 10));
  return {
    name: source,
    sizes,
    prefersCopy: true,
    direct: {
      source: async (directory) => ({
        kind: "directory",
        base: `directory:${sources.get(directory.path)}`,
        path: "",
        isForeign: true,
        owner: await ownerOf(directory),
      }),
      openBases: async () =>
        Object.fromEntries([...sources.values()].map((from) => [`directory:${from}`, from])),
      hold: undefined,
      condition: `${source} stays unchanged`,
    },
    async copy(directory) {
      const to = join(directory.folder, "base");
      await mkdir(to, { recursive: true });
      await runAttributeTask({ kind: "copy", root: to, from: sources.get(directory.path) ?? "" });
      const owner = await ownerOf(directory);
      return {
        source: { kind: "directory", base: directory.base, path: "base", isPrivate: true, owner },
        warning: "",
      };
    },
  };
}

/**
 * Mounts the backup and the logs that a set builds on. Undefined if it needs none. With
 * `onLostLog`, a missing log is left out.
 */
export async function setBackup(
  folder: string,
  set: RestoreSet,
  repository: BackupRepository | null,
  purpose: string,
  onLostLog?: (error: Error) => void,
): Promise<WithBases | undefined> {
  const [id] = backupIdsOf(set.bases);
  if (id === undefined) return undefined;
  const need = `set ${set.id.slice(0, 8)} holds only the differences from backup ${id}`;
  if (repository === null) throw new Error(`${need}: enable backups to its repository first`);
  try {
    const catalogue = await repository.list();
    const backup = await repository.find(id, catalogue);
    const logIds = logIdsOf(set.bases).filter((logId) => {
      if (catalogue.logs.all.some((log) => log.id === logId)) return true;
      if (onLostLog === undefined) throw lostLog(logId);
      onLostLog(lostLog(logId));
      return false;
    });
    return (use) =>
      withMountedBackup(repository, { backup, logIds }, mountPointIn(folder, purpose), use);
  } catch (error) {
    throw new Error(
      `${need}, but ${describeError(error)}. If the target has changed since, enable backups to the earlier one`,
    );
  }
}

export async function setOrigin(
  folder: string,
  set: RestoreSet,
  repository: BackupRepository | null,
  hold: HoldBackup | undefined,
): Promise<Origin> {
  const [backupId] = backupIdsOf(set.bases);
  return {
    name: `Set ${set.id.slice(0, 8)}`,
    sizes: new Map(set.paths.map((path) => [path, 0])),
    direct: {
      source: async ({ path }) => ({
        kind: "set",
        base: partBase(set.id, set.paths.indexOf(path)),
      }),
      openBases: (handles) => openBases(folder, set, handles),
      withBackup: await setBackup(folder, set, repository, "restore"),
      hold: hold && backupId !== undefined ? () => hold(backupId, logIdsOf(set.bases)) : undefined,
      condition: needsSource(set) ? `the source of set ${set.id.slice(0, 8)} is intact` : undefined,
    },
  };
}
