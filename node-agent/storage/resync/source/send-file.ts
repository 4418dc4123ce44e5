/** Compares one regular file with the target's version, and sends the blocks that differ. */

import {
  bytesIn,
  clipRanges,
  eachRange,
  pack,
  type Ranges,
  rangeAt,
} from "#model/replication/byte-ranges.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { exposeUnwritten } from "../../image/unwritten-pages.ts";
import { BLOCK_BYTES, extentsOf, hashOf, PAGE_BYTES, readAt } from "../../tree/content.ts";
import { metaOf } from "../../tree/metadata.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { check, type Tree } from "../../tree/tree.ts";
import { Stop } from "../abort-run.ts";
import { RANGES_MAX, type RangeItem, VERDICT } from "../wire.ts";
import type { TargetResponse } from "./outbox.ts";
import { ReadAhead } from "./read-ahead.ts";
import {
  contentOf,
  type OpenSource,
  openListed,
  type PendingFile,
  type SourceEntry,
  type SourceRun,
} from "./run-state.ts";

/** Content hashed per request, which bounds the delay of a cancellation or a pause. */
const REQUEST_BYTES_MAX = 16 * 1024 * 1024;
/** Limit on queued page comparisons. Beyond it, differing blocks are sent in full. */
const WAITING_FILES_MAX = 4096;
const stat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);

/** Sends a small file whole. It sends no request, so a response handler may call it. */
export function sendSmall(run: SourceRun, tree: Tree, source: SourceEntry): void {
  const { path } = source;
  const fd = openListed(run, tree, source, stat);
  if (fd === null) return;
  try {
    if (contentOf(stat) === "ranged") {
      // It has grown since it was listed.
      run.files.push({ tree, source, ranges: null, isEmpty: false });
      return;
    }
    const location = { tree: tree.index, path };
    const meta = metaOf(fd, stat, location);
    // A change since it was hashed is in the dirty set.
    const bytes =
      source.bytes?.length === meta.sizeBytes
        ? source.bytes
        : block.subarray(0, readAt(fd, block.subarray(0, meta.sizeBytes), 0, location));
    if (bytes.length > 0) run.outbox.post({ kind: "data", ...location, offsetBytes: 0, bytes });
    const fullRange = rangeAt(0, bytes.length);
    if (run.space?.sharesBlocks(location, fd, [fullRange]))
      run.space.postShared(location, fd, fullRange);
    run.outbox.post({ kind: "fileEnd", ...location, meta });
  } finally {
    file.close(fd);
  }
}

/**
 * Brings a large file up to date. If the file goes on the *backlog*, whose content is sent later
 * through the live stream, only its size and attributes are sent now.
 */
export function sendFile(run: SourceRun, pending: PendingFile): void {
  const { tree, source, skipsBacklog, comparesPages } = pending;
  const fd = openListed(run, tree, source, stat);
  if (fd === null) return;
  run.openFds.add(fd);
  const { sizeBytes } = stat;
  const ranges = clipRanges(
    pending.ranges ?? [{ startBytes: 0, endBytes: sizeBytes }],
    0,
    sizeBytes,
  );
  if (tree.isImage(source.path)) {
    for (const { startBytes, endBytes } of eachRange(ranges))
      exposeUnwritten(fd, startBytes, endBytes);
  }
  const isFirstPass = run.progress.pass === 1;
  const location = tree.location(source.path);
  if (!pending.isEmpty) run.space?.postUnallocated(location, fd, pending.ranges);
  // The live stream cannot create reflinks, so such a file is not left to the backfill.
  const isShared = run.space?.sharesBlocks(location, fd, ranges) === true;
  const mayDefer = !isShared && !skipsBacklog && !comparesPages;
  if (mayDefer && run.backlog?.shouldDefer(tree, stat, bytesIn(ranges), isFirstPass)) {
    defer(run, pending, fd, ranges);
  } else sendRanges(run, pending, fd, ranges);
}

function defer(run: SourceRun, pending: PendingFile, fd: number, ranges: Ranges): void {
  const { tree, source } = pending;
  const { path, inodeKey } = source;
  const location = { tree: tree.index, path };
  run.outbox.request({ kind: "defer", ...location }, (response) => {
    const isAllowed = verdictsOf(response, 1)?.[0] === VERDICT.equal;
    run.openFds.delete(fd);
    if (isAllowed && run.backlog?.add({ tree, path, inode: inodeKey, fd, ranges })) {
      if (!run.isFullPass) run.progress.bytesTotal += bytesIn(ranges);
      postFileEnd(run, location, fd);
      return;
    }
    file.close(fd);
    run.files.push({ ...pending, skipsBacklog: true });
  });
}

function postFileEnd(run: SourceRun, location: FileLocation, fd: number): void {
  check(stat.of(fd), "statx", location);
  run.outbox.post({ kind: "fileEnd", ...location, meta: metaOf(fd, stat, location) });
}

/** Compares the ranges, sends those that differ, and then the file's size and attributes. */
function sendRanges(run: SourceRun, pending: PendingFile, fd: number, ranges: Ranges): void {
  const { tree, source, isEmpty, comparesPages = false } = pending;
  const blockBytes = comparesPages ? PAGE_BYTES : BLOCK_BYTES;
  const { path } = source;
  const location = { tree: tree.index, path };
  const ahead = new ReadAhead(pack(ranges).at(-1) ?? 0, (at, length) =>
    file.fadvise(fd, at, length, file.FADV_WILLNEED),
  );
  let items: RangeItem[] = [];
  let [hashedBytes, sentBytes] = [0, 0];
  const sendBatch = () => {
    const batch = items;
    [items, hashedBytes] = [[], 0];
    const request = { kind: "ranges", ...location, items: batch } as const;
    run.outbox.request(request, (response) =>
      run.handlers.compared(run, { tree, source, fd }, batch, response),
    );
  };
  for (const { startBytes, endBytes } of eachRange(ranges)) {
    for (const extent of extentsOf(fd, startBytes, endBytes, location, blockBytes)) {
      const { offsetBytes, lengthBytes, isHole } = extent;
      if (!comparesPages) run.progress.bytesChecked += lengthBytes;
      run.progress.tick();
      // An empty target file needs no comparison, and already has the holes.
      if (isEmpty && isHole) continue;
      if (isEmpty) {
        if (!tree.isImage(path)) ahead.reach(offsetBytes);
        sendBlock(run, tree, path, fd, extent);
        sentBytes += lengthBytes;
        if (sentBytes % REQUEST_BYTES_MAX >= lengthBytes) continue;
        // An occasional empty request detects a full disk on the target early.
        sendBatch();
        // A large copy would otherwise displace the application's cache, which is above the mount.
        file.dropCachedPages(fd, startBytes, offsetBytes);
        continue;
      }
      items.push({
        offsetBytes,
        lengthBytes,
        hash: isHole ? null : blockHash(fd, extent, location),
      });
      if (!isHole) hashedBytes += lengthBytes;
      if (items.length >= RANGES_MAX || hashedBytes >= REQUEST_BYTES_MAX) sendBatch();
    }
  }
  if (items.length > 0) sendBatch();
  run.outbox.after(() => {
    postFileEnd(run, location, fd);
    run.openFds.delete(fd);
    file.close(fd);
  });
}

type Span = { readonly offsetBytes: number; readonly lengthBytes: number };

function blockHash(fd: number, span: Span, location: FileLocation): Uint8Array {
  const bytes = block.subarray(0, span.lengthBytes);
  return hashOf(bytes.subarray(0, readAt(fd, bytes, span.offsetBytes, location)));
}

function sendBlock(run: SourceRun, tree: Tree, path: Uint8Array, fd: number, span: Span): void {
  const location = { tree: tree.index, path };
  const bytes = block.subarray(0, span.lengthBytes);
  const length = readAt(fd, bytes, span.offsetBytes, location);
  if (length === 0) return;
  const { offsetBytes } = span;
  run.outbox.post({ kind: "data", ...location, offsetBytes, bytes: bytes.subarray(0, length) });
  run.space?.postShared(location, fd, rangeAt(offsetBytes, length));
}

/**
 * Sends the blocks that the target lacks. After a crash, the change record covers 4 MiB for each
 * written page, so a delta's first pass compares differing blocks again by page. Later passes skip
 * that, because they must outpace the application.
 */
export function sendDiffering(
  run: SourceRun,
  { tree, source, fd }: OpenSource,
  batch: readonly RangeItem[],
  response: TargetResponse,
): void {
  const verdicts = verdictsOf(response, batch.length);
  // The file has moved since it was listed, so compare this path again.
  if (verdicts === null) {
    run.nextPass.changedSubtree(tree.index, source.path);
    return;
  }
  const mayComparePages =
    run.progress.pass === 1 && !run.isFullPass && run.files.length < WAITING_FILES_MAX;
  const location = tree.location(source.path);
  const toSend: Span[] = [];
  const toCompareByPage: Span[] = [];
  batch.forEach((item, at) => {
    if (item.hash === null) return;
    if (verdicts[at] === VERDICT.equal) {
      run.space?.postShared(location, fd, rangeAt(item.offsetBytes, item.lengthBytes));
      return;
    }
    const mayHaveEqualPages = verdicts[at] === VERDICT.differs && item.lengthBytes > PAGE_BYTES;
    append(mayComparePages && mayHaveEqualPages ? toCompareByPage : toSend, item);
  });
  for (const span of toSend) sendBlock(run, tree, source.path, fd, span);
  if (toCompareByPage.length === 0) return;
  const ranges = toCompareByPage.map(({ offsetBytes, lengthBytes }) => ({
    startBytes: offsetBytes,
    endBytes: offsetBytes + lengthBytes,
  }));
  run.files.push({ tree, source, ranges, isEmpty: false, comparesPages: true });
}

function append(spans: Span[], next: Span): void {
  const last = spans.at(-1);
  const lengthBytes = (last?.lengthBytes ?? 0) + next.lengthBytes;
  const isNeighbour =
    last !== undefined && last.offsetBytes + last.lengthBytes === next.offsetBytes;
  if (isNeighbour && lengthBytes <= BLOCK_BYTES) {
    spans[spans.length - 1] = { offsetBytes: last.offsetBytes, lengthBytes };
  } else spans.push(next);
}

/** Returns `count` verdicts, or null if the target lacks the directory or file. */
export function verdictsOf(response: TargetResponse, count: number): Uint8Array | null {
  if (response.kind !== "answer")
    throw new Stop({ kind: "malformed", detail: "unexpected response type" });
  if (response.isMissing) return null;
  if (response.verdicts.length !== count) {
    throw new Stop({ kind: "malformed", detail: "wrong number of comparison results" });
  }
  return response.verdicts;
}
