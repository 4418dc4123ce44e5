import { fsync, S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { readEntry, type TreeEntry } from "./entries.ts";
import { forEachEntry } from "./read-directory.ts";
import {
  check,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  pathKey,
  type Tree,
} from "./tree.ts";

export function childrenOf(tree: Tree, directory: Uint8Array): Uint8Array[] {
  const children: Uint8Array[] = [];
  tree.with(directory, OPEN_DIRECTORY, (fd) =>
    forEachEntry(fd, tree.location(directory), ({ name }) => {
      children.push(joinPath(directory, name));
    }),
  );
  return children;
}

/** Yields each entry after its directory, and skips those that are gone. `read` gets an O_PATH descriptor. */
function* walk<T>(
  tree: Tree,
  top: Uint8Array,
  read: (path: Uint8Array, stat: Stat, fd: number) => T,
): Generator<T> {
  const stat = new Stat();
  const pending = [top];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const path = next;
    yield* tree.with(path, OPEN_ENTRY, (fd) => {
      check(stat.of(fd), "statx", tree.location(path));
      if (stat.type === S_IFDIR) for (const child of childrenOf(tree, path)) pending.push(child);
      return [read(path, stat, fd)];
    }) ?? [];
  }
}

export function forEachBelow(
  tree: Tree,
  top: Uint8Array,
  visit: (path: Uint8Array, stat: Stat, fd: number) => void,
): void {
  for (const _ of walk(tree, top, visit));
}

export const linkKeyOf = ({ device, inodeKey }: Stat): string => `/${device}/${inodeKey}`;

export const entriesBelow = (
  tree: Tree,
  top: Uint8Array,
): Generator<TreeEntry & { readonly linkTo: string }> =>
  walk(tree, top, (path, stat, fd) => ({
    ...readEntry(fd, pathKey(path)),
    linkTo: linkKeyOf(stat),
  }));

export function flushBelow(tree: Tree, top: Uint8Array): void {
  forEachBelow(tree, top, (path, { type }) => {
    if (type !== S_IFREG && type !== S_IFDIR) return;
    tree.with(path, OPEN_TO_READ, (fd) => check(fsync(fd), "fsync", tree.location(path)));
  });
}
