/** The target's content handlers: compare ranges, write blocks, set size and attributes. */
import { rangeAt } from "#model/replication/byte-ranges.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { BLOCK_BYTES, hasData, hashOf, readAt } from "../../tree/content.ts";
import type { Meta } from "../../tree/metadata.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { check, OPEN_DIRECTORY, splitPath, type Tree } from "../../tree/tree.ts";
import { type RangeItem, type SourceMessage, VERDICT } from "../wire.ts";
import { discard } from "./discard.ts";
import type { TargetRun } from "./run-state.ts";
import type { TargetFile } from "./writer.ts";

const stat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);

/** Returns a verdict for each range, or null if the file is missing. Punches the source's holes. */
export function applyRanges(
  run: TargetRun,
  tree: Tree,
  path: Uint8Array,
  items: readonly RangeItem[],
): Uint8Array | null {
  const fd = run.contentFd(tree, path);
  if (fd === null) return null;
  const location = { tree: tree.index, path };
  const verdicts = items.map(({ offsetBytes, lengthBytes, hash }) => {
    if (hash !== null) {
      const bytes = block.subarray(0, lengthBytes);
      const length = readAt(fd, bytes, offsetBytes, location);
      // A hole hashes like written zeros, but must still be allocated.
      const isHole = bytes[0] === 0 && !hasData(fd, offsetBytes, lengthBytes);
      if (length === 0 || isHole) return VERDICT.empty;
      // Request this short last block now. Once later blocks are written, filling it would no
      // longer count as an append, and the whole file would have to be saved first.
      if (length < lengthBytes && run.policy.mustSaveContent(tree.index, path))
        return VERDICT.empty;
      const isEqual = length === lengthBytes && Buffer.compare(hashOf(bytes), hash) === 0;
      return isEqual ? VERDICT.equal : VERDICT.differs;
    }
    if (!hasData(fd, offsetBytes, lengthBytes)) return VERDICT.equal;
    run.saveOldContent(tree, path, fd, rangeAt(offsetBytes, lengthBytes));
    run.writer.punchHole({ tree, path, fd }, offsetBytes, lengthBytes);
    return VERDICT.equal;
  });
  return Uint8Array.from(verdicts);
}

type Data = Extract<SourceMessage, { kind: "data" }>;

/** Writes one block. A file that has gone meanwhile is left to the next pass. */
export function applyData(run: TargetRun, tree: Tree, { path, offsetBytes, bytes }: Data): void {
  const fd = run.contentFd(tree, path);
  if (fd === null) {
    run.dropped.changedSubtree(tree.index, path);
    return;
  }
  const { policy } = run;
  const location = { tree: tree.index, path };
  const mayGrow =
    policy.mustSaveContent(tree.index, path) && !policy.mustSaveBeforeAppend(tree.index, path);
  const isAppend = mayGrow && onlyAppends(fd, bytes, offsetBytes, location);
  if (!isAppend) run.saveOldContent(tree, path, fd, rangeAt(offsetBytes, bytes.length));
  run.shortage.attempt(tree, path, () => run.writer.write({ tree, path, fd }, bytes, offsetBytes));
  run.written(offsetBytes, bytes.length);
}

function onlyAppends(
  fd: number,
  bytes: Uint8Array,
  offsetBytes: number,
  location: FileLocation,
): boolean {
  const length = readAt(fd, block.subarray(0, bytes.length), offsetBytes, location);
  return Buffer.compare(block.subarray(0, length), bytes.subarray(0, length)) === 0;
}

type End = Extract<SourceMessage, { kind: "fileEnd" | "directoryEnd" }>;

/** Sets a file's size and attributes, after its content. */
export function applyFileEnd(run: TargetRun, tree: Tree, { path, meta }: End): void {
  const fd = run.contentFd(tree, path);
  if (fd === null) {
    run.dropped.changedSubtree(tree.index, path);
    return;
  }
  const location = { tree: tree.index, path };
  check(stat.of(fd), "statx", location);
  if (stat.sizeBytes !== meta.sizeBytes) {
    const cutBytes = stat.sizeBytes - meta.sizeBytes;
    if (cutBytes > 0) run.saveOldContent(tree, path, fd, rangeAt(meta.sizeBytes, cutBytes));
    run.writer.truncate({ tree, path, fd }, meta.sizeBytes);
    check(stat.of(fd), "statx", location);
  }
  if (setAttributes(run, { tree, path, fd }, meta)) run.filesChanged += 1;
  run.policy.endEntry(tree.index, path);
}

/** Sets a directory's attributes, after its entries. */
export function applyDirectoryEnd(run: TargetRun, tree: Tree, { path, meta }: End): void {
  const done = tree.with(path, OPEN_DIRECTORY, (fd) => {
    const location = { tree: tree.index, path };
    check(stat.of(fd), "statx", location);
    setAttributes(run, { tree, path, fd }, meta);
    return true;
  });
  if (done === null) run.dropped.changedSubtree(tree.index, path);
  run.policy.endEntry(tree.index, path);
}

/** Reads the shared `stat`. Extended attributes or a quota can make it fail for lack of space. */
const setAttributes = (run: TargetRun, target: TargetFile, meta: Meta): boolean | null =>
  run.shortage.attempt(target.tree, target.path, () =>
    run.writer.setAttributes(target, stat, meta),
  );

export function applyRemove(run: TargetRun, tree: Tree, path: Uint8Array): void {
  run.closeContent();
  tree.with(splitPath(path).directory, OPEN_DIRECTORY, (directoryFd) => {
    discard(run, { tree, path, directoryFd });
  });
}
