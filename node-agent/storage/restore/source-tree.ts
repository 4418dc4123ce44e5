/** The entries of a directory that a restore reads: a mounted backup, a copy, or an operator's. */

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import * as file from "../../platform/linux/file.ts";
import type { FileTime } from "../../platform/linux/stat.ts";
import { childOf, namesIn, naming, readEntry, stampOf, typeOf } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { bytesOf, OPEN_DIRECTORY, OPEN_ENTRY, pathKey, showPath, type Tree } from "../tree/tree.ts";
import { linkKeyOf } from "../tree/visit.ts";
import { needsCopy } from "./restore-error.ts";
import { SupplementEntry } from "./supplement.ts";
import type { Entry } from "./tree-list.ts";

export type Owner = { readonly uid: number; readonly gid: number };

/** What `restic mount` shows wrongly, by absolute path in UTF-8. */
export type Corrections = [string, { readonly isSticky: boolean; readonly mtime: FileTime }][];

export type DirectorySource = {
  readonly kind: "directory";
  readonly base: string;
  /** Within the base. */
  readonly path: string;
  /** The restore's own copy, whose files it may move. */
  readonly isPrivate?: boolean;
  /** An operator's directory, which can change. */
  readonly isForeign?: boolean;
  /** Files of the root's owner pass to this owner. With `mode`, the root gets that too. */
  readonly owner?: (Owner & { readonly mode?: number }) | undefined;
  /** The base is a mounted backup. These files hold its supplement and its `Corrections`. */
  readonly backup?: { readonly supplement: string; readonly corrections: string };
  /** The archive changes the directory. This file holds the list of the result. */
  readonly replayed?: string | undefined;
};

type Corrector = {
  correct(entry: Entry, fullPath: string): Entry;
  socketAt(path: string, fullPath: string): Entry | null;
  socketsIn(fullPath: string): readonly string[];
};

/** An entry's `linkTo` is any key that the names of one file share. */
export class SourceTree {
  readonly #tree: Tree;
  readonly #source: DirectorySource;
  readonly #top: string;
  readonly #corrector: Corrector | undefined;

  /** `tree` is the source's base. */
  constructor(tree: Tree, source: DirectorySource) {
    this.#tree = tree;
    this.#source = source;
    this.#top = pathKey(Buffer.from(source.path)).replace(/^\/+/, "");
    this.#corrector = source.backup && backupCorrector(source.backup);
  }

  entry(path: string): Entry | null {
    const { base, isForeign } = this.#source;
    const inBase = this.#inBase(path);
    const read = (fd: number): Entry => {
      const { type, linkCount } = statusOf(fd);
      const stamp = isForeign ? stampOf(statusOf(fd)) : undefined;
      const entry = {
        ...readEntry(fd, path),
        linkTo: type !== file.S_IFDIR && linkCount > 1 ? linkKeyOf(statusOf(fd)) : undefined,
        content: type === file.S_IFREG ? { base, path: inBase, stamp } : undefined,
      };
      return this.#corrector?.correct(entry, `/${inBase}`) ?? entry;
    };
    const entry = naming(`/${inBase}`, () => this.#tree.with(bytesOf(inBase), OPEN_ENTRY, read));
    return entry ?? this.#corrector?.socketAt(path, `/${inBase}`) ?? null;
  }

  required(path: string): Entry {
    return this.entry(path) ?? this.#fail(path);
  }

  /** Sorted. */
  names(path: string): string[] {
    const inBase = this.#inBase(path);
    const names =
      naming(`/${inBase}`, () => this.#tree.with(bytesOf(inBase), OPEN_DIRECTORY, namesIn)) ??
      this.#fail(path);
    return [...new Set(names.concat(this.#corrector?.socketsIn(`/${inBase}`) ?? []))].sort();
  }

  *walk(start: string): Generator<Entry> {
    const pending = [start];
    for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
      const entry = this.required(path);
      yield entry;
      if (typeOf(entry.meta) !== file.S_IFDIR) continue;
      for (const name of this.names(path).reverse()) pending.push(childOf(path, name));
    }
  }

  #inBase(path: string): string {
    return path === "" ? this.#top : childOf(this.#top, path);
  }

  #fail(path: string): never {
    throw new Error(`/${showPath(bytesOf(this.#inBase(path)))} is missing from the source`);
  }
}

const isSocket = ({ mode }: SupplementEntry): boolean => (mode & file.S_IFMT) === file.S_IFSOCK;

/** A mount shows no sockets, hard links or holes, and no details of special files. */
function backupCorrector(files: NonNullable<DirectorySource["backup"]>): Corrector {
  const corrections = new Map<string, Corrections[number][1]>(
    JSON.parse(readFileSync(files.corrections, "utf8")),
  );
  const supplement = new Map<string, SupplementEntry>();
  const sockets = new Map<string, string[]>();
  for (const line of String(gunzipSync(readFileSync(files.supplement))).split("\n")) {
    if (line === "") continue;
    const entry = SupplementEntry.parse(JSON.parse(line));
    supplement.set(entry.path, entry);
    if (!isSocket(entry)) continue;
    const parent = entry.path.slice(0, entry.path.lastIndexOf("/"));
    sockets.set(parent, [...(sockets.get(parent) ?? []), entry.path.slice(parent.length + 1)]);
  }
  const fromSupplement = (path: string, exact: SupplementEntry): Entry => {
    const { mode, uid, gid, rdev, sizeBytes, mtime, target, isSparse } = exact;
    const xattrs = exact.xattrs.filter(([name]) => name !== "security.selinux");
    const isSpecial = ![file.S_IFREG, file.S_IFDIR].includes(mode & file.S_IFMT);
    // Without a link count, any special file may have further names.
    const linkCount = exact.linkCount ?? (isSpecial ? 2 : 1);
    const meta = { mode, uid, gid, rdev, sizeBytes, mtime, xattrs, target };
    return { path, meta, isSparse, linkCount, linkTo: exact.linkTo ?? exact.path };
  };
  const correct = (entry: Entry, fullPath: string): Entry => {
    const exact = supplement.get(fullPath);
    const { meta, content, linkCount } = entry;
    const isDevice = typeOf(meta) === file.S_IFCHR || typeOf(meta) === file.S_IFBLK;
    const hasUnknownLinks =
      content !== undefined && linkCount > 1 && exact?.linkCount === undefined;
    if (hasUnknownLinks || (isDevice && exact === undefined)) throw needsCopy();
    if (exact !== undefined) return { ...fromSupplement(entry.path, exact), content };
    const { isSticky, mtime = meta.mtime } = corrections.get(String(bytesOf(fullPath))) ?? {};
    const mode = meta.mode | (isSticky ? 0o1000 : 0);
    return {
      ...entry,
      linkCount: 1,
      linkTo: undefined,
      isSparse: false,
      meta: { ...meta, mode, mtime },
    };
  };
  const socketAt = (path: string, fullPath: string): Entry | null => {
    const exact = supplement.get(fullPath);
    return exact !== undefined && isSocket(exact) ? fromSupplement(path, exact) : null;
  };
  return { correct, socketAt, socketsIn: (fullPath) => sockets.get(fullPath) ?? [] };
}
