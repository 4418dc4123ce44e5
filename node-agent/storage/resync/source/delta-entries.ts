/** Compares single entries in a delta pass, and finally restores their directories' attributes. */
import type { Ranges } from "#model/replication/byte-ranges.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { metaOf } from "../../tree/metadata.ts";
import {
  check,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  pathKey,
  splitPath,
  type Tree,
} from "../../tree/tree.ts";
import { COMPARE, VERDICT } from "../wire.ts";
import { readEntry, type SourceRun, type TreePath } from "./run-state.ts";
import { verdictsOf } from "./send-file.ts";
import { count } from "./walk.ts";

const stat = new Stat();

type Inode = { readonly type: number; readonly key: number | bigint };

/** Null if the path no longer exists. */
export function inodeAt(tree: Tree, path: Uint8Array): Inode | null {
  return tree.with(path, OPEN_ENTRY, (fd) => {
    check(stat.of(fd), "statx", tree.location(path));
    return { type: stat.type, key: stat.inodeKey };
  });
}

export class EntrySender {
  readonly #run: SourceRun;
  readonly #touchedDirectories = new Map<string, TreePath>();

  constructor(run: SourceRun) {
    this.#run = run;
  }

  /**
   * Compares one entry and, for a regular file, its `ranges` (null: all content). `onNew` runs
   * later if the target lacked the entry.
   */
  send(tree: Tree, path: Uint8Array, ranges: Ranges | null, onNew?: () => void): void {
    const run = this.#run;
    const { directory, name } = splitPath(path);
    const parent = { tree, path: Uint8Array.from(directory) };
    const source = tree.with(directory, OPEN_DIRECTORY, (fd) =>
      readEntry(run, parent, fd, name, false),
    );
    // The entry was just removed, which a later pass handles.
    if (source === null) return;
    this.touch(tree, parent.path);
    if (source.group !== null) run.groupsToRelink.add(source.group);
    const isFile = (source.entry.meta.mode & file.S_IFMT) === file.S_IFREG;
    const compare = isFile ? COMPARE.existence : COMPARE.content;
    const fields = { begins: false, ends: false, compare, entries: [source.entry] };
    run.outbox.request(
      { kind: "list", tree: tree.index, path: parent.path, ...fields },
      (response) => {
        const verdict = verdictsOf(response, 1)?.[0];
        if (verdict === undefined) {
          run.nextPass.changedSubtree(tree.index, parent.path);
          return;
        }
        const isNew = verdict === VERDICT.empty;
        if (isNew) onNew?.();
        if (isFile) run.files.push({ tree, source, ranges: isNew ? null : ranges, isEmpty: isNew });
      },
    );
    count(run, [source]);
  }

  /** Records a directory whose entries this pass may have changed on the target. */
  touch(tree: Tree, path: Uint8Array): void {
    this.#touchedDirectories.set(`${tree.index}/${pathKey(path)}`, {
      tree,
      path: Uint8Array.from(path),
    });
  }

  /** Sends the attributes of the touched directories. Call last. */
  endDirectories(): void {
    const { outbox } = this.#run;
    for (const { tree, path } of this.#touchedDirectories.values()) {
      const location = { tree: tree.index, path };
      tree.with(path, OPEN_DIRECTORY, (fd) => {
        check(stat.of(fd), "statx", location);
        outbox.post({ kind: "directoryEnd", ...location, meta: metaOf(fd, stat, location) });
      });
    }
  }
}
