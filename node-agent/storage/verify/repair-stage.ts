/** Plans one repair round, and copies (*stages*) the chosen version to the state directory. */
import { type ByteRange, eachRange, pack, rangeAt } from "#model/replication/byte-ranges.ts";
import { keyOf } from "#model/replication/dirty-set.ts";
import { spareBytes } from "../../platform/linux/disk-space.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import type { Entry } from "../resync/wire-entry.ts";
import { READ_BYTES_MAX } from "../resync/wire-verify.ts";
import { PAGE_BYTES, writeAt } from "../tree/content.ts";
import { applyMeta, isSameMeta } from "../tree/metadata.ts";
import type { FileLocation } from "../tree/tree.ts";
import { check, joinPath, OPEN_ENTRY, OPEN_TO_CHANGE, splitPath, Tree } from "../tree/tree.ts";
import { type CopyReader, inodeOf, localCopy, typeOf } from "./copy-reader.ts";
import type { Finding } from "./findings.ts";
import type { RepairAction, RepairRound, RepairStep } from "./repair-round.ts";
import { isCovered } from "./scope.ts";

const ZEROS = Buffer.alloc(READ_BYTES_MAX);
const impossible = (reason: string): RepairAction => ({ kind: "impossible", reason });
const NO_ROOM = impossible("the primary's state directory has no space for the chosen version");

export class Stage {
  readonly #round: RepairRound;
  readonly #trees: readonly Tree[];
  readonly #folder: Tree;
  readonly #chosen: CopyReader;
  readonly #rejected: CopyReader;
  #freeBytes: number;

  constructor(round: RepairRound, trees: readonly Tree[], secondary: CopyReader, folderFd: number) {
    this.#round = round;
    this.#trees = trees;
    this.#folder = new Tree(0, { rootFd: folderFd, exclusions: [] });
    this.#chosen = round.from === "primary" ? localCopy : secondary;
    this.#rejected = round.from === "primary" ? secondary : localCopy;
    this.#freeBytes = spareBytes(folderFd);
  }

  steps(findings: readonly Finding[]): RepairStep[] {
    const { paths, isFirst } = this.#round;
    for (const location of isFirst ? paths : []) {
      const reason = this.#validationError(location);
      if (reason !== null) return [{ ...location, ...impossible(reason) }];
    }
    const steps: RepairStep[] = [];
    const named = findings.filter((finding) => isCovered(finding, paths));
    for (const pathFindings of Map.groupBy(named, ({ tree, path }) => keyOf(tree, path)).values()) {
      const [first] = pathFindings;
      const tree = this.#trees[first?.tree ?? -1];
      if (first === undefined || tree === undefined) continue;
      steps.push({
        ...tree.location(first.path),
        ...this.#action(tree, first.path, pathFindings, `${steps.length}`),
      });
    }
    return steps;
  }

  #validationError({ tree: index, path }: FileLocation): string | null {
    const tree = this.#trees[index];
    if (path.length === 0) return null;
    if (tree === undefined || tree.isExcluded(path)) return "it is not replicated";
    const entries = (entryPath: Uint8Array): (Entry | null)[] => [
      this.#chosen.entry(tree, entryPath),
      this.#rejected.entry(tree, entryPath),
    ];
    if (entries(path).every((entry) => entry === null)) return "it exists on neither node";
    const { directory } = splitPath(path);
    const hasParents =
      directory.length === 0 ||
      entries(directory).every((entry) => entry !== null && typeOf(entry) === file.S_IFDIR);
    return hasParents ? null : "its directory exists on one node only: repair that directory";
  }

  #action(
    tree: Tree,
    path: Uint8Array,
    pathFindings: readonly Finding[],
    staged: string,
  ): RepairAction {
    const overwrittenNode = this.#round.from === "primary" ? "secondary" : "primary";
    if (pathFindings.some(({ isKeptOn }) => !isKeptOn[overwrittenNode])) {
      return impossible(
        `the ${overwrittenNode} cannot set its version aside: free space in its state directory`,
      );
    }
    const inode = pathFindings[0]?.inode ?? null;
    if (inode !== inodeOf(tree, path)) return impossible("the application has replaced it");
    const [chosen, rejected] = [this.#chosen.entry(tree, path), this.#rejected.entry(tree, path)];
    const type = chosen && rejected && typeOf(chosen) === typeOf(rejected) ? typeOf(chosen) : null;
    if (chosen === null || rejected === null || (type !== file.S_IFREG && type !== file.S_IFDIR)) {
      if (overwrittenNode === "secondary") return { kind: "resync" };
      if (chosen === null) return { kind: "replace", inode, staged: null };
      return this.#fetch(tree, path, Buffer.from(staged))
        ? { kind: "replace", inode, staged }
        : NO_ROOM;
    }
    if (type === file.S_IFREG && linksDiffer(chosen, rejected, pathFindings)) {
      if (overwrittenNode === "secondary") return { kind: "resync" };
      const reason =
        "its hard links differ: repair its other names too, or switch over and repeat the repair";
      return {
        kind: "impossible",
        reason,
        dependsOnOthers: pathFindings.every(({ kind }) => kind === "attributes"),
      };
    }
    const ranges = this.#stagePages(tree, path, pathFindings, Buffer.from(staged));
    if (this.#freeBytes < 0 && ranges.length === 0) return NO_ROOM;
    // Attributes that were not flagged differ only by changes that are still in the stream.
    const other = pathFindings.some(({ range }) => range === null) ? rejected : chosen;
    return { kind: "patch", inode, staged, ranges, chosen: chosen.meta, rejected: other.meta };
  }

  /** Returns the pages that differ. Those that do not fit are left to the next round. */
  #stagePages(
    tree: Tree,
    path: Uint8Array,
    pathFindings: readonly Finding[],
    staged: Uint8Array,
  ): ByteRange[] {
    const location = tree.location(path);
    const pages: ByteRange[] = [];
    check(
      file.mknodat(this.#folder.rootFd, withNul(staged), file.S_IFREG | 0o600, 0),
      "stage",
      location,
    );
    this.#folder.with(staged, OPEN_TO_CHANGE, (fd) => {
      for (const { startBytes, endBytes } of eachRange(
        pack(pathFindings.flatMap(({ keptRange }) => keptRange ?? [])),
      )) {
        for (let at = startBytes; at < endBytes && this.#freeBytes >= 0; at += READ_BYTES_MAX) {
          const bytes = this.#chosen.bytes(tree, path, at).subarray(0, endBytes - at);
          const differing = differingPages(bytes, this.#rejected.bytes(tree, path, at), at);
          if (differing.length === 0) continue;
          writeAt(fd, bytes, at, location);
          this.#freeBytes -= bytes.length;
          pages.push(...differing);
        }
      }
    });
    return [...eachRange(pack(pages))];
  }

  /** Copies the chosen entry with everything below it. False if it does not fit. */
  #fetch(tree: Tree, path: Uint8Array, staged: Uint8Array): boolean {
    const entry = this.#chosen.entry(tree, path);
    if (entry === null) return true;
    const location = tree.location(path);
    check(createEmpty(this.#folder.rootFd, withNul(staged), entry), "stage", location);
    this.#freeBytes -= PAGE_BYTES;
    if (typeOf(entry) === file.S_IFREG) {
      this.#folder.with(staged, OPEN_TO_CHANGE, (fd) => this.#fetchContent(tree, path, entry, fd));
    }
    for (const name of typeOf(entry) === file.S_IFDIR ? this.#chosen.children(tree, path) : []) {
      if (!this.#fetch(tree, joinPath(path, name), joinPath(staged, name))) return false;
    }
    this.#folder.with(staged, OPEN_ENTRY, (fd) => {
      const stat = new Stat();
      check(stat.of(fd), "stage", location);
      applyMeta(fd, stat, entry.meta, location, () => undefined);
    });
    return this.#freeBytes >= 0;
  }

  #fetchContent(tree: Tree, path: Uint8Array, { meta }: Entry, fd: number): void {
    for (let at = 0; at < meta.sizeBytes && this.#freeBytes >= 0; at += READ_BYTES_MAX) {
      const bytes = this.#chosen.bytes(tree, path, at);
      if (ZEROS.equals(bytes)) continue;
      writeAt(fd, bytes, at, tree.location(path));
      this.#freeBytes -= bytes.length;
    }
    check(file.ftruncate(fd, meta.sizeBytes), "stage", tree.location(path));
  }
}

function linksDiffer(a: Entry, b: Entry, pathFindings: readonly Finding[]): boolean {
  const hasOtherCause = !isSameMeta(a.meta, b.meta, { withTime: true });
  return (
    a.linkCount !== b.linkCount ||
    (a.linkCount > 1 && !hasOtherCause && pathFindings.some(({ kind }) => kind === "attributes"))
  );
}

function differingPages(
  chosen: Uint8Array,
  rejected: Uint8Array,
  offsetBytes: number,
): ByteRange[] {
  const pages: ByteRange[] = [];
  for (let at = 0; at < chosen.length; at += PAGE_BYTES) {
    const page = chosen.subarray(at, at + PAGE_BYTES);
    if (Buffer.compare(page, rejected.subarray(at, at + page.length)) !== 0)
      pages.push(rangeAt(offsetBytes + at, page.length));
  }
  return pages;
}

function createEmpty(directoryFd: number, name: Uint8Array, entry: Entry): number {
  if (entry.target !== null) return file.symlinkat(withNul(entry.target), directoryFd, name);
  if (typeOf(entry) === file.S_IFDIR) return file.mkdirat(directoryFd, name, 0o700);
  return file.mknodat(directoryFd, name, typeOf(entry) | 0o600, entry.meta.rdev);
}
