/**
 * Lists a base as the archive has changed it, without writing any content. The applier works on a
 * *skeleton*: empty copies of only those entries that the archive names. For the content, each file
 * notes where its changes are in the logs (replayed-content.ts reads them).
 */
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { assert } from "#model/shared/assert.ts";
import * as file from "../../platform/linux/file.ts";
import {
  type ContentChange,
  isContentChange,
  type Position,
  type ReplayTarget,
} from "../archive/replay.ts";
import { FALLOCATE_SHIFTS, type FileId, type Operation } from "../operation.ts";
import { RENAME_WHITEOUT } from "../rename-entry.ts";
import {
  childOf,
  cName,
  createEntry,
  linkFile,
  namesIn,
  naming,
  readEntry,
  setMeta,
  typeOf,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { setMtime } from "../tree/metadata.ts";
import {
  bytesOf,
  checkCall,
  NO_PATH,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  pathKey,
  type Tree,
  treeAt,
} from "../tree/tree.ts";
import { withEntry } from "../undo/inodes.ts";
import { needsCopy } from "./restore-error.ts";
import type { SourceTree } from "./source-tree.ts";
import { DISTURBED, TallyingApplier, tallyOf, weightOf } from "./tally.ts";
import type { Content, Entry, Span } from "./tree-list.ts";

const KEEP_SIZE = 1;
const PUNCH_HOLE = 2;
/** The skeleton's folders: the directory itself, and one more name for each file with hard links. */
const [ROOT, LINKED] = ["root", "linked"];

export type SkeletonDirectory = {
  /** A new folder, on the file system of the directory. */
  readonly folder: string;
  readonly source: SourceTree;
  /** The name of the source's base. */
  readonly base: string;
};
type Directory = SkeletonDirectory & {
  readonly skeleton: Tree;
  /** The skeleton's path of each file with hard links, by the source's key. */
  readonly linked: Map<string, string>;
};

/** What an inode of the skeleton stands for. */
type Inode = {
  /** Undefined if the archive has created it. */
  readonly origin?: { readonly directory: Directory; readonly path: string };
  readonly content?: Content | undefined;
  readonly original?: Content["original"];
  /** The names of a directory's origin that have been copied, and may have been removed since. */
  copied?: Set<string>;
  /** The difference between the real link count and the skeleton's. */
  hiddenLinks: number;
  sizeBytes: number;
  isSparse: boolean;
  readonly spans: Span[];
  /** The value of `#attributeChanges` at the last change of the content. */
  changedAt?: number;
};

const newInode = (): Inode => ({ hiddenLinks: 0, sizeBytes: 0, isSparse: false, spans: [] });

function keyOf(fd: number): string {
  const { device, inodeKey } = statusOf(fd);
  return `//${device}/${inodeKey}`;
}

export class Skeleton implements ReplayTarget, Disposable {
  readonly #directories: readonly Directory[];
  readonly #applier: TallyingApplier;
  readonly #logs: readonly string[];
  readonly #fds: number[] = [];
  readonly #inodes = new Map<string, Inode>();
  /** The ids whose content has changed. */
  readonly #changed = new Map<FileId, { inode: Inode; span: Span & { last: Position } }>();
  #attributeChanges = 0;
  /** What the copies of the base's entries have added to `Tally.names`. */
  #copiedNames = 0;

  /** `directories` are in the order of their file ids, and `logs` in the order of the replay. */
  constructor(directories: readonly SkeletonDirectory[], logs: readonly string[]) {
    const open = (path: string): number => {
      this.#fds.push(openSync(path, "r"));
      return this.#fds.at(-1) ?? -1;
    };
    this.#logs = logs;
    this.#directories = directories.map((one) => {
      mkdirSync(join(one.folder, LINKED), { recursive: true });
      const directory = { ...one, skeleton: treeAt(open(one.folder)), linked: new Map() };
      this.#create(directory, directory.skeleton.rootFd, ROOT, one.source.required(""));
      return directory;
    });
    this.#applier = new TallyingApplier(directories.map(({ folder }) => open(join(folder, ROOT))));
  }

  [Symbol.dispose](): void {
    for (const fd of this.#fds) closeSync(fd);
  }

  reset(): void {
    this.#changed.clear();
    this.#applier.reset();
  }

  apply(operation: Operation, log: string, position: Position): number {
    if (isContentChange(operation)) return this.#changeContent(operation, log, position);
    const { files } = this.#applier;
    const { kind } = operation;
    if (kind === "forget") this.#changed.delete(operation.id);
    if (kind === "setattr" || kind === "setxattr") this.#attributeChanges += 1;
    if ("parent" in operation) this.#copyEntry(operation.parent, operation.name);
    if (kind === "rename") return this.#rename(operation);
    if (kind === "unlink" || kind === "rmdir")
      return this.#remove(operation, operation.parent, operation.name);
    const result = this.#applier.apply(operation);
    if (result === 0 && "birth" in operation)
      this.#inodes.set(keyOf(files.descriptor(operation.id)), newInode());
    return result;
  }

  /** The entries of directory number `index`. */
  entries(index: number): Generator<Entry> {
    const directory = this.#directories[index];
    assert(directory !== undefined, "the skeleton has the directory");
    return this.#walk(directory, "");
  }

  /** Call after `entries`, which takes a missing entry for one that the archive has deleted. */
  requireComplete(): void {
    let names = this.#copiedNames + this.#applier.names;
    for (const { folder } of this.#directories) names -= tallyOf(join(folder, ROOT)).names;
    if ((names | 0) !== 0) throw new Error(DISTURBED);
  }

  #inodeOf(fd: number): Inode {
    const inode = this.#inodes.get(keyOf(fd));
    assert(inode !== undefined || statusOf(fd).linkCount === 0, "only a deleted file is unknown");
    return inode ?? newInode();
  }

  #rename(operation: Extract<Operation, { kind: "rename" }>): number {
    const { parent, name, newParent, newName, flags } = operation;
    this.#copyEntry(newParent, newName);
    const result = this.#remove(operation, newParent, newName);
    if (result === 0 && (flags & RENAME_WHITEOUT) !== 0)
      withEntry(this.#applier.files.descriptor(parent), name, (fd) =>
        this.#inodes.set(keyOf(fd), newInode()),
      );
    return result;
  }

  /** Applies an operation that may delete the file with this name. */
  #remove(operation: Operation, parent: FileId, name: Uint8Array): number {
    const parentFd = this.#applier.files.descriptor(parent);
    if (parentFd < 0) return parentFd;
    const result = withEntry(parentFd, name, (fd) => {
      const applied = this.#applier.apply(operation);
      if (statusOf(fd).linkCount === 0) this.#inodes.delete(keyOf(fd));
      return applied;
    });
    return result ?? this.#applier.apply(operation);
  }

  #changeContent(change: ContentChange, log: string, position: Position): number {
    const { id } = change;
    let changed = this.#changed.get(id);
    if (changed === undefined) {
      const fd = this.#applier.files.descriptor(id);
      if (fd < 0) return fd;
      const order = this.#logs.indexOf(log);
      const span = { log, order, fileId: id, first: position, last: position };
      changed = { inode: this.#inodeOf(fd), span };
      changed.inode.spans.push(span);
      this.#changed.set(id, changed);
    }
    const { inode, span } = changed;
    span.last = position;
    resize(inode, change);
    if (inode.changedAt === this.#attributeChanges) return 0;
    inode.changedAt = this.#attributeChanges;
    // Has the side effects of any change: a new mtime, and the loss of the file's capabilities.
    return this.#applier.apply({ kind: "truncate", id, sizeBytes: 0 });
  }

  /** Copies the entry of the base that has this name, unless that was done before. */
  #copyEntry(parent: FileId, bytes: Uint8Array): void {
    const parentFd = this.#applier.files.descriptor(parent);
    if (parentFd < 0) return;
    const [inode, name] = [this.#inodeOf(parentFd), pathKey(bytes)];
    if (inode.origin === undefined || inode.copied?.has(name)) return;
    const { directory, path } = inode.origin;
    const entry = directory.source.entry(childOf(path, name));
    if (entry === null) return;
    inode.copied ??= new Set();
    inode.copied.add(name);
    const { mtime } = statusOf(parentFd);
    naming(entry.path, () => {
      if (entry.linkCount > 1) this.#link(directory, parentFd, name, entry);
      else this.#create(directory, parentFd, name, entry);
    });
    this.#copiedNames =
      (this.#copiedNames + weightOf(name, typeOf(entry.meta) === file.S_IFSOCK)) | 0;
    setMtime(parentFd, mtime, NO_PATH);
  }

  #create(directory: Directory, parentFd: number, name: string, entry: Entry): void {
    const { path, meta, content, linkCount, isSparse } = entry;
    const original = { sizeBytes: meta.sizeBytes, isSparse };
    checkCall(createEntry(parentFd, cName(name), meta), "create");
    withEntry(parentFd, bytesOf(name), (fd) => {
      // A copy loses these attributes too, but reports that.
      if (!setMeta(fd, meta)) throw needsCopy();
      this.#inodes.set(keyOf(fd), {
        ...newInode(),
        ...original,
        origin: { directory, path },
        content,
        original,
        hiddenLinks: linkCount - 1,
      });
    });
  }

  /** The name in `LINKED` keeps the file for its other names, which may never be copied. */
  #link(directory: Directory, parentFd: number, name: string, entry: Entry): void {
    const { skeleton, linked } = directory;
    const { linkTo: key = `/${entry.path}` } = entry;
    let path = linked.get(key);
    if (path === undefined) {
      const number = `${linked.size}`;
      skeleton.with(bytesOf(LINKED), OPEN_DIRECTORY, (fd) =>
        this.#create(directory, fd, number, entry),
      );
      path = childOf(LINKED, number);
      linked.set(key, path);
    }
    skeleton.with(bytesOf(path), OPEN_ENTRY, (fd) => {
      checkCall(linkFile(fd, parentFd, cName(name)), "link");
      this.#inodeOf(fd).hiddenLinks -= 1;
    });
  }

  *#walk(directory: Directory, path: string): Generator<Entry> {
    const { skeleton, source, linked } = directory;
    const own = path === "" ? ROOT : childOf(ROOT, path);
    const [entry, { origin, copied }] = this.#read(directory, own, path);
    yield entry;
    if (typeOf(entry.meta) !== file.S_IFDIR) return;
    const names = skeleton.with(bytesOf(own), OPEN_DIRECTORY, namesIn);
    assert(names !== null, "the skeleton stays as it is");
    for (const name of names.sort()) yield* this.#walk(directory, childOf(path, name));
    if (origin === undefined) return;
    for (const name of source.names(origin.path)) {
      if (copied?.has(name)) continue;
      const top = childOf(origin.path, name);
      for (const one of source.walk(top)) {
        const moved = childOf(path, name) + one.path.slice(top.length);
        const shared = linked.get(one.linkTo ?? "");
        yield shared === undefined
          ? { ...one, path: moved }
          : this.#read(directory, shared, moved)[0];
      }
    }
  }

  /** `own`: the path in the skeleton. */
  #read({ skeleton, base }: Directory, own: string, path: string): [Entry, Inode] {
    const result = skeleton.with(bytesOf(own), OPEN_ENTRY, (fd): [Entry, Inode] => {
      const inode = this.#inodeOf(fd);
      const { sizeBytes, isSparse, spans, content, original } = inode;
      const { meta, linkCount: skeletonLinks } = readEntry(fd, path);
      const linkCount = skeletonLinks + inode.hiddenLinks;
      const linkTo = linkCount > 1 ? keyOf(fd) : undefined;
      const entry = { path, meta: { ...meta, sizeBytes }, linkCount, linkTo, isSparse, content };
      const isAsInBase = typeOf(meta) !== file.S_IFREG || (content && spans.length === 0);
      if (isAsInBase) return [entry, inode];
      return [{ ...entry, content: { base, path: "", ...content, spans, original } }, inode];
    });
    assert(result !== null, "the skeleton stays as it is");
    return result;
  }
}

function resize(inode: Inode, change: ContentChange): void {
  const startBytes = change.kind === "truncate" ? change.sizeBytes : change.offsetBytes;
  inode.isSparse ||= startBytes > inode.sizeBytes;
  if (change.kind === "truncate") {
    inode.sizeBytes = startBytes;
    inode.isSparse &&= startBytes > 0;
  } else if (change.kind === "write") {
    if (change.data.length > 0)
      inode.sizeBytes = Math.max(inode.sizeBytes, startBytes + change.data.length);
  } else {
    // FUSE passes no such call to a primary.
    if ((change.mode & FALLOCATE_SHIFTS) !== 0) throw needsCopy();
    inode.isSparse ||= (change.mode & PUNCH_HOLE) !== 0;
    if ((change.mode & KEEP_SIZE) === 0)
      inode.sizeBytes = Math.max(inode.sizeBytes, startBytes + change.lengthBytes);
  }
}
