/**
 * Turns the plan of a restore into steps, once the module is stopped. One walk finds what the
 * application has changed since the comparison, and lists the tree as it is, for the way back.
 */

import { existsSync, renameSync } from "node:fs";
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import {
  childOf,
  cName,
  type EntryMeta,
  isSameMeta,
  nameIn,
  namesIn,
  naming,
  parentOf,
  readEntry,
  stampOf,
  typeOf,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { bytesOf, checkCall, OPEN_DIRECTORY, OPEN_ENTRY, withOpened } from "../tree/tree.ts";
import { type InodeId, idOf, openInode, opensHandles, statOf, withEntry } from "../undo/inodes.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import { PREVIOUS } from "./delta-source.ts";
import { changedMs, FileStager, type Planned, type Reuse, type Staging } from "./delta-stager.ts";
import { coveredNames } from "./grafts.ts";
import { replayedBatches } from "./replayed-content.ts";
import {
  basesOf,
  type Content,
  type Entry,
  type FileEntry,
  ListWriter,
  readList,
} from "./tree-list.ts";

/** Each step applies to `path`. */
export type Step = { readonly path: string } & (
  | { readonly kind: "remove" }
  | { readonly kind: "create" | "attributes"; readonly meta: EntryMeta }
  /** `staged`: a path in the working folder. */
  | { readonly kind: "place"; readonly staged: string }
  /** `spare`: the same name in a private copy, which would stay as a further link. */
  | { readonly kind: "link"; readonly to: string; readonly spare: string | undefined }
  | { readonly kind: "resize"; readonly sizeBytes: number }
  | {
      readonly kind: "write";
      readonly from: "patch" | "watch";
      readonly range: Reuse["ranges"][number];
      readonly pages: Reuse["pages"];
      readonly isSparse: boolean;
    }
);

export type StepList = {
  /** Existing files that get another name: they are linked into `files/` before the first step. */
  readonly moved: readonly {
    readonly inode: InodeId;
    readonly from: string;
    readonly name: string;
  }[];
  /** Files that stay in the tree although one of their names may be removed. */
  readonly reused: ReadonlySet<InodeId>;
  /** The bases that `previous` refers to. */
  readonly bases: readonly string[];
  readonly writtenBytes: number;
};

/** A file must be compared again, and the source is not mounted. */
export class NeedsSource extends Error {}

/** `saved`: the pages that the application has changed since, with their place in the watch. */
type Update = Staging & { readonly saved?: Reuse["ranges"] };

const stat = new Stat();

/** Opens a file that the application may have renamed. Null if that fails. */
export function withInode<T>(
  { live }: DeltaFolder,
  { inode, from }: { readonly inode: InodeId; readonly from: string },
  use: (fd: number) => T,
): T | null {
  const found = live.with(bytesOf(from), OPEN_ENTRY, (fd) =>
    idOf(fd) === inode ? [use(fd)] : null,
  );
  if (found !== null) return found[0] ?? null;
  const fd = opensHandles(live.rootFd) ? openInode(live.rootFd, inode) : -1;
  return fd < 0 ? null : withOpened(fd, () => (statusOf(fd).linkCount > 0 ? use(fd) : null));
}

export async function listSteps(folder: DeltaFolder): Promise<StepList> {
  const list = async (shared: ReadonlySet<InodeId>): Promise<StepList> => {
    using lister = new StepLister(folder, shared);
    await lister.updateReplayed();
    return lister.run();
  };
  const first = await list(new Set());
  // After a rename during the comparison, two entries may have chosen one file. Neither gets it.
  const counts = new Map(first.moved.map(({ inode }) => [inode, 0]));
  for (const { reuse } of counts.size === 0 ? [] : readList<Planned>(folder.file("plan"))) {
    const count = reuse && counts.get(reuse.inode);
    if (reuse !== undefined && count !== undefined) counts.set(reuse.inode, count + 1);
  }
  const shared = [...counts].flatMap(([inode, count]) => (count > 1 ? inode : []));
  return shared.length === 0 ? first : await list(new Set(shared));
}

class StepLister implements Disposable {
  readonly #folder: DeltaFolder;
  readonly #stager: FileStager;
  readonly #plan: Generator<Planned>;
  readonly #steps: ListWriter<Step>;
  readonly #previous: ListWriter<Entry>;
  readonly #watch: DeltaFolder["watch"];
  readonly #sealedMs: number;
  readonly #moved: StepList["moved"][number][] = [];
  /** The previous content of each reused file that may have, or have had, another name. */
  readonly #reused = new Map<InodeId, Content>();
  /** The reused file behind the first name of each group of hard links. */
  readonly #leaders = new Map<string, InodeId>();
  readonly #bases = new Set<string>();
  /** The replayed files that have changed since the comparison. */
  readonly #updates = new Map<string, Update>();
  readonly #shared: ReadonlySet<InodeId>;
  readonly #covered: ReadonlyMap<string, ReadonlySet<string>>;
  #next: Planned | undefined;
  #stepCount = 0;
  #writtenBytes = 0;

  constructor(folder: DeltaFolder, shared: ReadonlySet<InodeId>) {
    this.#shared = shared;
    folder.watch?.follow();
    const sealedMs = folder.watch?.sealedMs;
    this.#watch = sealedMs === undefined ? null : folder.watch;
    this.#sealedMs = sealedMs ?? 0;
    // From here on, files are compared as they are.
    folder.watch = null;
    this.#folder = folder;
    this.#stager = new FileStager(folder, `${process.hrtime.bigint()}-`);
    this.#plan = readList(folder.file("plan"));
    this.#covered = coveredNames(readList(folder.file("plan")));
    this.#steps = new ListWriter(folder.file("steps"));
    this.#previous = new ListWriter(folder.file(PREVIOUS));
  }

  [Symbol.dispose](): void {
    this.#plan.return(undefined);
    this.#steps[Symbol.dispose]();
    this.#previous[Symbol.dispose]();
    this.#folder.watch = this.#watch;
  }

  /** Precedes the walk, so that one reading of the archive serves all files that need it again. */
  async updateReplayed(): Promise<void> {
    const { source } = this.#folder.directory;
    if (source.kind === "directory" && source.replayed === undefined) return;
    for (const batch of replayedBatches(readList<Planned>(this.#folder.file("plan")))) {
      const updates = await this.#stager.inOnePass(batch, (entry) => this.#update(entry));
      for (const entry of batch) {
        const update = updates.get(entry.path) ?? entry;
        if (update !== entry) this.#updates.set(entry.path, update);
      }
    }
  }

  run(): StepList {
    this.#take();
    const root = this.#take();
    if (root === undefined) throw new Error("the plan of the restore is empty");
    this.#folder.live.with(bytesOf(""), OPEN_DIRECTORY, (fd) => this.#directory(root, fd));
    this.#steps.flush();
    this.#previous.flush();
    if (this.#reused.size > 0) this.#resolveReused();
    this.#stager.requireRoom(this.#stager.undoBytes);
    const [reused, bases] = [new Set(this.#reused.keys()), [...this.#bases]];
    return { moved: this.#moved, reused, bases, writtenBytes: this.#writtenBytes };
  }

  #take(): Planned | undefined {
    const taken = this.#next;
    this.#next = this.#plan.next().value;
    return taken;
  }

  #add(step: Step): void {
    this.#steps.add(step);
    this.#stepCount += 1;
  }

  /** `fd` is null for a directory that the steps create. */
  #directory({ path, meta, isPartial, covers = [] }: Planned, fd: number | null): void {
    const live = fd === null ? null : readEntry(fd, path);
    if (live !== null)
      this.#previous.add({
        ...live,
        isPartial,
        covers: isPartial ? [...(this.#covered.get(path) ?? [])] : undefined,
      });
    const extra = new Set(fd === null ? [] : namesIn(fd));
    const stepsBefore = this.#stepCount;
    while (this.#next !== undefined && parentOf(this.#next.path) === path) {
      const entry = this.#next;
      this.#take();
      const parentFd = extra.delete(nameIn(entry.path)) ? fd : null;
      this.#folder.onStep(0);
      naming(entry.path, () => this.#entry(entry, parentFd));
    }
    for (const name of extra) {
      if (isPartial && !covers.includes(name)) continue;
      const type = (): number =>
        withEntry(fd ?? -1, bytesOf(name), (one) => statusOf(one).type) ?? 0;
      if (!this.#folder.isLocal(childOf(path, name), type)) this.#remove(childOf(path, name));
    }
    if (isPartial && live !== null) return;
    if (live === null || this.#stepCount > stepsBefore || !isSameMeta(live.meta, meta))
      this.#add({ kind: "attributes", path, meta });
  }

  /** `parentFd` is null if the name is free. */
  #entry(entry: Planned, parentFd: number | null): void {
    const { path, meta, reuse, content, linkTo } = entry;
    if (parentFd !== null) checkCall(stat.at(parentFd, cName(path)), "statx");
    const liveType = parentFd === null ? null : stat.type;
    const isUnchanged = liveType !== null && reuse?.isSettled && reuse.stamp === stampOf(stat);
    if (isUnchanged && reuse.isEqual && !reuse.isVoid && !this.#shared.has(reuse.inode)) {
      this.#addPrevious({ path, meta, linkCount: 1, isSparse: entry.isSparse, content });
      return;
    }
    if (typeOf(meta) === file.S_IFDIR && liveType === file.S_IFDIR) {
      this.#folder.live.with(bytesOf(path), OPEN_DIRECTORY, (fd) => this.#directory(entry, fd));
      return;
    }
    const live = liveType === null ? null : this.#readLive(path);
    if (linkTo !== undefined) {
      if (live !== null && live.inode === this.#leaders.get(linkTo)) {
        this.#addPrevious(live.entry);
        return;
      }
      if (live !== null) this.#remove(path);
      const spare = this.#stager.isPrivate ? content?.path : undefined;
      this.#add({ kind: "link", path, to: linkTo, spare });
    } else if (content !== undefined) {
      this.#file({ ...entry, content }, live);
    } else if (live?.entry.linkCount === 1 && isSameMeta(live.entry.meta, meta)) {
      this.#addPrevious(live.entry);
    } else {
      if (live !== null) this.#remove(path);
      this.#add({ kind: "create", path, meta });
      if (typeOf(meta) === file.S_IFDIR) this.#directory(entry, null);
      else this.#add({ kind: "attributes", path, meta });
    }
  }

  /** A regular file's content is described as it will be once the file is removed. */
  #readLive(path: string): { inode: InodeId; entry: Entry } | null {
    return this.#folder.live.with(bytesOf(path), OPEN_ENTRY, (fd) => {
      const [inode, entry] = [idOf(fd), readEntry(fd, path)];
      const kept = { base: this.#folder.directory.base, path: `kept/${inode}` };
      const content = typeOf(entry.meta) === file.S_IFREG ? kept : undefined;
      const linkTo = entry.linkCount > 1 ? `/${inode}` : undefined;
      return { inode, entry: { ...entry, content, linkTo } };
    });
  }

  #addPrevious(entry: Entry): void {
    this.#previous.add(entry);
    if (entry.content !== undefined) this.#noteBases(entry.content);
  }

  #noteBases(content: Content): void {
    for (const base of basesOf(content)) this.#bases.add(base);
  }

  #remove(path: string): void {
    const live = naming(path, () => this.#readLive(path));
    if (live === null) return;
    this.#addPrevious(live.entry);
    if (typeOf(live.entry.meta) === file.S_IFDIR) {
      for (const name of this.#folder.live.with(bytesOf(path), OPEN_DIRECTORY, namesIn) ?? [])
        this.#remove(childOf(path, name));
    }
    this.#add({ kind: "remove", path });
  }

  #file(entry: Planned & FileEntry, live: { inode: InodeId; entry: Entry } | null): void {
    const { path, meta, isSparse } = entry;
    const { reuse, staged, saved = [] } = this.#updates.get(path) ?? this.#update(entry);
    const isInPlace = reuse !== undefined && staged === undefined && live?.inode === reuse.inode;
    const stepsBefore = this.#stepCount;
    if (!isInPlace) {
      if (live !== null) this.#remove(path);
      const name = this.#stager.newName();
      if (reuse !== undefined && staged === undefined)
        this.#moved.push({ inode: reuse.inode, from: reuse.from ?? path, name });
      this.#add({ kind: "place", path, staged: staged ?? `files/${name}` });
    }
    if (reuse !== undefined) {
      const { pages } = reuse;
      if (!isInPlace || live.entry.meta.sizeBytes !== meta.sizeBytes)
        this.#add({ kind: "resize", path, sizeBytes: meta.sizeBytes });
      for (const [from, ranges] of [
        ["watch", saved],
        ["patch", reuse.ranges],
      ] as const) {
        for (const range of ranges) {
          // A `PagePatch` marks its holes.
          const mayBeHole = from === "watch" || pages === undefined || range[2] < 0;
          this.#add({ kind: "write", path, from, range, pages, isSparse: isSparse && mayBeHole });
          this.#writtenBytes += range[1];
        }
      }
    }
    if (!isInPlace || this.#stepCount > stepsBefore || !isSameMeta(live.entry.meta, meta))
      this.#add({ kind: "attributes", path, meta });
    if (reuse === undefined || staged !== undefined) return;
    const logs = [
      ...(entry.content.logs ?? []),
      [this.#folder.directory.base, reuse.inode] as const,
    ];
    const content = { ...entry.content, logs };
    this.#noteBases(content);
    if (isInPlace) this.#addPrevious({ ...live.entry, content });
    if (!isInPlace || live.entry.linkCount > 1) this.#reused.set(reuse.inode, content);
    if (entry.linkCount > 1) this.#leaders.set(path, reuse.inode);
  }

  #update(entry: Planned & FileEntry): Update {
    const { reuse, staged } = entry;
    if (reuse === undefined) {
      // A plan that only counts stages nothing, and a rollback uses up what it had placed.
      const isStaged =
        staged !== undefined && (this.#stager.isPrivate || existsSync(this.#folder.file(staged)));
      return isStaged ? entry : this.#replacement(entry);
    }
    const { inode, from = entry.path } = reuse;
    const old = reuse.isVoid ? null : this.#watch?.attributes(inode);
    const oldBytes = old ? Math.min(statOf(old).sizeBytes, entry.meta.sizeBytes) : 0;
    const saved = Array.from(
      this.#watch?.savedRanges(inode, 0, oldBytes) ?? [],
      ({ start, end, savedAt }) => [start, end - start, savedAt] as const,
    );
    const updated = withInode(this.#folder, { inode, from }, (fd) => {
      const status = statusOf(fd);
      if (status.linkCount > this.#folder.linksMax(entry) || this.#shared.has(inode)) return null;
      const isUnwatched = this.#watch === null || old === null;
      if (
        !reuse.isVoid &&
        stampOf(status) === reuse.stamp &&
        (reuse.isSettled || (!isUnwatched && !old))
      )
        return entry;
      if (old && changedMs(status) <= this.#sealedMs) return { reuse, saved };
      this.#requireSource(entry);
      const again = this.#stager.patch(entry, fd);
      return again && { reuse: { ...again, from: reuse.from } };
    });
    if (updated !== null) return updated;
    // The watch has all of a small file that was deleted, such as a pid file.
    if (old && !reuse.isRetried && saved.reduce((sum, [, length]) => sum + length, 0) === oldBytes)
      return { reuse, saved, staged: this.#stager.create(() => undefined) };
    return this.#replacement(entry);
  }

  #replacement(entry: FileEntry): Update {
    this.#requireSource(entry);
    return { staged: this.#stager.whole(entry).staged ?? "" };
  }

  #requireSource({ content }: FileEntry): void {
    if (!this.#folder.source.canOpen(content)) throw new NeedsSource();
  }

  /** Corrects the names that were listed before their file was known to stay in the tree. */
  #resolveReused(): void {
    const path = this.#folder.file(PREVIOUS);
    using resolved = new ListWriter<Entry>(`${path}.new`);
    for (const entry of readList<Entry>(path)) {
      const { base, path: kept = "" } = entry.content ?? {};
      const isKept = base === this.#folder.directory.base && kept.startsWith("kept/");
      const content = isKept ? this.#reused.get(nameIn(kept)) : undefined;
      resolved.add(content === undefined ? entry : { ...entry, content });
    }
    resolved.flush();
    renameSync(`${path}.new`, path);
  }
}
