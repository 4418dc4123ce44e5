/** A rename must not turn local entries into replicated ones, which the peer lacks, or the reverse. */
import { listDirectory } from "../../../platform/linux/directory.ts";
import { close, S_IFDIR } from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { joinPath } from "../../tree/tree.ts";
import { type Node, openPath } from "../inode-table.ts";
import type { TreeContext } from "../tree-context.ts";

/** The search holds up all requests. A tree beyond these bounds counts as crossing. */
const ENTRIES_MAX = 10_000;
const DEPTH_MAX = 64;

type Entry = { readonly parent: Node; readonly name: Uint8Array };
type Move = { readonly from: Uint8Array; readonly to: Uint8Array };

export function crossesExclusion(tree: TreeContext, source: Entry, target: Entry): boolean {
  const { exclusions, stat } = tree;
  if (exclusions.isEmpty) return false;
  const [from, to] = [tree.paths.of(source.parent), tree.paths.of(target.parent)];
  if (!(from instanceof Uint8Array && to instanceof Uint8Array)) return true;
  let entries = 0;

  const crosses = (directory: number, name: Uint8Array, move: Move, depth: number): boolean => {
    entries += 1;
    if (entries > ENTRIES_MAX || depth > DEPTH_MAX || stat.at(directory, name) < 0) return true;
    const isDirectory = stat.type === S_IFDIR;
    const isLocal = exclusions.excludes(move.from, () => isDirectory);
    if (isLocal !== exclusions.excludes(move.to, () => isDirectory)) return true;
    if (isLocal || !isDirectory) return false;
    if (![move.from, move.to].some((path) => exclusions.mayExcludeBelow(path))) return false;
    const fd = openPath(directory, name);
    if (fd < 0) return true;
    const children = listDirectory(fd);
    const result =
      typeof children === "number" ||
      children.some(({ name: child }) => {
        const below = { from: joinPath(move.from, child), to: joinPath(move.to, child) };
        return crosses(fd, withNul(child), below, depth + 1);
      });
    close(fd);
    return result;
  };

  const move = { from: joinPath(from, source.name), to: joinPath(to, target.name) };
  return crosses(tree.nodes.descriptor(source.parent), source.name, move, 0);
}
