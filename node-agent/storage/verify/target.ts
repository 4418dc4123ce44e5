/** The secondary's side of a comparison: responds to the primary, and never changes its copy. */

import { ComparisonResult } from "#model/contract/status/comparison.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { outcomeOf } from "../resync/abort-run.ts";
import type { ResyncError } from "../resync/resync.ts";
import { malformed, SourceConnection } from "../resync/target/serve-source.ts";
import {
  EXTRA_NAMES_MAX,
  type Message,
  type RangeItem,
  type SourceMessage,
  type TargetMessage,
  type TypedName,
  VERDICT,
  type Verdict,
} from "../resync/wire.ts";
import type { Entry } from "../resync/wire-entry.ts";
import { CHILDREN_MAX, VERIFY_VERSION, type VerifyRequest } from "../resync/wire-verify.ts";
import { BLOCK_BYTES, extentsOf, hashOf, readAt } from "../tree/content.ts";
import type { Meta } from "../tree/metadata.ts";
import { isSameMeta, metaOf, symlinkTarget } from "../tree/metadata.ts";
import { forEachEntry } from "../tree/read-directory.ts";
import type { FileLocation } from "../tree/tree.ts";
import {
  check,
  isGone,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  pathKey,
  Tree,
} from "../tree/tree.ts";
import type { ComparisonTargetOptions } from "./comparison.ts";
import { localCopy } from "./copy-reader.ts";
import { Evidence } from "./evidence.ts";
import { FlaggedPaths, listsAllDifferences } from "./flagged-paths.ts";

type List = Extract<SourceMessage, { kind: "list" }>;

/** Blocks until the source has sent the result. Never throws for expected failures. */
export function runComparisonTarget(
  options: ComparisonTargetOptions,
): Result<ComparisonResult, ResyncError> {
  const evidence = new Evidence(options.stateDirectory);
  try {
    return outcomeOf("targetFault", () => new ComparisonTarget(options, evidence).run());
  } finally {
    evidence.close();
    options.channel.close();
  }
}

class ComparisonTarget {
  readonly #trees: readonly Tree[];
  readonly #source: SourceConnection;
  /** Local names in the current directory that the source has not listed yet. */
  #unlisted = new Map<string, number>();
  #result: ComparisonResult | null = null;
  /** The names of the directory that the source is fetching in parts. */
  #children: Uint8Array[] = [];
  readonly #evidence: Evidence;
  readonly #flagged: FlaggedPaths;

  constructor(options: ComparisonTargetOptions, evidence: Evidence) {
    this.#evidence = evidence;
    this.#flagged = new FlaggedPaths(options.stateDirectory);
    this.#trees = options.trees.map((tree, index) => new Tree(index, tree));
    this.#source = new SourceConnection(options);
  }

  run(): Result<ComparisonResult, ResyncError> {
    this.#source.run((message) => {
      this.#handleMessage(message);
      return this.#result !== null;
    });
    return this.#result === null ? err({ kind: "cancelled" }) : ok(this.#result);
  }

  #handleMessage(message: Message): void {
    switch (message.kind) {
      case "hello":
        this.#source.send({ kind: "welcome", version: VERIFY_VERSION, trees: this.#trees.length });
        return;
      case "list":
        this.#compareList(this.#tree(message.tree), message);
        return;
      case "names": {
        const tree = this.#tree(message.tree);
        const verdicts = message.names.map(({ name }) =>
          exists(tree, joinPath(message.path, name)) ? VERDICT.equal : VERDICT.empty,
        );
        this.#source.send({
          kind: "answer",
          isMissing: false,
          verdicts: Uint8Array.from(verdicts),
        });
        return;
      }
      case "ranges": {
        const verdicts = compareRanges(this.#tree(message.tree), message.path, message.items);
        const isMissing = verdicts === null;
        this.#source.send({
          kind: "answer",
          isMissing,
          verdicts: verdicts ?? new Uint8Array(),
        });
        return;
      }
      case "keep":
      case "entryAsked":
      case "bytesAsked":
        this.#source.send(this.#handleEntryRequest(this.#tree(message.tree), message));
        return;
      case "compared": {
        const result = ComparisonResult.safeParse(parseJson(message.result));
        if (!result.success) throw malformed("invalid comparison result");
        this.#result = result.data;
        this.#flagged.save(listsAllDifferences(result.data));
        this.#source.send({ kind: "finished" });
        return;
      }
      case "fileEnd":
      case "directoryEnd":
        // The attributes in these messages were already compared in the listings.
        return;
      default:
        throw malformed(`unexpected ${message.kind} message in a comparison`);
    }
  }

  #handleEntryRequest(tree: Tree, message: VerifyRequest): TargetMessage {
    const { path } = message;
    if (message.kind === "bytesAsked")
      return { kind: "bytes", bytes: localCopy.bytes(tree, path, message.offsetBytes) };
    if (message.kind === "entryAsked") {
      const { skippedChildren } = message;
      if (skippedChildren === 0) this.#children = localCopy.children(tree, path);
      const children = this.#children.slice(skippedChildren, skippedChildren + CHILDREN_MAX);
      return { kind: "entry", entry: localCopy.entry(tree, path), children };
    }
    this.#flagged.add(tree, path);
    const verdict = this.#evidence.keep(tree, path, message.range)
      ? VERDICT.equal
      : VERDICT.differs;
    return { kind: "answer", isMissing: false, verdicts: Uint8Array.of(verdict) };
  }

  #compareList(tree: Tree, { path, begins, ends, entries }: List): void {
    const verdicts = tree.with(path, OPEN_DIRECTORY, (fd) => {
      if (begins) this.#unlisted = namesOf(tree, path, fd);
      return entries.map((entry) => {
        if (begins || this.#unlisted.size > 0) this.#unlisted.delete(pathKey(entry.name));
        return compareEntry(tree, fd, path, entry);
      });
    });
    const extraNames: TypedName[] = [];
    const left = ends && verdicts !== null ? this.#unlisted : new Map<string, number>();
    for (const [key, type] of left) {
      if (extraNames.length >= EXTRA_NAMES_MAX) break;
      extraNames.push({ type, name: Buffer.from(key, "latin1") });
    }
    if (ends) this.#unlisted = new Map();
    this.#source.send({
      kind: "listed",
      isMissing: verdicts === null,
      verdicts: Uint8Array.from(verdicts ?? []),
      extraNames,
      omittedExtraNames: left.size - extraNames.length,
    });
  }

  #tree(index: number): Tree {
    const tree = this.#trees[index];
    if (tree === undefined) throw malformed("unknown replicated directory");
    return tree;
  }
}

function namesOf(tree: Tree, path: Uint8Array, fd: number): Map<string, number> {
  const names = new Map<string, number>();
  forEachEntry(fd, tree.location(path), ({ name, type }) => {
    if (!tree.isExcluded(joinPath(path, name))) names.set(pathKey(name), type);
  });
  return names;
}

const exists = (tree: Tree, path: Uint8Array): boolean =>
  tree.with(path, OPEN_ENTRY, () => true) !== null;

const stat = new Stat();
const leaderStat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);

function compareEntry(tree: Tree, directoryFd: number, path: Uint8Array, entry: Entry): Verdict {
  const { hash, meta } = entry;
  const nameNul = withNul(entry.name);
  const location = tree.location(joinPath(path, entry.name));
  const isRead = hash !== null;
  let fd = isRead ? file.openat(directoryFd, nameNul, OPEN_TO_READ, 0) : -ERRNO.EACCES;
  const isReadable = fd >= 0;
  if (!isReadable) fd = file.openat(directoryFd, nameNul, OPEN_ENTRY, 0);
  if (isGone(fd)) return VERDICT.empty;
  check(fd, "openat", location);
  try {
    check(stat.of(fd), "statx", location);
    if (stat.type !== (meta.mode & file.S_IFMT)) return VERDICT.empty;
    const localMeta = metaOf(fd, stat, location);
    const isSameSize = localMeta.sizeBytes === meta.sizeBytes;
    if (hash !== null && !(isSameSize && isReadable && isSameContent(fd, hash, meta, location))) {
      return VERDICT.differs;
    }
    const isEqual =
      isSameMeta(localMeta, meta, {
        withTime: stat.type !== file.S_IFDIR || !tree.hasExcludedBelow(location.path),
      }) &&
      (stat.type === file.S_IFDIR || stat.linkCount === entry.linkCount) &&
      isSameTarget(fd, entry, location) &&
      isSameLink(tree, entry);
    return isEqual ? VERDICT.equal : VERDICT.attributes;
  } finally {
    file.close(fd);
  }
}

function isSameContent(fd: number, hash: Uint8Array, meta: Meta, location: FileLocation): boolean {
  dropCleanPages(fd, 0, meta.sizeBytes);
  const bytes = block.subarray(0, meta.sizeBytes);
  const length = readAt(fd, bytes, 0, location);
  return length === meta.sizeBytes && Buffer.compare(hashOf(bytes), hash) === 0;
}

const isSameTarget = (fd: number, { target }: Entry, location: FileLocation): boolean =>
  target === null || Buffer.compare(symlinkTarget(fd, location), target) === 0;

/** Checks that a hard link on the source is one here too. `stat` must describe the entry. */
function isSameLink(tree: Tree, { linkTo }: Entry): boolean {
  if (linkTo === null) return true;
  const { inodeKey } = stat;
  const isSame = tree.with(
    linkTo,
    OPEN_ENTRY,
    (leader) => leaderStat.of(leader) === 0 && leaderStat.inodeKey === inodeKey,
  );
  return isSame === true;
}

/** Null when there is no such file. */
function compareRanges(
  tree: Tree,
  path: Uint8Array,
  items: readonly RangeItem[],
): Uint8Array | null {
  const location = tree.location(path);
  return tree.with(path, OPEN_TO_READ, (fd) => {
    check(stat.of(fd), "statx", location);
    if (stat.type !== file.S_IFREG) return null;
    // A read-ahead would make unwritten ranges look like data (../image/unwritten-pages.ts).
    if (tree.isImage(path)) file.fadvise(fd, 0, 0, file.FADV_RANDOM);
    const [first, last] = [items[0], items.at(-1)];
    if (first === undefined || last === undefined) return new Uint8Array();
    // Drop the whole span at once, or each range would discard the previous one's readahead.
    dropCleanPages(fd, first.offsetBytes, last.offsetBytes + last.lengthBytes - first.offsetBytes);
    const verdicts = items.map((item) =>
      isSameRange(fd, item, location) ? VERDICT.equal : VERDICT.differs,
    );
    return Uint8Array.from(verdicts);
  });
}

function isSameRange(
  fd: number,
  { offsetBytes, lengthBytes, hash }: RangeItem,
  location: FileLocation,
) {
  if (hash !== null) {
    const bytes = block.subarray(0, lengthBytes);
    const length = readAt(fd, bytes, offsetBytes, location);
    return length === lengthBytes && Buffer.compare(hashOf(bytes), hash) === 0;
  }
  // The source has a hole, which matches a hole or zeros.
  for (const extent of extentsOf(fd, offsetBytes, offsetBytes + lengthBytes, location)) {
    if (extent.isHole) continue;
    const bytes = block.subarray(0, extent.lengthBytes);
    const length = readAt(fd, bytes, extent.offsetBytes, location);
    if (bytes.subarray(0, length).some((byte) => byte !== 0)) return false;
  }
  return true;
}

/** Forces reads from the disk, so that corruption is found before this copy is needed. */
const dropCleanPages = (fd: number, offsetBytes: number, lengthBytes: number): void => {
  file.fadvise(fd, offsetBytes, lengthBytes, file.FADV_DONTNEED);
};
