/** Compares a module's unmounted directories with the records of what this node last replicated. */
import { existsSync } from "node:fs";
import { readFile, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  checkIdentity,
  type DirectoryFacts,
  type DirectoryRecord,
  type Finding,
  fstabMountPoints,
} from "#model/directories/identity.ts";
import { UnsafePath } from "../../platform/path-walk.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { DIRECTORY, openSafely } from "../../platform/safe-path.ts";
import { recordWrittenMs } from "../change-log/change-store.ts";
import { joinedMarker, restoreJournalPath } from "../change-log/incomplete-marker.ts";
import type { OpenOptions, ReplicatedTree } from "../engine-port.ts";
import { clearStale } from "../fuse/mount-tree.ts";
import { lacksSyncPointXattr, readLoneCopy } from "../root-xattrs.ts";
import { hasLayoutChanged } from "./directory-layout.ts";
import { diskMountPoints, mountPointOf, ownerOf, readFacts } from "./facts.ts";
import { movedLinkProblem } from "./moved-link.ts";
import { type DirectoryRecords, readDirectoryRecords, writeDirectoryRecords } from "./records.ts";

/** A change through the mount happens at most this long after its entry in the change log. */
const LOG_LEAD_MS = 1_000;

export type ModuleDirectories = Pick<OpenOptions, "moduleId" | "stateDirectory" | "trees"> & {
  /** The paths in the module's variable `REBUILT_DIRECTORIES`. */
  readonly rebuilt?: readonly string[];
};

/** Rejects if a directory cannot be read or lacks a `<tocheck>` path. */
export async function checkDirectories(module: ModuleDirectories): Promise<Finding[]> {
  const { moduleId, stateDirectory, trees, rebuilt = [] } = module;
  if (existsSync(restoreJournalPath(stateDirectory))) {
    throw new Error(
      `a restore has not finished. Unless the other node serves, repeat mirrorfarm backup restore ${moduleId} on this node`,
    );
  }
  const stored = readDirectoryRecords(stateDirectory);
  let records = stored ?? (await recordUpgraded(module));
  const wasReplicated = stored === null && records !== null && !hasLayoutChanged(stateDirectory);
  const hasDataDisk = trees.some(({ path }) => stored?.[path]?.isOnRootDisk === false);
  const findings: Finding[] = [];
  for (const tree of trees) {
    const { path } = tree;
    const record = records?.[path] ?? null;
    const facts = await factsOf(stateDirectory, tree);
    const expected =
      record === null || record.isInherited ? await mountedAtBoot(path) : [record.mountPoint];
    const mounted = ["/", ...diskMountPoints()];
    const absentMount = expected.find((mountPoint) => !mounted.includes(mountPoint)) ?? null;
    const owner = ownerOf(moduleId, path);
    const identified = checkIdentity({
      path,
      owner,
      record,
      facts,
      absentMount,
      wasReplicated,
      hasDataDisk,
      isRebuilt: rebuilt.includes(path),
    });
    // An emptied directory has no writes to preserve, and another module's mark does not count.
    const isOwn = identified.hasFiles && facts?.mark?.owner === owner;
    const loneCopy = isOwn ? readLoneCopy(path) : null;
    const finding = loneCopy === null ? identified : { ...identified, loneCopy };
    if (finding.kind === "emptied" && record !== null && record.wasEmptied !== true) {
      records = { ...records, [path]: { ...record, wasEmptied: true } };
      await writeDirectoryRecords(stateDirectory, records);
    }
    if (finding.kind !== "missing") requireCheckedPaths(tree);
    // A node that has never replicated is covered by the first-start rules of the quorum protocol.
    // A mark left by an earlier machine still shows the age of its copy.
    if (records !== null || finding.kind !== "added") findings.push(finding);
    else if (finding.generation !== undefined) findings.push({ ...finding, kind: "same" });
  }
  return findings;
}

function requireCheckedPaths({ path, toCheck = [] }: ReplicatedTree): void {
  const absent = toCheck.map((name) => join(path, name)).find((file) => !existsSync(file));
  if (absent !== undefined) {
    throw new Error(`${absent} (<tocheck>) does not exist: is the data disk mounted?`);
  }
}

/** Creates the directories' identities after an upgrade from a release that had none. */
export async function adoptDirectories(module: ModuleDirectories): Promise<void> {
  if (readDirectoryRecords(module.stateDirectory) !== null) return;
  // The check before the next mount reports a directory that cannot be read.
  await recordUpgraded(module).catch(() => null);
}

/**
 * Earlier releases left a sync point xattr on each directory that they replicated. The records
 * are stored only when every directory has it, because a missing disk may still come back.
 */
async function recordUpgraded(module: ModuleDirectories): Promise<DirectoryRecords | null> {
  const { stateDirectory, trees } = module;
  if (!joinedMarker(stateDirectory).isSet()) return null;
  const records: Record<string, DirectoryRecord> = {};
  for (const tree of trees) {
    const facts = await factsOf(stateDirectory, tree);
    if (facts === null || lacksSyncPointXattr(tree.path)) continue;
    const lastLoggedMs = recordWrittenMs(stateDirectory) ?? Number.POSITIVE_INFINITY;
    const isEdited = (await stat(tree.path)).mtimeMs > lastLoggedMs + LOG_LEAD_MS;
    records[tree.path] = {
      ...facts,
      mountPoint: mountPointOf(await realpath(tree.path)),
      wasEmptied: facts.content !== "files" && isEdited,
    };
  }
  if (trees.every(({ path }) => path in records)) {
    await writeDirectoryRecords(stateDirectory, records);
  }
  return records;
}

async function factsOf(
  stateDirectory: string,
  tree: ReplicatedTree,
): Promise<DirectoryFacts | null> {
  const { path } = tree;
  const cleared = clearStale(path);
  if (!cleared.ok && cleared.error.kind === "alreadyServed") {
    throw new Error(`${path} is already mounted by another module or data process`);
  }
  try {
    await using directory = await openSafely(path, DIRECTORY);
    const moved = movedLinkProblem(stateDirectory, path, directory.fd);
    if (moved !== null) throw new UnsafePath(moved);
    return await readFacts(pathThrough(directory.fd), tree);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}

async function mountedAtBoot(path: string): Promise<string[]> {
  const fstab = await readFile("/etc/fstab", "utf8").catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? "" : Promise.reject(error),
  );
  return fstabMountPoints(fstab, await realpath(path).catch(() => path));
}
