/**
 * Makes room on a disk that is too small for both versions of the files. After a plan that only
 * counts, it finds the present files that the restore replaces, and deletes them beforehand.
 * Its memory grows with the number of files.
 */

import { mkdirSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { PAGE_BYTES } from "../tree/content.ts";
import {
  childOf,
  cName,
  linkFile,
  namesIn,
  naming,
  parentOf,
  readEntry,
  stampOf,
  typeOf,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { bytesOf, checkCall, OPEN_DIRECTORY, OPEN_ENTRY, OPEN_TO_READ } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { type InodeId, idOf } from "../undo/inodes.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import { readContent } from "./delta-pages.ts";
import { PREVIOUS, type TreeSource } from "./delta-source.ts";
import type { Planned } from "./delta-stager.ts";
import { coveredNames } from "./grafts.ts";
import { type Accept, assemble, replayedBatches } from "./replayed-content.ts";
import {
  basesOf,
  type Content,
  type Entry,
  type FileEntry,
  ListWriter,
  readList,
} from "./tree-list.ts";

/** Becomes the directory's part of the set of previous files. */
export const HELD = "held";
const DOOMED = "doomed";
const present = Buffer.alloc(CHUNK_BYTES);

/** A regular file, under all its names. */
type LiveFile = {
  readonly inode: InodeId;
  readonly names: [Entry, ...Entry[]];
  readonly bytes: number;
  /** The plan's entry, if the file already has its restored content. */
  equal?: Planned | undefined;
  /** Where the set can read its content. */
  content?: Content | undefined;
};

export type Holding = {
  /** The archive's latest state of the directory. Undefined if it has none. */
  readonly archive?: TreeSource | undefined;
  /** The name of `HELD` as a base. */
  readonly base: string;
  /** The source of the restore lasts as long as the set. */
  readonly trustsSource: boolean;
};

export class Survey {
  readonly #folder: DeltaFolder;
  readonly #plan = new Map<string, Planned>();
  readonly #entries: { readonly entry: Entry; readonly file?: LiveFile }[] = [];
  readonly #files = new Map<InodeId, LiveFile>();
  readonly #kept = new Set<LiveFile>();
  readonly #covered: ReadonlyMap<string, ReadonlySet<string>>;

  constructor(folder: DeltaFolder) {
    this.#folder = folder;
    for (const entry of readList<Planned>(folder.file("plan"))) this.#plan.set(entry.path, entry);
    this.#covered = coveredNames(this.#plan.values());
    const pending = [""];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const path = next;
      folder.onStep(0);
      for (const child of naming(path, () => this.#read(path))) pending.push(child);
    }
  }

  /** The space that the restored files need, less that of the files to delete. */
  get growthBytes(): number {
    const files = [...this.#files.values()];
    const equal = new Set(files.map((one) => one.equal));
    let bytes = 0;
    for (const entry of this.#plan.values()) {
      if (entry.content === undefined || entry.linkTo !== undefined || equal.has(entry)) continue;
      bytes += Math.ceil((entry.dataBytes ?? entry.meta.sizeBytes) / PAGE_BYTES) * PAGE_BYTES;
    }
    for (const one of files) {
      const hasAllNames = one.names.length === one.names[0].linkCount;
      if (one.equal === undefined && hasAllNames && !this.#kept.has(one)) bytes -= one.bytes;
    }
    return bytes;
  }

  /**
   * Lists the present tree in `HELD`, and returns the bases that the list needs. A file whose
   * content is nowhere else gets a hard link there, and so keeps its space.
   */
  async hold({ archive, base, trustsSource }: Holding): Promise<string[]> {
    const files = [...this.#files.values()];
    for (const one of files) if (trustsSource) one.content = one.equal?.content;
    if (archive !== undefined)
      await this.#findIn(
        archive,
        files.filter(({ content }) => content === undefined),
      );
    const kept = this.#folder.file(`${HELD}/kept`);
    mkdirSync(kept, { recursive: true });
    withDirectory(kept, (keptFd) => {
      for (const one of files.filter(({ content }) => content === undefined)) {
        const [{ path }] = one.names;
        const linked = this.#folder.live.with(bytesOf(path), OPEN_ENTRY, (fd) =>
          linkFile(fd, keptFd, cString(one.inode)),
        );
        naming(path, () => checkCall(linked ?? -ERRNO.ENOENT, "link"));
        // The set's file must not stay in the tree, where the application would change it.
        [one.content, one.equal] = [{ base, path: `kept/${one.inode}` }, undefined];
        this.#kept.add(one);
      }
    });
    using previous = new ListWriter<Entry>(this.#folder.file(`${HELD}/${PREVIOUS}`));
    for (const { entry, file: one } of this.#entries)
      previous.add({ ...entry, content: one?.content });
    previous.flush();
    return [...new Set(files.flatMap(({ content }) => (content ? basesOf(content) : [])))];
  }

  /** Lists the files for `deleteDoomed`. */
  listDoomed(): void {
    using doomed = new ListWriter<string>(this.#folder.file(DOOMED));
    for (const { equal, names } of this.#files.values())
      for (const { path } of equal === undefined ? names : []) doomed.add(path);
    doomed.flush();
  }

  /** Returns the entries of a directory that the restore covers. */
  #read(path: string): string[] {
    const { live } = this.#folder;
    const planned = this.#plan.get(path);
    const type = live.with(bytesOf(path), OPEN_ENTRY, (fd) => {
      const entry = readEntry(fd, path);
      // An entry that is not replicated goes with its directory.
      const parent = this.#plan.get(parentOf(path));
      const mayStay =
        planned === undefined && parent !== undefined && typeOf(parent.meta) === file.S_IFDIR;
      if (mayStay && this.#folder.isLocal(path, () => typeOf(entry.meta))) return null;
      this.#add(entry, fd, planned);
      return typeOf(entry.meta);
    });
    if (type !== file.S_IFDIR) return [];
    return (live.with(bytesOf(path), OPEN_DIRECTORY, namesIn) ?? [])
      .filter((name) => this.#covered.get(path)?.has(name) ?? true)
      .map((name) => childOf(path, name));
  }

  #add(found: Entry, fd: number, planned: Planned | undefined): void {
    const inode = idOf(fd);
    const isPartial = typeOf(found.meta) === file.S_IFDIR ? planned?.isPartial : undefined;
    const covers = isPartial ? [...(this.#covered.get(found.path) ?? [])] : undefined;
    const entry = {
      ...found,
      isPartial,
      covers,
      linkTo: found.linkCount > 1 ? `/${inode}` : undefined,
    };
    if (typeOf(entry.meta) !== file.S_IFREG) {
      this.#entries.push({ entry });
      return;
    }
    const status = statusOf(fd);
    const known = this.#files.get(inode);
    const one: LiveFile = known ?? { inode, names: [entry], bytes: status.blocks * 512 };
    known?.names.push(entry);
    const reuse = planned?.reuse;
    const isUnchanged =
      reuse?.inode === inode && reuse.isSettled && reuse.stamp === stampOf(status);
    if (isUnchanged && planned?.meta.sizeBytes === entry.meta.sizeBytes) one.equal = planned;
    this.#files.set(inode, one);
    this.#entries.push({ entry, file: one });
  }

  /** Sets the content of the files that equal the archive's, byte for byte. */
  async #findIn(archive: TreeSource, files: readonly LiveFile[]): Promise<void> {
    const { source, live } = this.#folder;
    const byPath = new Map(files.map((one) => [one.names[0].path, one]));
    const compare = (entry: FileEntry, handles: DisposableStack): Accept => {
      const one = byPath.get(entry.path);
      const fd = handles.adopt(live.open(bytesOf(entry.path), OPEN_TO_READ), file.close);
      if (one !== undefined && fd >= 0) one.content = entry.content;
      return (offsetBytes, bytes) => {
        this.#folder.onStep(bytes.length);
        const have = present.subarray(0, bytes.length);
        const isEqual =
          fd >= 0 &&
          file.pread(fd, have, have.length, offsetBytes) === have.length &&
          have.equals(bytes);
        if (one !== undefined && !isEqual) one.content = undefined;
      };
    };
    const replayed: FileEntry[] = [];
    for (const { path, meta, content } of source.entries(archive, () => false)) {
      const own = byPath.get(path)?.names[0];
      if (content === undefined || own?.meta.sizeBytes !== meta.sizeBytes) continue;
      // Holes are compared too.
      const entry = { ...own, content, linkTo: undefined, isSparse: false };
      if (content.spans !== undefined) replayed.push(entry);
      else {
        using handles = new DisposableStack();
        const reader = naming(path, () => handles.use(source.open(content)));
        naming(path, () => readContent(entry, reader, compare(entry, handles)));
      }
    }
    for (const batch of replayedBatches(replayed)) {
      using handles = new DisposableStack();
      await assemble(
        source,
        batch.map((entry) => ({ entry, accept: compare(entry, handles) })),
      );
    }
  }
}

export function deleteDoomed(folder: DeltaFolder): void {
  for (const path of readList<string>(folder.file(DOOMED))) {
    folder.onStep(0);
    folder.live.with(bytesOf(parentOf(path)), OPEN_DIRECTORY, (fd) =>
      naming(path, () => checkCall(file.unlinkat(fd, cName(path), 0), "unlink")),
    );
  }
  // A file system may free the blocks only when it commits.
  checkCall(file.syncfs(folder.patchFd), "syncfs");
}
