/**
 * Builds a replicated directory from an origin whose paths differ from the module's. A *graft* takes
 * the entries at `from` of one of the origin's paths, and puts them at `to`.
 */

import { dirname, relative } from "node:path";
import { areNested } from "#model/backup/match-paths.ts";
import { S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { childOf, nameIn, parentOf, typeOf } from "../tree/entries.ts";
import { bytesOf, pathKey, showPath } from "../tree/tree.ts";
import type { OriginPath } from "./origin.ts";
import type { Entry } from "./tree-list.ts";

type Known = Pick<OriginPath, "path" | "kind">;

/** Both paths are Latin-1. `isFile`: the entry must be a regular file. */
export type Graft = { readonly from: string; readonly to: string; readonly isFile: boolean };

const PARENT = { mode: S_IFDIR | 0o755, uid: 0, gid: 0, rdev: 0, sizeBytes: 0, xattrs: [] };

export const isExact = (saved: Known, present: Known): boolean =>
  saved.path === present.path && saved.kind === present.kind;

/** Undefined if the two have nothing in common. */
export function graftOf(saved: Known, present: Known): Graft | undefined {
  if (!areNested(saved.path, present.path)) return undefined;
  const [inner, outer] = isWithin(saved.path, present.path) ? [saved, present] : [present, saved];
  const isFile = inner.kind !== "directory";
  const fits =
    inner.path === outer.path
      ? isFile === (outer.kind !== "directory")
      : outer.kind === "directory";
  const below = ({ path, kind }: Known): string =>
    pathKey(Buffer.from(relative(kind === "directory" ? path : dirname(path), inner.path)));
  return fits ? { from: below(saved), to: below(present), isFile } : undefined;
}

/** A graft whose `from` is missing changes nothing. */
export function* graftedEntries<G extends Graft>(
  grafts: readonly G[],
  entriesOf: (graft: G) => Iterable<Entry>,
): Generator<Entry> {
  const listed = new Set<string>();
  function* partial(path: string): Generator<Entry> {
    if (listed.has(path)) return;
    if (path !== "") yield* partial(parentOf(path));
    listed.add(path);
    const meta = { ...PARENT, mtime: { seconds: Math.floor(Date.now() / 1000), nanoseconds: 0 } };
    yield { path, meta, linkCount: 1, isSparse: false, isPartial: true };
  }
  // A list has all entries of a directory in one run.
  const sorted = grafts.toSorted((a, b) => (`${a.to}/` < `${b.to}/` ? -1 : 1));
  for (const [index, graft] of sorted.entries()) {
    const { from, to, isFile } = graft;
    for (const entry of entriesOf(graft)) {
      if (!isWithin(`/${entry.path}`, `/${from}`)) continue;
      if (entry.path === from) {
        if (typeOf(entry.meta) !== (isFile ? S_IFREG : S_IFDIR))
          throw new Error(
            `${showPath(bytesOf(from))} is not a ${isFile ? "regular file" : "directory"} in the source, as it is on this node: restore with --to and then with --from-directory`,
          );
        if (to === "") listed.add("");
        else yield* partial(parentOf(to));
      }
      const rest = entry.path.slice(from.length).replace(/^\//, "");
      const path = [to, rest].filter((part) => part !== "").join("/");
      yield { ...entry, path, linkTo: `//${index}/${entry.linkTo ?? entry.path}` };
    }
  }
  yield* partial("");
}

/** The names that a list decides in each of its partial directories. Empty if its root is complete. */
export function coveredNames(entries: Iterable<Entry>): Map<string, Set<string>> {
  const names = new Map<string, Set<string>>();
  for (const { path, isPartial, covers } of entries) {
    if (path === "" && !isPartial) break;
    if (path !== "") names.get(parentOf(path))?.add(nameIn(path));
    if (isPartial) names.set(path, new Set(covers));
  }
  return names;
}

/** The paths that a list decides completely. */
export function coveredBy(entries: Iterable<Entry>): string[] {
  const partial = coveredNames(entries);
  if (partial.size === 0) return [""];
  return [...partial]
    .flatMap(([directory, names]) => [...names].map((name) => childOf(directory, name)))
    .filter((path) => !partial.has(path));
}
