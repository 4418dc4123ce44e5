/** Writes out a listed tree: the one from before a restore, or part of a replayed one. Never overwrites. */
import { closeSync } from "node:fs";
import { close } from "../../platform/linux/file.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { type CopyCounts, PARTIAL, TreeCopy } from "../tree/copy.ts";
import { checkCreated } from "../tree/create-owned.ts";
import { namesIn, naming } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import {
  bytesOf,
  checkCall,
  OPEN_DIRECTORY,
  OPEN_TO_CHANGE,
  showPath,
  type Tree,
  treeAt,
} from "../tree/tree.ts";
import { copyContent, sizeFile, writePart } from "./delta-pages.ts";
import type { SourceReader } from "./delta-source.ts";
import { type Accept, assemble, replayedBatches } from "./replayed-content.ts";
import type { Entry, FileEntry } from "./tree-list.ts";

/** A replayed file, which stays empty until all others are written. `names` are its paths in the copy. */
type Unfilled = FileEntry & { readonly names: string[] };

export type Export = {
  entries(): Iterable<Entry>;
  readonly destination: string;
  /** Appended to a name that is taken. */
  readonly suffix: string;
  /** Gets each file whose source is gone. */
  onLost(path: string): void;
  /** Gets each entry whose extended attributes the file system cannot store. */
  onUnsupported?(path: string): void;
  beforeWrite?(bytes: number): void;
};

export async function exportTree(source: SourceReader, options: Export): Promise<CopyCounts> {
  const { entries, destination, suffix, onLost } = options;
  const { onUnsupported = () => undefined, beforeWrite = () => undefined } = options;
  using stack = new DisposableStack();
  const tree = treeAt(
    stack.adopt(openSafelySync(destination, DIRECTORY, { mkdir: 0o700 }), closeSync),
  );
  const copy = stack.use(new TreeCopy(tree, { suffix, onUnsupported }));
  const unfilled = new Map<string, Unfilled>();
  const add = (entry: Entry): void => {
    const { content, path, linkTo = path } = entry;
    let group = unfilled.get(linkTo);
    const at = copy.add(entry, (fd) => {
      if (content === undefined) return true;
      if (content.spans !== undefined) {
        group = { ...entry, content, linkTo: undefined, names: [] };
        unfilled.set(unfilled.has(linkTo) ? path : linkTo, group);
        return false;
      }
      using reader = source.open(content);
      copyContent(entry, reader, fd, beforeWrite);
      return true;
    });
    if (at !== null) group?.names.push(at);
  };
  const names = tree.with(bytesOf(""), OPEN_DIRECTORY, namesIn);
  const isEmpty = names?.every((name) => name.startsWith(PARTIAL));
  for (const entry of entries()) {
    if (entry.content !== undefined && source.isLost(entry.content)) onLost(entry.path);
    else if (entry.path !== "" || isEmpty) naming(entry.path, () => add(entry));
  }
  const pending = new Set(unfilled.values());
  try {
    for (const batch of replayedBatches([...pending])) {
      using handles = new DisposableStack();
      const files = batch.map((entry) => openUnfilled(tree, entry, handles, beforeWrite));
      await assemble(source, files);
      for (const { entry, fd } of files) {
        naming(entry.path, () => copy.finish(entry, fd));
        pending.delete(entry);
      }
    }
  } finally {
    // If the archive fails, the other files are still worth having.
    for (const at of [...pending].flatMap((entry) => entry.names)) copy.abandon(at);
    copy.commit();
  }
  return copy.counts;
}

function openUnfilled(
  tree: Tree,
  entry: Unfilled,
  handles: DisposableStack,
  beforeWrite: (bytes: number) => void,
): { entry: Unfilled; fd: number; accept: Accept } {
  return naming(entry.path, () => {
    const opened = tree.open(bytesOf(entry.names[0] ?? ""), OPEN_TO_CHANGE);
    const fd = handles.adopt(checkCall(opened, "open"), close);
    if (checkCreated(fd, entry.meta) < 0 || statusOf(fd).sizeBytes > 0)
      throw new Error(`${showPath(bytesOf(entry.path))} was changed by another process`);
    sizeFile(entry, fd);
    const accept: Accept = (offsetBytes, bytes, isSparse) => {
      beforeWrite(bytes.length);
      writePart(fd, offsetBytes, bytes, isSparse);
    };
    return { entry, fd, accept };
  });
}
