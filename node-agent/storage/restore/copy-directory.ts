/**
 * Copies an operator's directory for a restore. `cp -a` works by path, so the directory's owner could
 * divert it by swapping a subdirectory for a symlink.
 */
import { closeSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import { openat, S_IFDIR } from "../../platform/linux/file.ts";
import { DIRECTORY, openSafelySync } from "../../platform/safe-path.ts";
import { copyContent } from "../tree/copy.ts";
import {
  cName,
  createEntry,
  linkFile,
  naming,
  parentOf,
  setMeta,
  stampOf,
  typeOf,
} from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import {
  bytesOf,
  CREATE,
  checkCall,
  NO_PATH,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  type Tree,
  treeAt,
  withOpened,
} from "../tree/tree.ts";
import { SourceTree } from "./source-tree.ts";
import type { Entry } from "./tree-list.ts";

/** Only root may have access to `destination`. Keeps attributes, holes and hard links. */
export function copyDirectory(source: string, destination: string): void {
  using handles = new DisposableStack();
  const open = (path: string): Tree =>
    treeAt(handles.adopt(openSafelySync(path, DIRECTORY), closeSync));
  const [from, to] = [open(source), open(destination)];
  const firstNames = new Map<string | undefined, string>();
  const directories: Entry[] = [];
  const finish = ({ path, meta }: Entry): unknown =>
    naming(path, () => to.with(bytesOf(path), OPEN_ENTRY, (fd) => setMeta(fd, meta)));
  const tree = new SourceTree(from, { kind: "directory", base: "", path: "", isForeign: true });
  for (const entry of tree.walk("")) {
    const { path, linkTo } = entry;
    if (path !== "") naming(path, () => create(from, to, entry, firstNames.get(linkTo)));
    if (linkTo !== undefined) firstNames.set(linkTo, path);
    if (typeOf(entry.meta) === S_IFDIR) directories.push(entry);
    else finish(entry);
  }
  for (const entry of directories.reverse()) finish(entry);
}

function create(
  from: Tree,
  to: Tree,
  { path, meta, content }: Entry,
  linkTo: string | undefined,
): void {
  const created = to.with(bytesOf(parentOf(path)), OPEN_DIRECTORY, (parentFd) => {
    if (linkTo !== undefined)
      return to.with(bytesOf(linkTo), OPEN_ENTRY, (fd) => linkFile(fd, parentFd, cName(path)));
    if (content === undefined) return createEntry(parentFd, cName(path), meta);
    return from.with(bytesOf(path), OPEN_TO_READ, (fromFd) => {
      if (stampOf(statusOf(fromFd)) !== content.stamp)
        throw new Error("it changed during the copy");
      return withOpened(openat(parentFd, cName(path), CREATE, 0o600), (fd) => {
        copyContent(fromFd, fd, meta.sizeBytes, NO_PATH);
        return 0;
      });
    });
  });
  checkCall(created ?? -ERRNO.ENOENT, "create");
}
