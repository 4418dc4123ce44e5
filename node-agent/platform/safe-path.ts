/**
 * Opens a path that another account may control: any path outside the state directory and the
 * system's own folders. docs/reference/durability.md has the rule, and path-walk.ts applies it.
 */
import { closeSync, constants, existsSync, mkdirSync, openSync } from "node:fs";
import { type FileHandle, open, readFile, readlink } from "node:fs/promises";
import { dirname } from "node:path";
import { type FileSteps, runSteps, runStepsSync, steps } from "./file-steps.ts";
import {
  isForeign,
  isShared,
  O_PATH,
  quoted,
  through,
  UnsafePath,
  type WalkOptions,
  walk,
} from "./path-walk.ts";

const { O_CREAT, O_DIRECTORY, O_EXCL, O_RDONLY, O_TRUNC, O_WRONLY } = constants;
export const DIRECTORY: number = O_RDONLY | O_DIRECTORY;
export const NEW_FILE: number = O_WRONLY | O_CREAT | O_EXCL;

/** `mode` is that of a new file. */
type Options = WalkOptions & { readonly mode?: number };
type Path = string | Buffer;

const isSecret = (mode: number): boolean => (mode & 0o044) === 0;
const canWalk = (): boolean => process.platform === "linux" && existsSync("/proc/self/fd");

export function openSafelySync(path: Path, flags: number, options: Options = {}): number {
  using handles = new DisposableStack();
  try {
    return openSync(...runStepsSync(locate(path, flags, options, handles)), options.mode);
  } catch (error) {
    throw withPath(error, path);
  }
}

export async function openSafely(
  path: Path,
  flags: number,
  options: Options = {},
): Promise<FileHandle> {
  using handles = new DisposableStack();
  try {
    return await open(...(await runSteps(locate(path, flags, options, handles))), options.mode);
  } catch (error) {
    throw withPath(error, path);
  }
}

/** Calls `use` with a path that keeps leading to the directory, and ends in a slash. */
export function inDirectory<T>(path: string, options: WalkOptions, use: (held: string) => T): T {
  if (!canWalk()) {
    if (options.mkdir !== undefined) mkdirSync(path, { recursive: true, mode: options.mkdir });
    return use(`${path}/`);
  }
  const fd = openSafelySync(path, O_PATH | O_DIRECTORY, options);
  try {
    return use(`${through(fd)}/`);
  } finally {
    closeSync(fd);
  }
}

/** The result is only a name, which must be opened safely too. Linux only. */
export async function resolveSafely(path: string, options: WalkOptions = {}): Promise<string> {
  await using entry = await openSafely(path, O_PATH, options);
  return await readlink(through(entry.fd));
}

/** For a file that the operator names, which may be a pipe. */
export async function readSafely(path: string): Promise<Buffer> {
  await using file = await openSafely(path, O_RDONLY, { allowsPublic: true });
  return await file.readFile();
}

/** For an application's file: never opens a FIFO or a device. Linux only. */
export async function readRegularFile(path: string, bytesMax: number): Promise<Buffer> {
  await using entry = await openSafely(path, O_PATH, { allowsPublic: true });
  const stats = await entry.stat();
  if (!stats.isFile() || stats.size > bytesMax)
    throw new Error(`${path} is not a regular file of at most ${bytesMax} bytes`);
  return await readFile(through(entry.fd));
}

export async function writeSafely(
  path: string,
  content: string | Uint8Array,
  options: Options & { readonly flags?: number } = {},
): Promise<void> {
  await using file = await openSafely(path, options.flags ?? O_WRONLY | O_CREAT | O_TRUNC, options);
  const { mode = 0o666 } = options;
  if (isSecret(mode) && (await file.stat()).isFile()) await file.chmod(mode).catch(() => undefined);
  await file.writeFile(content);
}

/**
 * Throws unless only root can have filled this working folder. The owner of a data directory can
 * put a folder of its own in that place, and root would obey the logs and links in it.
 */
export function* requirePrivate(fd: number): FileSteps<void> {
  let isPrivate = !isShared(yield* steps.stat(through(fd)));
  for (const name of isPrivate ? yield* steps.readdir(through(fd)) : []) {
    const entry = yield* steps.lstat(through(fd, name));
    isPrivate &&= entry.isDirectory() || (entry.isFile() && !isForeign(entry.uid));
  }
  if (isPrivate) return;
  const path = quoted(Buffer.from(yield* steps.readlink(through(fd)), "latin1").toString());
  throw new UnsafePath(
    `another account could have changed ${path}. If your own chown or chmod caused that, stop the module and run: chown -h root ${path} ${path}/*; chmod 700 ${path}`,
  );
}

/** The arguments for open(2). */
function* locate(
  path: Path,
  flags: number,
  options: Options,
  handles: DisposableStack,
): FileSteps<[Path, number]> {
  const mayBeNew = (flags & O_CREAT) !== 0;
  if (!canWalk()) {
    const directory = mayBeNew ? dirname(String(path)) : path;
    if (options.mkdir !== undefined) mkdirSync(directory, { recursive: true, mode: options.mkdir });
    return [path, flags];
  }
  const found = yield* walk(path, { ...options, mayBeNew }, handles);
  if (!found.exists) return [found.path, flags | O_EXCL];
  const parent = found.parents.at(-1);
  if (mayBeNew && (flags & O_EXCL) === 0 && parent !== undefined) {
    if (yield* mayBePlanted(found.path, parent, options.mode ?? 0o666))
      throw new UnsafePath(
        `another account may have created ${path}: remove it, or use a new name`,
      );
  }
  return [found.path, flags];
}

/** A hard link would take root's output to another file, and a FIFO or a foreign file to its owner. */
function* mayBePlanted(path: Buffer, parent: number, mode: number): FileSteps<boolean> {
  const [entry, directory] = [yield* steps.stat(path), yield* steps.stat(through(parent))];
  if (!isShared(directory) || entry.isDirectory()) return false;
  if (entry.nlink > 1) return true;
  return isForeign(entry.uid) && (isSecret(mode) || !entry.isFile() || entry.uid !== directory.uid);
}

function withPath(error: unknown, path: Path): unknown {
  if (error instanceof Error && "path" in error) {
    error.message = error.message.replace(`'${error.path}'`, () => `'${path}'`);
    error.path = String(path);
  }
  return error;
}
