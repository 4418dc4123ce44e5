/**
 * The working folder of a restore in one replicated directory. It later becomes that directory's
 * part of the set-aside set.
 *
 * - `plan`, `patch`, `files/`: the restored tree, its differing pages, and its whole new files.
 * - `base/`, `base-N/`: private copies of the source, if they were needed.
 * - `work/`: temporary files for reading the source, such as the replay of the archive.
 * - `staged`: lets a restarted agent use the plan.
 * - `held/`, `doomed`: the previous files and those to delete, if the disk is too small for both versions.
 * - `watch.*`: the undo log of the application's writes since the comparison began.
 * - `steps`: the changes to make.
 * - `journal`, `blocks`, `kept/`: the undo log of those changes.
 * - `previous`: the tree from before the restore.
 */
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { S_IFDIR } from "../../platform/linux/file.ts";
import { Exclusions } from "../exclusions.ts";
import type { Tree } from "../tree/tree.ts";
import { bytesOf, treeAt } from "../tree/tree.ts";
import { shareJournal } from "../undo/journal.ts";
import { UndoLog } from "../undo/undo-log.ts";
import { WATCH_FILES } from "../undo-port.ts";
import { type Bases, SourceReader, type TreeSource } from "./delta-source.ts";

export type DeltaDirectory = {
  readonly path: string;
  readonly root: string;
  readonly notReplicated: readonly string[];
  readonly folder: string;
  /** The name of `folder` as a base. */
  readonly base: string;
  readonly source: TreeSource;
  /**
   * `count`: the plan reads all of the source, but stages nothing. `overwrite`: the files that such
   * a plan replaces have been deleted. Both may use the disk's reserve.
   */
  readonly mode?: "count" | "overwrite" | undefined;
};

/** Called between any two changes, with the bytes handled since. A test throws to interrupt. */
export type OnStep = (bytes: number) => void;

export class DeltaFolder implements Disposable {
  readonly directory: DeltaDirectory;
  readonly live: Tree;
  readonly source: SourceReader;
  readonly patchFd: number;
  readonly filesFd: number;
  readonly onStep: OnStep;
  /** Null if no data process keeps one. */
  watch: UndoLog | null = null;
  readonly #exclusions: Exclusions;
  readonly #fds: number[] = [];

  constructor(directory: DeltaDirectory, bases: Bases, onStep: OnStep) {
    this.directory = directory;
    this.onStep = onStep;
    this.live = treeAt(this.#open(directory.root, "r"));
    this.source = new SourceReader(bases);
    this.patchFd = this.#open(this.file("patch"), "r+");
    this.filesFd = this.#open(this.file("files"), "r");
    this.#exclusions = new Exclusions(directory.notReplicated);
    try {
      const journal = shareJournal(this.#open(this.file(WATCH_FILES.journal), "r"));
      const blocksFd = this.#open(this.file(WATCH_FILES.blocks), "r");
      this.watch = new UndoLog({ rootFd: this.live.rootFd, journal, blocksFd, keptFd: null });
    } catch {
      // Files that change are then compared again after the stop.
    }
  }

  file(name: string): string {
    return join(this.directory.folder, name);
  }

  /** A file with more links is not patched, because one may be outside, where nothing must change. */
  linksMax({ linkCount }: { readonly linkCount: number }): number {
    // The links of a grafted file may be outside the graft.
    return this.directory.source.kind === "grafts" ? 1 : linkCount;
  }

  /** A restore neither reads nor changes these entries, unless it removes their directory. */
  isLocal(path: string, type: () => number): boolean {
    if (path === "lost+found") return true;
    return this.#exclusions.excludes(bytesOf(path), () => type() === S_IFDIR);
  }

  [Symbol.dispose](): void {
    this.source[Symbol.dispose]();
    for (const fd of this.#fds) closeSync(fd);
  }

  #open(path: string, flags: string): number {
    const fd = openSync(path, flags);
    this.#fds.push(fd);
    return fd;
  }
}
