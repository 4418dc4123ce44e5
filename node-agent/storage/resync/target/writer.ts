/**
 * Makes all of a resync's changes to the target's files. Before each change, it records the entry
 * in the journal (for a retry), marks the copy incomplete, and saves the old state in the undo log
 * (for a rollback). Every method throws `FileFailure` if the change fails.
 */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import { deduplicate, type FileOffset } from "../../../platform/linux/allocation.ts";
import { spareBytes } from "../../../platform/linux/disk-space.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import type { Aside } from "../../aside/aside.ts";
import type { IncompleteMarker } from "../../change-log/incomplete-marker.ts";
import { trimBeforeHole } from "../../stream/allocate.ts";
import { copyContent, punchHole, writeAt } from "../../tree/content.ts";
import type { Meta } from "../../tree/metadata.ts";
import { applyMeta, clearImmutable } from "../../tree/metadata.ts";
import { isUsable, makeUsable, prepareRemovals, remove, removeEmptied } from "../../tree/remove.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { CREATE, check, joinPath, splitPath, type Tree } from "../../tree/tree.ts";
import { beforeTruncate } from "../../undo-changes.ts";
import type { TargetJournal } from "../resync.ts";
import type { Entry } from "../wire-entry.ts";

export type TargetName = {
  readonly tree: Tree;
  readonly path: Uint8Array;
  readonly directoryFd: number;
};
export type TargetFile = { readonly tree: Tree; readonly path: Uint8Array; readonly fd: number };

const RENAME_NOREPLACE = 1;
const STAT_BLOCK_BYTES = 512;
const stat = new Stat();

const nameOf = ({ path }: TargetName): Uint8Array => splitPath(path).name;
const locationOf = ({ tree, path }: TargetName | TargetFile): FileLocation => ({
  tree: tree.index,
  path,
});

export class TargetWriter {
  readonly #journal: TargetJournal;
  readonly #marker: IncompleteMarker;
  #isMarked = false;

  constructor(journal: TargetJournal, marker: IncompleteMarker) {
    this.#journal = journal;
    this.#marker = marker;
  }

  /** Journals early that a name may be created, replaced or removed, to share one flush. */
  expectName(tree: Tree, path: Uint8Array): void {
    this.#journal.noteName(tree.index, path);
  }

  /** Journals in advance that an entry's content or attributes may change. */
  expectEntry(tree: Tree, path: Uint8Array, current: Stat): void {
    this.#journal.noteEntry(tree.index, path);
    const hasOtherNames = current.type !== file.S_IFDIR && current.linkCount > 1;
    if (hasOtherNames) this.#journal.noteInode(tree.index, current.inodeKey);
  }

  expectRemovals({ tree, path, fd }: TargetFile, names: readonly Uint8Array[]): void {
    for (const name of names) this.expectName(tree, joinPath(path, name));
    prepareRemovals(tree, fd, path, names);
  }

  createDirectory(at: TargetName): void {
    this.#create(at, "mkdir", (name) => file.mkdirat(at.directoryFd, name, 0o700));
  }

  /** Returns the new file's descriptor. */
  createFile(at: TargetName): number {
    return this.#create(at, "create", (name) => file.openat(at.directoryFd, name, CREATE, 0o600));
  }

  createSpecial(at: TargetName, { target, meta }: Entry): void {
    this.#create(at, target === null ? "mknod" : "symlink", (name) =>
      target === null
        ? file.mknodat(at.directoryFd, name, (meta.mode & file.S_IFMT) | 0o600, meta.rdev)
        : file.symlinkat(withNul(target), at.directoryFd, name),
    );
  }

  link(at: TargetName, existingFd: number): void {
    this.#beforeName(at);
    at.tree.undo?.beforeCreation(at.directoryFd, nameOf(at));
    at.tree.undo?.beforeAttributes(existingFd);
    const [existing, name] = [file.descriptorPath(existingFd), withNul(nameOf(at))];
    const flags = file.AT_SYMLINK_FOLLOW;
    check(
      file.linkat(file.AT_FDCWD, existing, at.directoryFd, name, flags),
      "link",
      locationOf(at),
    );
  }

  /** Does nothing if `from` is missing or `to` exists. */
  move(from: TargetName, to: TargetName): void {
    for (const at of [from, to]) {
      this.#beforeName(at);
      at.tree.undo?.beforeName(at.directoryFd, nameOf(at));
    }
    const [name, newName] = [withNul(nameOf(from)), withNul(nameOf(to))];
    file.renameat2(from.directoryFd, name, to.directoryFd, newName, RENAME_NOREPLACE);
  }

  remove(at: TargetName): void {
    this.#beforeName(at);
    remove(at.tree, at.directoryFd, at.path);
  }

  removeEmptyDirectory(at: TargetName): void {
    this.#beforeName(at);
    removeEmptied(at.tree, at.path);
  }

  setAside(at: TargetName, aside: Aside): void {
    this.#beforeName(at);
    const name = withNul(nameOf(at));
    if (stat.at(at.directoryFd, name) === 0) clearImmutable(at.directoryFd, name, stat);
    aside.move(at.tree, at.directoryFd, at.path);
  }

  write(to: TargetFile, bytes: Uint8Array, offsetBytes: number): void {
    this.#beforeEntry(to);
    to.tree.undo?.beforeContent(to.fd, offsetBytes, bytes.length, bytes.length);
    trimBeforeHole(to.fd, offsetBytes);
    writeAt(to.fd, bytes, offsetBytes, locationOf(to));
  }

  /** Fills a new file from another one. Returns false if the disk cannot spare the room. */
  copy(to: TargetFile, fromFd: number): boolean {
    this.#beforeEntry(to);
    check(stat.of(fromFd), "statx", locationOf(to));
    const { sizeBytes, blocks } = stat;
    if (blocks * STAT_BLOCK_BYTES > spareBytes(to.fd)) return false;
    copyContent(fromFd, to.fd, sizeBytes, locationOf(to));
    return true;
  }

  /** Shares blocks with `original`. No content changes, so it is not journaled and may fail. */
  share({ fd }: TargetFile, { startBytes, endBytes }: ByteRange, original: FileOffset): void {
    deduplicate(original, { fd, offsetBytes: startBytes }, endBytes - startBytes);
  }

  punchHole(target: TargetFile, offsetBytes: number, lengthBytes: number): void {
    this.#beforeEntry(target);
    target.tree.undo?.beforeContent(target.fd, offsetBytes, lengthBytes, 0);
    punchHole(target.fd, offsetBytes, lengthBytes, stat.sizeBytes, locationOf(target));
  }

  truncate(target: TargetFile, sizeBytes: number): void {
    this.#beforeEntry(target);
    beforeTruncate(target.tree.undo, target.fd, sizeBytes);
    trimBeforeHole(target.fd, sizeBytes);
    check(file.ftruncate(target.fd, sizeBytes), "ftruncate", locationOf(target));
  }

  /** `current` describes the entry as it is now. Returns whether anything had to change. */
  setAttributes(target: TargetFile, current: Stat, meta: Meta): boolean {
    return applyMeta(target.fd, current, meta, locationOf(target), () => {
      this.#beforeEntry(target);
      target.tree.undo?.beforeAttributes(target.fd);
    });
  }

  /** Adds the owner permissions that a non-root agent needs. The mode is restored later. */
  grantAccess(to: TargetFile): void {
    if (stat.of(to.fd) < 0 || isUsable(stat.mode)) return;
    this.#beforeEntry(to);
    makeUsable(to.fd, stat.mode);
  }

  /** The live stream will write the file's content, and saves the old content itself. */
  leaveToBackfill(deferred: TargetFile): void {
    this.#beforeEntry(deferred);
  }

  /** Marks the copy complete. All changes must have been flushed. */
  finish(): void {
    this.#journal.finish(() => this.#marker.clear());
  }

  #create(at: TargetName, operation: string, create: (name: Uint8Array) => number): number {
    this.#beforeName(at);
    at.tree.undo?.beforeCreation(at.directoryFd, nameOf(at));
    const result = check(create(withNul(nameOf(at))), operation, locationOf(at));
    at.tree.undo?.created(at.directoryFd, nameOf(at));
    return result;
  }

  #beforeName({ tree, path }: TargetName): void {
    this.expectName(tree, path);
    this.#beforeChange();
  }

  /** Leaves the entry's attributes in `stat`. */
  #beforeEntry(changed: TargetFile): void {
    check(stat.of(changed.fd), "statx", locationOf(changed));
    this.expectEntry(changed.tree, changed.path, stat);
    this.#beforeChange();
  }

  #beforeChange(): void {
    this.#journal.flush();
    if (!this.#isMarked) this.#marker.set();
    this.#isMarked = true;
  }
}
