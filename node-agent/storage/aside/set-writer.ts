/**
 * The only writer of a set's own files. A *set* is a folder with these entries:
 *
 * - `1`, `2`, ...: the entries of each replicated tree, under their paths in that tree.
 * - `1.path`, ...: the tree's own path.
 * - `1.disk`, ...: a symlink to further entries on the data disk (aside-disk.ts).
 * - `LIST`: one line for each entry, with `moved` or `copied`, the tree's number and the path.
 *   The set exists once this file does.
 * - `LOST-WRITES`: raises an alert until the set is purged.
 */
import { appendFileSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LOST_WRITES_FILE } from "#model/replication/lost-writes-file.ts";
import { writeFileDurably } from "../../platform/atomic-file.ts";
import { showPath } from "../tree/tree.ts";
import { ON_DATA_DISK } from "./aside-sets.ts";

export type Listed = readonly [action: "moved" | "copied", treeIndex: number, path: Uint8Array];

const lineOf = ([action, index, path]: Listed): string =>
  `${action} ${index + 1} ${showPath(path)}\n`;

export class SetWriter {
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  /** Returns the folder for the tree's entries. Safe to repeat. */
  addTree(index: number, origin: string): string {
    const folder = join(this.folder, String(index + 1));
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    writeFileSync(`${folder}.path`, origin, { flush: true });
    return folder;
  }

  linkPart(index: number, target: string): void {
    const link = join(this.folder, index + 1 + ON_DATA_DISK);
    rmSync(link, { force: true });
    symlinkSync(target, link);
  }

  markLostWrites(): void {
    writeFileDurably(join(this.folder, LOST_WRITES_FILE), "");
  }

  /** Without an entry, it only makes the set exist. The line of a copy is flushed. */
  append(entry?: Listed): void {
    const options = { mode: 0o600, flush: entry?.[0] === "copied" };
    appendFileSync(join(this.folder, "LIST"), entry ? lineOf(entry) : "", options);
  }

  /** Durably writes the whole list. */
  complete(entries: readonly Listed[]): void {
    writeFileDurably(join(this.folder, "LIST"), entries.map(lineOf).join(""));
  }
}
