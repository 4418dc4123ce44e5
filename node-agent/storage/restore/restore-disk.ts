/** File operations of a restore. None blocks the agent's main thread. */
import { once } from "node:events";
import { type FileHandle, lstat, mkdir, open, readdir, readFile, statfs } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { bytesText } from "#model/shared/quantity-text.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { runSteps } from "../../platform/file-steps.ts";
import { IN_BACKGROUND } from "../../platform/helper-priority.ts";
import { RESERVE_TEXT, spareOf } from "../../platform/linux/disk-space.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { DIRECTORY, openSafely, requirePrivate } from "../../platform/safe-path.ts";
import { pathsTo } from "../aside/aside-disk.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { resolveDirectory } from "../fuse/resolve-directory.ts";
import { OPEN_DIRECTORY } from "../tree/tree.ts";
import type { AttributeTask } from "./attributes-main.ts";
import { RestoreError } from "./restore-error.ts";
import { addTallies, DISTURBED, EMPTY_TALLY, type Tally } from "./tally.ts";

const PROGRESS_MS = 1_000;
const TOOL_MS_MAX = 48 * 3_600_000;

/** A replicated directory beneath its mount. The paths are valid in child processes too. */
export type OpenDirectory = {
  readonly path: string;
  readonly root: string;
  /** Its folder `.mirrorfarm-aside`, which is hidden, not replicated and on the same file system. */
  readonly hidden: string;
};

export const pathOf = ({ fd }: FileHandle): string => `${pathThrough(fd, process.pid)}/`;

export const resolved = (path: string): string => resolveDirectory(path, readMounts());

export const exists = (path: string | Buffer): Promise<boolean> =>
  lstat(path).then(
    () => true,
    (error) =>
      error.code === "ENOENT" || error.code === "ENOTDIR" ? false : Promise.reject(error),
  );

export async function runTool(...command: readonly string[]): Promise<string> {
  const args = [...IN_BACKGROUND, ...command];
  const { error, stdout, stderr } = await runProgram("nice", args, { timeout: TOOL_MS_MAX });
  if (error !== null) throw new Error(stderr.split("\n")[0] || error.message);
  return stdout;
}

export function runAttributeTask(task: AttributeTask): Promise<string> {
  const program = fileURLToPath(new URL("./attributes-main.ts", import.meta.url));
  return runTool(process.execPath, program, JSON.stringify(task));
}

export const readTally = async (root: string, only = ""): Promise<Tally> =>
  JSON.parse(await runAttributeTask({ kind: "tally", root, only }));

/** `tally` is what the copy must have below `root`. */
export type Copy = { readonly root: string; readonly tally: Tally };

/** `replayedNames`: the result of a replay on these copies, after which their sizes are unknown. */
export async function requireComplete(
  copies: readonly Copy[],
  replayedNames?: number,
): Promise<void> {
  let [expected, found] = [{ ...EMPTY_TALLY, names: replayedNames ?? 0 }, EMPTY_TALLY];
  for (const { root, tally } of copies) {
    if (!(await exists(root))) throw new Error(DISTURBED);
    expected = addTallies(expected, tally);
    found = addTallies(found, await readTally(root));
  }
  const hasSizes = replayedNames !== undefined || found.bytes === expected.bytes;
  if (found.names !== expected.names || !hasSizes) throw new Error(DISTURBED);
}

/**
 * Creates a private directory from which restored files inherit nothing. The returned path leads to
 * that directory even if the parent's owner replaces it.
 */
export async function makeRestoreFolder(
  path: string,
  handles: AsyncDisposableStack,
): Promise<string> {
  await mkdir(path, { mode: 0o700 });
  const handle = handles.use(await open(path, OPEN_DIRECTORY));
  const root = pathOf(handle);
  await handle.chown(process.geteuid?.() ?? 0, -1);
  await handle.chmod(0o700);
  if ((await readdir(root)).length > 0) throw new Error(`${path} was replaced: repeat the restore`);
  await runAttributeTask({ kind: "removeInherited", root });
  return root;
}

/** `totalBytes` is 0 if it is unknown. */
export function progressText(verb: string, bytes: number, totalBytes: number): string {
  if (totalBytes === 0) return `${verb}: ${bytesText(bytes)}`;
  const done = Math.min(bytes, totalBytes);
  return `${verb} (${Math.floor((100 * done) / totalBytes)} %, ${bytesText(done)} of ${bytesText(totalBytes)})`;
}

/** A warning to append to a result, or nothing. */
export const unsupportedText = (path: string | undefined): string =>
  path ? `. Warning: this file system cannot store all attributes (${path})` : "";

/** Neither `cp` nor an older restic reports its progress, so this follows the disk's free space. */
export async function withCopyProgress<T>(
  destination: string,
  totalBytes: number,
  onProgress: (text: string) => void,
  copy: () => Promise<T>,
): Promise<T> {
  const freeBytes = async (): Promise<number> => spareOf(await statfs(destination));
  const before = await freeBytes();
  let isCopying = true;
  const report = (now: number): void => {
    if (isCopying) onProgress(progressText("Copying", Math.max(0, before - now), totalBytes));
  };
  report(before);
  using _timer = setInterval(() => freeBytes().then(report, () => undefined), PROGRESS_MS);
  return await copy().finally(() => {
    isCopying = false;
  });
}

/** Node's own `utimes` loses the nanoseconds. */
export async function keepingMtime(directory: Buffer, change: () => Promise<void>): Promise<void> {
  await using handle = await open(directory, OPEN_DIRECTORY);
  const time = await runTool("stat", "--printf=%y", pathOf(handle));
  await change();
  await runTool("touch", "-m", "-d", time, pathOf(handle));
}

export const removeTree = (path: string): Promise<string> =>
  runTool("rm", "-rf", "--one-file-system", path);

export const openDestination = (path: string): Promise<FileHandle> =>
  openSafely(path, DIRECTORY, { mkdir: 0o777, createsLinkTarget: true });

/** Opens a folder that `makeRestoreFolder` has created, and returns a path that keeps leading to it. */
export async function openRestoreFolder(
  path: string,
  handles: AsyncDisposableStack,
): Promise<string> {
  const folder = handles.use(await open(path, OPEN_DIRECTORY));
  await runSteps(requirePrivate(folder.fd));
  return pathOf(folder);
}

async function openRoot(path: string): Promise<FileHandle> {
  const mount = findOwnMount(readMounts(), path);
  if (mount === null) return await openDestination(path);
  for await (const link of pathsTo(mount.path)) {
    if (link === mount.path) continue;
    const info = await readFile(link.replace("/fd/", "/fdinfo/"), "utf8").catch(() => "");
    if (info.includes(`mnt_id:\t${mount.parentId}\n`)) return await open(link, "r");
  }
  throw new Error(
    `cannot reach the disk beneath ${path}: stop the module, then repeat the restore`,
  );
}

export async function openDirectories(
  paths: readonly string[],
  handles: AsyncDisposableStack,
): Promise<OpenDirectory[]> {
  const directories: OpenDirectory[] = [];
  for (const path of paths) {
    const root = pathOf(handles.use(await openRoot(path)));
    // The root's mtime is replicated, and part of the previous files.
    if (!(await exists(join(root, ASIDE_FOLDER)))) {
      await keepingMtime(Buffer.from(root), async () => {
        await mkdir(join(root, ASIDE_FOLDER), { recursive: true, mode: 0o700 });
      });
    }
    // The application's user owns the parent, so the folder is used only through a descriptor.
    const hidden = handles.use(await open(join(root, ASIDE_FOLDER), OPEN_DIRECTORY));
    await hidden.chown(process.geteuid?.() ?? 0, -1);
    await hidden.chmod(0o700);
    directories.push({ path, root, hidden: pathOf(hidden) });
  }
  return directories;
}

/** A restore must not fill the disk of a running application. */
export async function requireSpace(
  directories: readonly Pick<OpenDirectory, "path" | "root">[],
  sizes: ReadonlyMap<string, number>,
): Promise<void> {
  const needed = new Map<number, number>();
  for (const { path, root } of directories) {
    const { dev } = await lstat(root);
    const bytes = (needed.get(dev) ?? 0) + (sizes.get(path) ?? 0);
    needed.set(dev, bytes);
    const spare = spareOf(await statfs(root));
    if (bytes <= spare) continue;
    throw new RestoreError(
      "noSpace",
      `not enough space for ${path}: the restore needs ${bytesText(bytes)}, and ${bytesText(Math.max(0, spare))} are available above the reserve (${RESERVE_TEXT}). Purge set-aside files or enlarge the disk`,
    );
  }
}

/** A process that has an unmounted directory open would go on writing among the restored files. */
export async function requireUnused({ path, root }: OpenDirectory): Promise<void> {
  const worker = new Worker(new URL("./holders-thread.ts", import.meta.url), {
    workerData: root,
  });
  const [holders] = await once(worker, "message");
  if (holders !== "")
    throw new Error(
      `${path} is in use by ${holders}: stop the application, then repeat the restore`,
    );
}
