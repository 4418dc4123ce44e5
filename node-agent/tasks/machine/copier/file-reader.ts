/** Reads the files below a directory for a copy. Its arguments and results can cross a network. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import * as file from "../../../platform/linux/file.ts";
import { readAt } from "../../../storage/tree/content.ts";
import { type EntryMeta, naming, readEntry } from "../../../storage/tree/entries.ts";
import { statusOf } from "../../../storage/tree/file-attributes.ts";
import {
  bytesOf,
  NO_PATH,
  OPEN_ENTRY,
  type Tree,
  treeAt,
  withOpened,
} from "../../../storage/tree/tree.ts";
import { withDirectory } from "../../../storage/tree/with-directory.ts";
import { flagsOf } from "./file-flags.ts";
import { type Window, WindowReader, windowsOf } from "./windows.ts";

/** Such a file's content travels with its description. */
const SMALL_BYTES = 64 * 1024;
const LIST_PIECE_BYTES = 2 ** 20;
/** ext4 refuses those of btrfs. XFS lists each ACL a second time, and that copy would become outdated. */
const NATIVE_XATTR = /^(?:btrfs\.|trusted\.SGI_ACL_)/u;
const TYPES: Readonly<Record<string, number>> = { f: file.S_IFREG, d: file.S_IFDIR };

/** All paths are Latin-1. */
export type Described = {
  readonly meta: EntryMeta;
  readonly inode: string;
  readonly flags: number;
  /** A regular file has one of these two. */
  readonly content?: Uint8Array;
  readonly windows?: readonly number[];
};

export const withTree = <T>(root: string, use: (tree: Tree) => T): T =>
  withDirectory(root, (fd) => use(treeAt(fd)));

/** Null unless the path is a regular file or a directory. Opening anything else could have an effect. */
export function withFile<T>(tree: Tree, path: string, use: (fd: number) => T): T | null {
  const open = (entry: number): T | null => {
    if (![file.S_IFREG, file.S_IFDIR].includes(statusOf(entry).type)) return null;
    const flags = file.O_RDONLY | file.O_CLOEXEC;
    return withOpened(file.openat(file.AT_FDCWD, file.descriptorPath(entry), flags, 0), use);
  };
  return naming(path, () => tree.with(bytesOf(path), OPEN_ENTRY, open));
}

function inodeOf(fd: number): string {
  const { words } = statusOf(fd);
  return `${(BigInt(words[9] ?? 0) << 32n) | BigInt(words[8] ?? 0)}`;
}

function entryOf(fd: number): { meta: EntryMeta; isSparse: boolean } {
  const { meta, isSparse } = readEntry(fd, "");
  const xattrs = meta.xattrs.filter(([name]) => !NATIVE_XATTR.test(name));
  return { meta: { ...meta, xattrs }, isSparse };
}

function describeOpen(fd: number, type: number): Described | null {
  const { meta, isSparse } = entryOf(fd);
  const { blocks } = statusOf(fd);
  if ((meta.mode & file.S_IFMT) !== type) return null;
  const found = { meta, inode: inodeOf(fd), flags: flagsOf(fd) };
  if (type === file.S_IFDIR) return found;
  const spareBytes = blocks * 512 - meta.sizeBytes;
  if (isSparse || meta.sizeBytes > SMALL_BYTES || spareBytes > SMALL_BYTES / 4)
    return { ...found, windows: windowsOf(fd, meta.sizeBytes) };
  const content = Buffer.alloc(meta.sizeBytes);
  readAt(fd, content, 0, NO_PATH);
  return { ...found, content };
}

function describe(tree: Tree, path: string, type: string): Described | null {
  const wanted = TYPES[type];
  if (wanted !== undefined) return withFile(tree, path, (fd) => describeOpen(fd, wanted));
  const read = (fd: number): Described => ({
    meta: entryOf(fd).meta,
    inode: inodeOf(fd),
    flags: 0,
  });
  const found = naming(path, () => tree.with(bytesOf(path), OPEN_ENTRY, read));
  return found && !Object.values(TYPES).includes(found.meta.mode & file.S_IFMT) ? found : null;
}

async function* find(root: string, args: readonly string[]): AsyncGenerator<Buffer> {
  const env = { PATH: process.env["PATH"], LC_ALL: "C" };
  const child = spawn("find", [root, ...args], { env, stdio: ["ignore", "pipe", "pipe"] });
  const [errors, closed] = [text(child.stderr), once(child, "close")];
  try {
    let [pieces, bytes]: [Buffer[], number] = [[], 0];
    for await (const piece of child.stdout) {
      pieces.push(piece);
      bytes += piece.length;
      if (bytes < LIST_PIECE_BYTES) continue;
      yield Buffer.concat(pieces);
      [pieces, bytes] = [[], 0];
    }
    yield Buffer.concat(pieces);
    const [[code], lines] = [await closed, (await errors).split("\n").filter(Boolean)];
    const error = lines.find((line) => !line.endsWith("No such file or directory"));
    if (error !== undefined) throw new Error(error.replaceAll(root, ""));
    if (code !== 0 && (code !== 1 || lines.length === 0)) throw new Error("find has failed");
  } finally {
    child.kill();
  }
}

export class FileReader {
  readonly #root: string;
  #windows: WindowReader | undefined;
  #list: AsyncGenerator<Buffer> | undefined;

  constructor(root: string) {
    this.#root = root;
  }

  /** Both ends of a copy need the same key for their digests. */
  useKey(key: Uint8Array): void {
    this.#windows = new WindowReader(key);
  }

  get #reader(): WindowReader {
    if (this.#windows === undefined) throw new Error("the digests have no key");
    return this.#windows;
  }

  /** Lists the stamps of all files but those below a path that matches `skipped`. `key` is a format of find(1). */
  async beginList(key: string, skipped: string | null): Promise<void> {
    const print = ["-printf", `%y ${key} %C@ /%P\\0`];
    const regex = ["-regextype", "posix-extended", "-regex", `${this.#root}(${skipped})`];
    const prune = skipped === null ? [] : ["-type", "d", ...regex, "-prune"];
    await this.#list?.return(undefined);
    this.#list = find(this.#root, ["-mindepth", "1", ...print, ...prune]);
  }

  /** Null at the end of the list. */
  async continueList(): Promise<Uint8Array | null> {
    return (await this.#list?.next())?.value ?? null;
  }

  /** Null for a file that has vanished, or no longer has the type of its stamp. */
  describe(files: readonly (readonly [path: string, type: string])[]): (Described | null)[] {
    return withTree(this.#root, (tree) => files.map(([path, type]) => describe(tree, path, type)));
  }

  #withFile<T>(path: string, use: (fd: number) => T): T | null {
    return withTree(this.#root, (tree) => withFile(tree, path, use));
  }

  /** Null if the file has vanished, or another has taken its name. */
  readWindow(
    path: string,
    { inode, meta }: Pick<Described, "inode" | "meta">,
    index: number,
    known: Uint8Array | null,
  ): Window | null {
    return this.#withFile(path, (fd) =>
      inodeOf(fd) === inode ? this.#reader.read(fd, index, meta.sizeBytes, known) : null,
    );
  }

  digests(path: string, index: number): Uint8Array | null {
    return this.#withFile(path, (fd) => this.#reader.digests(fd, index, statusOf(fd).sizeBytes));
  }

  /** Null for anything but a regular file whose ctime is at most `untilMs`. */
  fingerprints(paths: readonly string[], untilMs: number): (string | null)[] {
    const read = (fd: number): string | null => {
      const { type, ctime, sizeBytes } = statusOf(fd);
      const isOld = ctime.seconds * 1_000 + ctime.nanoseconds / 1e6 <= untilMs;
      return type === file.S_IFREG && isOld ? this.#reader.fingerprint(fd, sizeBytes) : null;
    };
    return withTree(this.#root, (tree) => paths.map((path) => withFile(tree, path, read)));
  }

  /** Latin-1. Null for anything but a regular file. */
  texts(paths: readonly string[]): (string | null)[] {
    const read = (fd: number): string | null =>
      statusOf(fd).type === file.S_IFREG ? readFileSync(fd, "latin1") : null;
    return withTree(this.#root, (tree) => paths.map((path) => withFile(tree, path, read)));
  }

  /** Omits the paths without flags. */
  flags(paths: readonly string[]): Map<string, number> {
    const all = withTree(this.#root, (tree) =>
      paths.map((path) => [path, withFile(tree, path, flagsOf) ?? 0] as const),
    );
    return new Map(all.filter(([, flags]) => flags !== 0));
  }
}
