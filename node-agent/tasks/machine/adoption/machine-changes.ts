/** Finds what a machine has changed since the cut-over, and which of that returns to the node. */
import { existsSync, fstatSync, readFileSync, readSync } from "node:fs";
import { resolve } from "node:path";
import { APPENDABLE, type Change, heldBack } from "#model/machine/adoption/node-system.ts";
import { isInside } from "#model/module/directory.ts";
import {
  bytesOf,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  pathKey,
  type Tree,
} from "../../../storage/tree/tree.ts";
import { readPackagedPaths } from "../../system/package-index.ts";
import type { AdoptionRecord } from "./adoption.ts";
import {
  adopt,
  commitList,
  IMAGE_VIEW,
  leftOutOf,
  NODE_VIEW,
  readStamps,
  type Stamp,
  withTree,
  writeList,
} from "./views.ts";

/** The stamps of the image's files at the cut-over. */
export const BASELINE = "baseline.stamps";
/** The files whose content alone has changed. Once their originals are replaced, nothing else shows that. */
const OVERWRITTEN = "overwritten.paths";
const PIECE_BYTES = 2 ** 20;
const [one, other] = [Buffer.alloc(PIECE_BYTES), Buffer.alloc(PIECE_BYTES)];

function isSameContent(a: number, b: number): boolean {
  for (;;) {
    const piece = one.subarray(0, readSync(a, one));
    if (!piece.equals(other.subarray(0, readSync(b, other)))) return false;
    if (piece.length === 0) return true;
  }
}

/** fdatasync does not flush the ctime, so after a crash a file can have new data and its old stamp. */
export function isOverwritten(node: Tree, image: Tree, path: string, copiedAtMs: number): boolean {
  // A file that the node has changed since says nothing about the machine.
  const isAsCopied = node.with(bytesOf(path), OPEN_ENTRY, (fd) => {
    const status = fstatSync(fd);
    return status.isFile() && status.ctimeMs <= copiedAtMs;
  });
  if (!isAsCopied) return false;
  const isSame = node.with(bytesOf(path), OPEN_TO_READ, (original) =>
    image.with(bytesOf(path), OPEN_TO_READ, (copy) => isSameContent(original, copy)),
  );
  return isSame === false;
}

/** Each attempt repeats the comparison, in case the image was used since the last one. */
async function listChanges(record: AdoptionRecord, isClean: boolean): Promise<Stamp[]> {
  await adopt("scan", IMAGE_VIEW, "scanned", ...leftOutOf(record).globs);
  await adopt("compare", BASELINE, "scanned", "changed");
  const changes = Array.from(readStamps("changed"));
  if (isClean) return changes;
  const earlier = new Set(
    existsSync(OVERWRITTEN) ? readFileSync(OVERWRITTEN, "latin1").split("\0") : [],
  );
  const paths = withTree(NODE_VIEW, (node) =>
    withTree(IMAGE_VIEW, (image) =>
      Array.from(readStamps("scanned"))
        .filter(({ type }) => type === "f")
        .map(({ path }) => path)
        .filter((path) => earlier.has(path) || isOverwritten(node, image, path, record.atMs)),
    ),
  );
  writeList("found", paths);
  await commitList("found", OVERWRITTEN);
  return [...changes, ...paths.map((path) => ({ isNew: true, type: "f", path }))];
}

/** Paths are those of stamps. `changed` has each one's type. `held` stay in the machine's disk. */
export type Changes = {
  readonly changed: ReadonlyMap<string, string>;
  readonly deleted: readonly string[];
  readonly held: readonly string[];
};

/** The path of a disk's stamp. */
export const topOf = (disk: string): string => pathKey(Buffer.from(disk.slice(1)));

export function byDisk(disks: readonly string[], paths: readonly string[]): Map<string, string[]> {
  const tops = disks.map((disk) => [disk, `/${topOf(disk)}`] as const);
  return Map.groupBy(
    paths,
    (path) => tops.findLast(([, top]) => isInside(`/${path}`, top))?.[0] ?? "/",
  );
}

function isAppended(path: string): boolean {
  const [before, after] = [NODE_VIEW, IMAGE_VIEW].map((view) =>
    withTree(view, (tree) =>
      tree.with(bytesOf(path.slice(1)), OPEN_TO_READ, (fd) =>
        fstatSync(fd).isFile() ? readFileSync(fd, "latin1") : null,
      ),
    ),
  );
  return before === after || (before != null && after?.startsWith(before) === true);
}

function kindOf(type: string | undefined): Change["kind"] {
  if (type === undefined) return "deleted";
  return type === "d" ? "directory" : "file";
}

export async function findChanges(record: AdoptionRecord, isClean: boolean): Promise<Changes> {
  const leftOut = leftOutOf(record);
  const stamps = (await listChanges(record, isClean)).filter(({ path }) => {
    const name = `/${bytesOf(path)}`;
    return !leftOut.has(name) && !record.adapted.includes(name);
  });
  const changed = new Map(
    stamps.filter(({ isNew }) => isNew).map(({ path, type }) => [path, type]),
  );
  const all = [...new Set(stamps.map(({ path }) => path))];
  const packaged = await readPackagedPaths();
  const held = heldBack(
    all.map((key) => ({ key, path: `/${bytesOf(key)}`, kind: kindOf(changed.get(key)) })),
    {
      needed: [process.execPath, resolve(import.meta.dirname, "../../../.."), record.data],
      movedUnits: record.before?.running ?? [],
      appended: APPENDABLE.filter((group) => group.every(isAppended)).flat(),
      isDirectory: (path) =>
        withTree(NODE_VIEW, (node) =>
          node.with(Buffer.from(path.slice(1)), OPEN_DIRECTORY, () => true),
        ) === true,
      isPackaged: (path) => packaged.has(path),
    },
  ).map(({ key }) => key);
  const isHeld = new Set(held);
  const deleted = all.filter((path) => !changed.has(path) && !isHeld.has(path));
  // A directory's stamp changes with every entry.
  const listed = held.filter((path) => changed.get(path) !== "d");
  for (const path of held) changed.delete(path);
  return { changed, deleted, held: listed };
}
