/**
 * Carries a stopped secondary's change record on its data disk to the VM that replaces it, so that
 * the resync is a delta. The usual checks still apply: the record must list the directories' sync
 * point, and files that changed after the recorded mount are compared.
 */
import { existsSync, lstatSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { DATA_DISK_PATH } from "#model/contract/jobs/updates.ts";
import { syncDirectory, writeFileDurably } from "../../platform/atomic-file.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";

/**
 * An installation discards a log without its `layout.json`. `copy-joined` is last, because the
 * others are ignored without it.
 */
const FILES = [
  "changes",
  "coverage",
  "inventory",
  "uncovered",
  "directories.json",
  "layout.json",
  "copy-joined",
];
/** The result of a verification, if there was one. */
const OPTIONAL_FILES = ["comparison.json", "flagged-paths"];
/** With one of these, the change record does not describe all differences. */
const OBSTACLES = [
  "resync-incomplete",
  "resync-started",
  "resync-full-wanted",
  "restore-incomplete",
];

export const handoverFolder = (moduleId: string, disk = DATA_DISK_PATH): string =>
  join(disk, ASIDE_FOLDER, `handover-${moduleId}`);

/** The agent works as root, so no other user may be able to redirect or forge the folder. */
export const isPrivateFolder = (handover: string): boolean =>
  [dirname(handover), dirname(dirname(handover))].every((path) => {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    return stat === undefined || (stat.uid === process.geteuid?.() && (stat.mode & 0o022) === 0);
  });

function copyFiles(names: readonly string[], from: string, to: string): void {
  mkdirSync(to, { recursive: true, mode: 0o700 });
  const optional = OPTIONAL_FILES.filter((name) => existsSync(join(from, name)));
  for (const name of [...optional, ...names])
    writeFileDurably(join(to, name), readFileSync(join(from, name)));
}

export function saveHandover(moduleFolder: string, handover: string): void {
  if (!isPrivateFolder(handover)) throw new Error("other users can write to its data disk's root");
  removeHandover(handover);
  removeHandover(`${handover}.new`);
  const obstacle = OBSTACLES.find((name) => existsSync(join(moduleFolder, name)));
  if (obstacle !== undefined) throw new Error(`its copy is marked ${obstacle}`);
  copyFiles([...FILES, "quorum.json"], moduleFolder, `${handover}.new`);
  renameSync(`${handover}.new`, handover);
  syncDirectory(dirname(handover));
}

/** Leaves out the quorum state, because a new machine inherits no votes. */
export function restoreHandover(handover: string, moduleFolder: string): void {
  copyFiles(FILES, handover, moduleFolder);
}

export function removeHandover(handover: string): void {
  if (!existsSync(handover) || !isPrivateFolder(handover)) return;
  rmSync(handover, { recursive: true });
  syncDirectory(dirname(handover));
}
