/** Reads the files from which a scratch copy derives. Paths and names are in Latin-1. */
import { listDirectory } from "../../platform/linux/directory.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { readAt } from "../tree/content.ts";
import { bytesOf, checkCall, NO_PATH, OPEN_ENTRY, pathKey, withOpened } from "../tree/tree.ts";
import {
  type Attributes,
  readAttributes,
  reopenToRead,
  statOf,
  withEntry,
} from "../undo/inodes.ts";

/** `identity` is that of the inode when it was looked up. */
export type Original = { readonly path: string; readonly identity: string };
export type FoundOriginal = { readonly original: Original; readonly attributes: Attributes };

const OPEN_FILES_MAX = 256;
const stat = new Stat();

const identityOf = ({ deviceNumbers, inodeKey }: Stat): string => `${deviceNumbers} ${inodeKey}`;
const open = (path: string): number =>
  file.openat(file.AT_FDCWD, withNul(bytesOf(path || "/")), OPEN_ENTRY, 0);

function describe(path: string, fd: number): FoundOriginal {
  const attributes = readAttributes(fd);
  return { original: { path, identity: identityOf(statOf(attributes)) }, attributes };
}

/** Null if the path leads elsewhere by now, so that no account can redirect it with a link. */
const withOriginal = <T>({ path, identity }: Original, use: (fd: number) => T): T | null =>
  withOpened(open(path), (fd) =>
    stat.of(fd) === 0 && identityOf(stat) === identity ? use(fd) : null,
  );

export class Originals {
  /** In the order of their opening. */
  readonly #files = new Map<Original, number>();

  at(path: string): FoundOriginal | null {
    return withOpened(open(path), (fd) => describe(path, fd));
  }

  child(directory: Original, name: string): FoundOriginal | null {
    return withOriginal(directory, (parent) =>
      withEntry(parent, bytesOf(name), (fd) => describe(`${directory.path}/${name}`, fd)),
    );
  }

  /** The `d_type` of each name. */
  list(directory: Original): [name: string, type: number][] {
    const entries = withOriginal(directory, listDirectory) ?? [];
    if (typeof entries !== "number") return entries.map(({ name, type }) => [pathKey(name), type]);
    checkCall(entries, "getdents");
    return [];
  }

  read(original: Original, offsetBytes: number, into: Uint8Array): number {
    return readAt(this.#files.get(original) ?? this.#open(original), into, offsetBytes, NO_PATH);
  }

  #open(original: Original): number {
    const fd = checkCall(withOriginal(original, reopenToRead) ?? -ERRNO.ESTALE, "open");
    for (const [oldest, oldestFd] of this.#files) {
      if (this.#files.size < OPEN_FILES_MAX) break;
      file.close(oldestFd);
      this.#files.delete(oldest);
    }
    this.#files.set(original, fd);
    return fd;
  }
}
