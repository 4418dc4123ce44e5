import { fsync, S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { forEachEntry } from "./read-directory.ts";
import { check, joinPath, OPEN_DIRECTORY, OPEN_ENTRY, OPEN_TO_READ, type Tree } from "./tree.ts";

export function childrenOf(tree: Tree, directory: Uint8Array): Uint8Array[] {
  const children: Uint8Array[] = [];
  tree.with(directory, OPEN_DIRECTORY, (fd) =>
    forEachEntry(fd, tree.location(directory), ({ name }) => {
      children.push(joinPath(directory, name));
    }),
  );
  return children;
}

export function forEachBelow(
  tree: Tree,
  top: Uint8Array,
  visit: (path: Uint8Array, stat: Stat) => void,
): void {
  const stat = new Stat();
  const pending = [top];
  for (let path = pending.pop(); path !== undefined; path = pending.pop()) {
    const result = tree.with(path, OPEN_ENTRY, (fd) => stat.of(fd));
    if (result === null) continue;
    check(result, "statx", tree.location(path));
    if (stat.type === S_IFDIR) for (const child of childrenOf(tree, path)) pending.push(child);
    visit(path, stat);
  }
}

export function flushBelow(tree: Tree, top: Uint8Array): void {
  forEachBelow(tree, top, (path, { type }) => {
    if (type !== S_IFREG && type !== S_IFDIR) return;
    tree.with(path, OPEN_TO_READ, (fd) => check(fsync(fd), "fsync", tree.location(path)));
  });
}
