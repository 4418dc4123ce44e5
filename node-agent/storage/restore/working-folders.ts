/** Opens the working folders of a restore (delta-folder.ts), and prepares its sources in them. */

import { mkdir, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { SpaceNeed } from "#model/backup/restore-space.ts";
import { assert } from "#model/shared/assert.ts";
import { spareOf } from "../../platform/linux/disk-space.ts";
import type { ReplicatedTree, ReplicationEngine } from "../engine-port.ts";
import { RESTORE_FOLDER } from "../undo-port.ts";
import type { DeltaDirectory } from "./delta-folder.ts";
import type { RunTask } from "./delta-process.ts";
import type { Bases, PlainSource, TreeSource } from "./delta-source.ts";
import type { DeltaResult } from "./delta-tasks.ts";
import { graftOf, isExact } from "./grafts.ts";
import {
  knownPath,
  type Origin,
  type Progress,
  type Slot,
  type WorkingDirectory,
} from "./origin.ts";
import { inArchiveOrder, replayOnSkeletons } from "./replay-step.ts";
import {
  type Copy,
  type OpenDirectory,
  openDirectories,
  openRestoreFolder,
  removeTree,
  requireComplete,
  requireSpace,
  withCopyProgress,
} from "./restore-disk.ts";
import { needsCopy } from "./restore-error.ts";
import { partBase } from "./restore-sets.ts";
import type { DirectorySource } from "./source-tree.ts";

/** A file in the first working folder. */
export const STAGED = "staged";

export type RestoreTarget = {
  /** The module's folder in the state directory. */
  readonly folder: string;
  readonly trees: readonly ReplicatedTree[];
  /** Null while the directories are not mounted. */
  readonly engine: Pick<ReplicationEngine, "openSnapshot" | "closeSnapshot"> | null;
  readonly run: RunTask;
  readonly onProgress: Progress;
};

/** The source of each replicated directory that an origin covers. */
export type Sources = ReadonlyMap<string, TreeSource>;

export const workingFolder = ({ hidden }: OpenDirectory, name: string = RESTORE_FOLDER): string =>
  join(hidden, name);

export async function openWorking(
  paths: readonly string[],
  setId: string,
  handles: AsyncDisposableStack,
  name?: string,
): Promise<WorkingDirectory[]> {
  const working: WorkingDirectory[] = [];
  for (const [index, one] of (await openDirectories(paths, handles)).entries()) {
    const folder = await openRestoreFolder(workingFolder(one, name), handles);
    working.push({ ...one, folder, base: partBase(setId, index) });
  }
  return working;
}

export const basesOfFolders = (working: readonly WorkingDirectory[]): Bases =>
  Object.fromEntries(working.map(({ base, folder }) => [base, folder]));

export function deltaDirectories(
  { trees }: Pick<RestoreTarget, "trees">,
  working: readonly WorkingDirectory[],
  sources: Sources,
  mode?: DeltaDirectory["mode"],
): DeltaDirectory[] {
  return working.map((one) => {
    const [tree, source] = [trees.find(({ path }) => path === one.path), sources.get(one.path)];
    if (tree === undefined || source === undefined)
      throw new Error(`${one.path} is no longer a directory of the module`);
    return { ...one, notReplicated: tree.notReplicated, source, mode };
  });
}

/** The replicated directories that the origin has anything for. */
export const coveredPaths = ({ folder, trees }: RestoreTarget, origin: Origin): string[] =>
  trees
    .map(({ path }) => path)
    .filter((path) => origin.paths.some((saved) => graftOf(saved, knownPath(folder, path))));

/** Assigns a directory to each path that is needed. A replay of the archive needs them all. */
export function hostsOf<T extends OpenDirectory>(
  folder: string,
  { paths, changes }: Origin,
  directories: readonly T[],
): (Omit<Slot, "work" | "host"> & { readonly host: T; readonly isUsed: boolean })[] {
  return paths.flatMap((saved) => {
    const user = directories.find(({ path }) => graftOf(saved, knownPath(folder, path)));
    const host = user ?? (changes && directories[0]);
    if (host === undefined) return [];
    return {
      ...saved,
      host,
      isUsed: host === user,
      isExact: isExact(saved, knownPath(folder, host.path)),
    };
  });
}

export function requireRoomForCopy(
  slots: readonly { host: OpenDirectory; bytes: number }[],
): Promise<void> {
  const byHost = Map.groupBy(slots, ({ host }) => host);
  const sizes = [...byHost].map(
    ([{ path }, own]) => [path, own.reduce((sum, { bytes }) => sum + bytes, 0)] as const,
  );
  return requireSpace([...byHost.keys()], new Map(sizes));
}

async function createSlots(folder: string, origin: Origin, working: readonly WorkingDirectory[]) {
  for (const one of working) await removeTree(join(one.folder, "work"));
  const slots = hostsOf(folder, origin, working).map((slot, index) => ({
    ...slot,
    work: join(slot.host.folder, "work", String(index)),
  }));
  for (const { work } of slots) await mkdir(work, { recursive: true });
  return slots;
}

function sourcesOf(
  folder: string,
  working: readonly WorkingDirectory[],
  prepared: readonly (Slot & { readonly source: PlainSource })[],
): Sources {
  const sources = new Map<string, TreeSource>();
  for (const one of working) {
    const exact = prepared.find((slot) => slot.isExact && slot.host === one);
    const grafts = prepared.flatMap((slot) => {
      const graft = graftOf(slot, knownPath(folder, one.path));
      return graft ? { ...graft, source: slot.source } : [];
    });
    sources.set(one.path, exact?.source ?? { kind: "grafts", grafts });
  }
  return sources;
}

/** Calls `use` while the origin can be read where it is. */
export async function withDirectSources(
  target: RestoreTarget,
  origin: Origin,
  working: readonly WorkingDirectory[],
  usesReserve: boolean,
  use: (sources: Sources, bases: Bases) => Promise<DeltaResult>,
): Promise<DeltaResult> {
  const { direct, changes } = origin;
  if (direct === undefined) throw needsCopy();
  await using handles = new AsyncDisposableStack();
  const prepared: (Slot & { readonly source: PlainSource })[] = [];
  for (const slot of await createSlots(target.folder, origin, working))
    prepared.push({ ...slot, source: await direct.source(slot) });
  const local = { ...(await direct.openBases(handles)), ...basesOfFolders(working) };
  const read = async (mounted: Bases): Promise<DeltaResult> => {
    const bases = { ...local, ...mounted };
    const directories = prepared.map(({ storedAt, work, source }) => ({
      path: storedAt,
      work,
      source,
    }));
    if (changes !== undefined)
      await replayOnSkeletons(target, changes, { directories, bases, usesReserve });
    return await use(sourcesOf(target.folder, working, prepared), bases);
  };
  return await (direct.withBackup?.(read) ?? read({}));
}

/** `warning` is to be appended to the result, and may be empty. Call `check` once the copies are listed. */
export async function copySources(
  { folder, onProgress }: RestoreTarget,
  origin: Origin,
  working: readonly WorkingDirectory[],
): Promise<{ sources: Sources; warning: string; check(): Promise<void> }> {
  const { copy, changes } = origin;
  assert(copy !== undefined, "the origin can be copied");
  const slots = await createSlots(folder, origin, working);
  const downloads = join(working[0]?.folder ?? "", "changes");
  if (changes !== undefined) {
    await mkdir(downloads);
    await changes.download(downloads, onProgress);
  }
  await requireRoomForCopy(slots);
  let warning = "";
  const prepared: (Slot & { readonly source: DirectorySource })[] = [];
  const copies: (Copy & { readonly path: string })[] = [];
  for (const [index, slot] of slots.entries()) {
    const name = slot.isExact ? "base" : slot.isUsed ? `base-${index}` : `work/${index}/base`;
    const copied = await withCopyProgress(slot.host.root, slot.bytes, onProgress, () =>
      copy(slot, name),
    );
    // The files of a copy that several directories may read must stay where they are.
    prepared.push({ ...slot, source: { ...copied.source, isPrivate: slot.isExact } });
    const root = join(slot.host.folder, copied.source.path);
    copies.push({ path: slot.storedAt, root, tally: copied.tally });
    warning ||= copied.warning;
  }
  let replayedNames: number | undefined;
  if (changes !== undefined) {
    await requireComplete(copies);
    replayedNames = await changes.apply(
      downloads,
      inArchiveOrder(changes, copies).map(({ root }) => root),
      onProgress,
    );
    await removeTree(downloads);
  }
  const check = (): Promise<void> => requireComplete(copies, replayedNames);
  return { sources: sourcesOf(folder, working, prepared), warning, check };
}

/** Both lists of bytes have one figure for each directory. */
export function spaceNeeds(
  folder: string,
  working: readonly WorkingDirectory[],
  staged: readonly number[] = [],
  growth: readonly number[] = [],
): Promise<SpaceNeed[]> {
  return Promise.all(
    working.map(async ({ path, root }, index) => ({
      path: knownPath(folder, path).path,
      device: String((await stat(root)).dev),
      spareBytes: spareOf(await statfs(root)),
      stagedBytes: staged[index] ?? 0,
      growthBytes: growth[index] ?? 0,
    })),
  );
}
