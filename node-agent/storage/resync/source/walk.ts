/** Walks a directory tree on the source, and sends each directory's entries to the target. */

import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { metaOf } from "../../tree/metadata.ts";
import { entriesOf, forEachEntry } from "../../tree/read-directory.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { check, joinPath, OPEN_DIRECTORY, pathKey, type Tree } from "../../tree/tree.ts";
import { COMPARE, LIST_ENTRIES_MAX, type TypedName, VERDICT } from "../wire.ts";
import { entryBytesMax } from "../wire-entry.ts";
import type { TargetResponse } from "./outbox.ts";
import { readEntry, type SourceEntry, type SourceRun, type TreePath } from "./run-state.ts";
import { sendFile, sendSmall, verdictsOf } from "./send-file.ts";

/**
 * One more entry of the maximum size and the path keep a list below 600 KiB. Together with
 * unflushed messages (outbox.ts), it then fits into a record of 1 MiB.
 */
const LIST_BYTES_MAX = 128 * 1024;
/** Limits the file content per list, so that the target stays busy and checkpoints are on time. */
const LIST_CONTENT_BYTES_MAX = 4 * 1024 * 1024;

const stat = new Stat();

/** Names of directories still to visit, packed: a million of them must fit into memory. */
class NameQueue {
  #bytes = Buffer.allocUnsafe(256);
  #end = 0;
  #at = 0;

  push(name: Uint8Array): void {
    if (this.#end + 1 + name.length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(this.#bytes.length * 2 + 256);
      this.#bytes.copy(grown, 0, 0, this.#end);
      this.#bytes = grown;
    }
    this.#bytes[this.#end] = name.length;
    this.#bytes.set(name, this.#end + 1);
    this.#end += 1 + name.length;
  }

  next(): Uint8Array | null {
    if (this.#at >= this.#end) return null;
    const start = this.#at + 1;
    this.#at = start + (this.#bytes[this.#at] ?? 0);
    return this.#bytes.subarray(start, this.#at);
  }
}

/**
 * Compares the directory `path`, which the target already has, and everything below it.
 * `shouldContinue` is checked between directories.
 */
export function walk(
  run: SourceRun,
  tree: Tree,
  path: Uint8Array,
  shouldContinue: () => boolean = () => true,
): void {
  const levels = [{ path, names: listDirectory(run, { tree, path }) }];
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    sendPendingFiles(run);
    if (!shouldContinue()) return;
    const name = level.names.next();
    if (name === null) {
      levels.pop();
      continue;
    }
    const child = joinPath(level.path, name);
    levels.push({ path: child, names: listDirectory(run, { tree, path: child }) });
  }
  sendPendingFiles(run);
}

/** Sends the files that response handlers have queued, as handlers may not send requests. */
export function sendPendingFiles(run: SourceRun): void {
  for (let next = run.files.shift(); next !== undefined; next = run.files.shift()) {
    sendFile(run, next);
  }
}

/** Returns when everything that has been listed has been sent, or is on the backlog. */
export function finishPendingFiles(run: SourceRun): void {
  do {
    sendPendingFiles(run);
    run.outbox.drain();
  } while (run.files.length > 0);
}

/**
 * Sends a directory's entries and then its attributes, and returns its subdirectories. A directory
 * that has vanished is skipped, because its parent is dirty.
 */
function listDirectory(run: SourceRun, directory: TreePath): NameQueue {
  const { tree, path } = directory;
  const location = { tree: tree.index, path };
  const names = new NameQueue();
  tree.with(path, OPEN_DIRECTORY, (fd) => {
    const batch = new Batch(run, directory);
    const forEach = run.afterList === null ? forEachEntry : forEachByName;
    forEach(fd, location, ({ name, type }) => {
      if (tree.isExcluded(joinPath(path, name))) return;
      const read = readEntry(run, directory, fd, name, true, type);
      if (read === null) return;
      if ((read.entry.meta.mode & file.S_IFMT) === file.S_IFDIR) names.push(name);
      batch.add(read);
    });
    batch.send(true);
    check(stat.of(fd), "statx", location);
    run.outbox.post({ kind: "directoryEnd", ...location, meta: metaOf(fd, stat, location) });
  });
  return names;
}

function forEachByName(fd: number, location: FileLocation, use: (entry: TypedName) => void): void {
  // Strings, because a directory may have a million names.
  const keys = Array.from(entriesOf(fd, location), ({ name, type }) =>
    pathKey(Buffer.concat([name, Uint8Array.of(0, type)])),
  );
  for (const key of keys.sort()) {
    use({ name: Buffer.from(key.slice(0, -2), "latin1"), type: key.charCodeAt(key.length - 1) });
  }
}

class Batch {
  readonly #run: SourceRun;
  readonly #directory: TreePath;
  #entries: SourceEntry[] = [];
  #bytes = 0;
  #contentBytes = 0;
  #begins = true;

  constructor(run: SourceRun, directory: TreePath) {
    this.#run = run;
    this.#directory = directory;
  }

  add(entry: SourceEntry): void {
    this.#entries.push(entry);
    this.#bytes += entryBytesMax(entry.entry);
    this.#contentBytes += entry.entry.meta.sizeBytes;
    const isFull =
      this.#entries.length >= LIST_ENTRIES_MAX ||
      this.#bytes >= LIST_BYTES_MAX ||
      this.#contentBytes >= LIST_CONTENT_BYTES_MAX;
    if (isFull) this.send(false);
  }

  send(ends: boolean): void {
    const [run, { tree, path }, sources] = [this.#run, this.#directory, this.#entries];
    const entries = sources.map((source) => source.entry);
    const fields = { begins: this.#begins, ends, compare: COMPARE.content };
    const request = { kind: "list", tree: tree.index, path, ...fields, entries } as const;
    run.outbox.request(request, (response) =>
      run.handlers.listed(run, this.#directory, sources, response),
    );
    count(run, sources);
    this.#entries = [];
    [this.#bytes, this.#contentBytes, this.#begins] = [0, 0, false];
    const last = sources.at(-1);
    if (last !== undefined) run.afterList?.({ tree, path: last.path });
  }
}

export function count(run: SourceRun, sources: readonly SourceEntry[]): void {
  for (const { content, entry } of sources) {
    if (content === "small") run.progress.bytesChecked += entry.meta.sizeBytes;
  }
  run.progress.filesChecked += sources.length;
  run.progress.tick();
}

/** Sends or queues the content of the listed files that the target lacks. */
export function sendListed(
  run: SourceRun,
  { tree, path }: TreePath,
  sources: readonly SourceEntry[],
  response: TargetResponse,
): void {
  const verdicts = verdictsOf(response, sources.length);
  if (verdicts === null) {
    run.nextPass.changedSubtree(tree.index, path);
    return;
  }
  sources.forEach((source, at) => {
    const { content, group } = source;
    const verdict = verdicts[at];
    // A full pass visits every link anyway.
    if (group !== null && !run.isFullPass) run.groupsToRelink.add(group);
    if (content === "small" && verdict !== VERDICT.equal) sendSmall(run, tree, source);
    if (content !== "ranged") return;
    const isEmpty = verdict === VERDICT.empty;
    const ranges = isEmpty ? null : source.ranges;
    if (ranges?.length === 0) run.progress.bytesTotal -= source.entry.meta.sizeBytes;
    run.files.push({ tree, source, ranges, isEmpty });
  });
}
