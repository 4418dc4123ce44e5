/** Reads the tree that a restore must produce: its entries, and the content of its files. */

import { existsSync, openSync } from "node:fs";
import { join } from "node:path";
import { assert } from "#model/shared/assert.ts";
import { close } from "../../platform/linux/file.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { segmentPath } from "../archive/segment.ts";
import { hasData, readAt } from "../tree/content.ts";
import { stampOf } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import {
  bytesOf,
  checkCall,
  NO_PATH,
  OPEN_ENTRY,
  OPEN_TO_READ,
  showPath,
  type Tree,
  treeAt,
} from "../tree/tree.ts";
import type { InodeId } from "../undo/inodes.ts";
import { shareJournal } from "../undo/journal.ts";
import { UndoLog } from "../undo/undo-log.ts";
import type { SharedUndoLog } from "../undo-port.ts";
import { type Graft, graftedEntries } from "./grafts.ts";
import { type DirectorySource, type Owner, SourceTree } from "./source-tree.ts";
import { basesOf, type Content, type Entry, logBase, readList } from "./tree-list.ts";

export const PREVIOUS = "previous";
export const SKELETON = "skeleton";

/** The folder of each base. */
export type Bases = Readonly<Record<string, string>>;

export type PlainSource = { readonly kind: "set"; readonly base: string } | DirectorySource;
export type TreeSource =
  | PlainSource
  | {
      readonly kind: "grafts";
      readonly grafts: readonly (Graft & { readonly source: PlainSource })[];
    };

export type FileReader = Disposable & {
  /** Fills `into`. */
  read(offsetBytes: number, into: Uint8Array): void;
  isHole(offsetBytes: number, lengthBytes: number): boolean;
};

export function openUndoLog(
  folder: string,
  rootFd: number,
  own: (fd: number) => number,
): SharedUndoLog {
  const open = (name: string, flags: string): number => own(openSync(join(folder, name), flags));
  const journal = shareJournal(open("journal", "r+"));
  return { rootFd, journal, blocksFd: open("blocks", "r+"), keptFd: open("kept", "r") };
}

export function overlay(log: UndoLog, id: InodeId, offsetBytes: number, into: Uint8Array): void {
  for (const { start, end, savedAt } of log.savedRanges(id, offsetBytes, offsetBytes + into.length))
    log.readSaved(savedAt, into.subarray(start - offsetBytes, end - offsetBytes));
}

/** Ignores the error of a close, which on a failed mount would hide that of a read. */
export class SourceReader implements Disposable {
  readonly #bases: Bases;
  readonly #fds: number[] = [];
  readonly #trees = new Map<string, Tree>();
  readonly #logs = new Map<string, UndoLog>();

  constructor(bases: Bases) {
    this.#bases = bases;
  }

  [Symbol.dispose](): void {
    for (const fd of this.#fds) close(fd);
  }

  canOpen(content: Content): boolean {
    return basesOf(content).every((base) => base in this.#bases);
  }

  /** The content's backup is not mounted, or an operator's file has changed. */
  isLost(content: Content): boolean {
    const { base, path, stamp } = content;
    if (!this.canOpen(content) || !existsSync(this.#folder(base))) return true;
    if (stamp === undefined) return false;
    return this.tree(base).with(bytesOf(path), OPEN_ENTRY, (fd) => stampOf(statusOf(fd))) !== stamp;
  }

  open({ base, path, stamp, spans, logs = [] }: Content): FileReader {
    assert(spans === undefined, "a file with archived changes is assembled");
    const fd = this.tree(base).open(bytesOf(path), OPEN_TO_READ);
    const requireUnchanged = (): void => {
      if (stamp === undefined || (fd >= 0 && stampOf(statusOf(fd)) === stamp)) return;
      throw new Error(`${join(this.#folder(base), showPath(bytesOf(path)))} has changed`);
    };
    if (fd < 0) requireUnchanged();
    checkCall(fd, "open the source");
    const layers = logs.map(([one, id]) => [this.undoLog(one), id] as const);
    return {
      read(offsetBytes, into) {
        into.fill(0, readAt(fd, into, offsetBytes, NO_PATH));
        requireUnchanged();
        for (const [log, id] of layers) overlay(log, id, offsetBytes, into);
      },
      isHole(offsetBytes, lengthBytes) {
        const isHole = layers.length === 0 && !hasData(fd, offsetBytes, lengthBytes);
        requireUnchanged();
        return isHole;
      },
      [Symbol.dispose]: () => void close(fd),
    };
  }

  /** `isLeftOut` also prunes directories. A left-out hard link passes its role to the next one. */
  *entries(source: TreeSource, isLeftOut: (entry: Entry) => boolean): Generator<Entry> {
    const all =
      source.kind === "grafts"
        ? graftedEntries(source.grafts, (graft) => this.#entriesIn(graft.source, graft.from))
        : this.#entriesIn(source, "");
    const firstNames = new Map<string, string>();
    let pruned: string | null = null;
    for (const entry of all) {
      const { path, linkTo = path } = entry;
      if (pruned !== null && path.startsWith(pruned)) continue;
      if (path !== "" && isLeftOut(entry)) {
        pruned = `${path}/`;
        continue;
      }
      yield { ...entry, linkTo: firstNames.get(linkTo) };
      if (entry.linkCount > 1 && !firstNames.has(linkTo)) firstNames.set(linkTo, path);
    }
  }

  tree(base: string): Tree {
    const tree =
      this.#trees.get(base) ?? treeAt(this.#own(openSafelySync(this.#folder(base), DIRECTORY)));
    this.#trees.set(base, tree);
    return tree;
  }

  segment(log: string, number: number): string {
    return join(this.#folder(logBase(log)), segmentPath(log, number));
  }

  undoLog(base: string): UndoLog {
    let log = this.#logs.get(base);
    if (log === undefined) {
      log = new UndoLog(
        openUndoLog(this.#folder(base), this.tree(base).rootFd, (fd) => this.#own(fd)),
      );
      log.load();
      this.#logs.set(base, log);
    }
    return log;
  }

  /** Includes at least the entries at and below `top`. */
  #entriesIn(source: PlainSource, top: string): Iterable<Entry> {
    if (source.kind === "set") return readList(join(this.#folder(source.base), PREVIOUS));
    if (source.replayed !== undefined) return withOwner(readList(source.replayed), source.owner);
    const tree = new SourceTree(this.tree(source.base), source);
    return top !== "" && tree.entry(top) === null ? [] : withOwner(tree.walk(top), source.owner);
  }

  #folder(base: string): string {
    const folder = this.#bases[base];
    if (folder === undefined) throw new Error(`${base} is not available`);
    return folder;
  }

  #own(fd: number): number {
    this.#fds.push(fd);
    return fd;
  }
}

function* withOwner(entries: Iterable<Entry>, to: DirectorySource["owner"]): Generator<Entry> {
  let from: Owner | undefined;
  for (const entry of entries) {
    const { meta } = entry;
    from ??= meta;
    if (to === undefined || (from.uid === 0 && to.mode === undefined)) {
      yield entry;
      continue;
    }
    const uid = meta.uid === from.uid ? to.uid : meta.uid;
    const gid = meta.gid === from.gid ? to.gid : meta.gid;
    const mode = entry.path === "" ? (to.mode ?? meta.mode) : meta.mode;
    yield { ...entry, meta: { ...meta, uid, gid, mode } };
  }
}
