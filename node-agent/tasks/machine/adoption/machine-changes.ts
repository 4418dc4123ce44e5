/** Finds what a machine has changed since the cut-over, and which of that returns to its source. */
import { APPENDABLE, type Change } from "#model/machine/adoption/node-system.ts";
import type { Stamp } from "#model/machine/adoption/stamps.ts";
import { skipsBootProgram } from "#model/machine/boot-programs.ts";
import { isInside } from "#model/module/directory.ts";
import { bytesOf, pathKey } from "../../../storage/tree/tree.ts";
import { batchesOf, type End } from "../copier/copier.ts";
import type { AdoptionRecord } from "../source/adoption.ts";
import type { Source } from "../source/source.ts";
import { adopt, imageFiles, leftOutOf } from "../source/views.ts";
import { readBaseline } from "./baseline.ts";
import { commitList, KEY, readList, readStamps, scan, writeList } from "./lists.ts";

/** The files whose content alone has changed. Once their originals are replaced, nothing else shows that. */
const OVERWRITTEN = "overwritten.paths";

/**
 * fdatasync does not flush the ctime, so after a crash a file can have new data and its old stamp.
 * A file that the source has changed since `copiedAtMs` says nothing about the machine.
 */
export async function findOverwritten(
  [source, image]: readonly [End["reader"], End["reader"]],
  paths: readonly string[],
  copiedAtMs: number,
): Promise<string[]> {
  const [originals, copies] = await Promise.all([
    source.fingerprints(paths, copiedAtMs),
    image.fingerprints(paths, Number.POSITIVE_INFINITY),
  ]);
  return paths.filter((_, at) => originals[at] && copies[at] && originals[at] !== copies[at]);
}

/** Each attempt repeats the comparison, in case the image was used since the last one. */
async function listChanges(
  record: AdoptionRecord,
  source: End,
  isClean: boolean,
): Promise<Stamp[]> {
  const { reader } = imageFiles;
  await scan(reader, KEY.image, leftOutOf(record).expression, "scanned");
  await adopt("compare", await readBaseline(), "scanned", "changed");
  const changes = readStamps("changed").toArray();
  // The rename of a directory changes one name of a file, but its copy must get all.
  const keys = new Set(
    changes.flatMap(({ isNew, type, key }) => (isNew && type !== "d" ? key : [])),
  );
  for (const one of readStamps("scanned"))
    if (keys.has(one.key)) changes.push({ ...one, isNew: true });
  if (isClean) return changes;
  const found = new Set(readList(OVERWRITTEN));
  const files = (): IteratorObject<Stamp> =>
    readStamps("scanned").filter(({ type }) => type === "f");
  for (const paths of batchesOf(files().map(({ path }) => path)))
    for (const path of await findOverwritten([source.reader, reader], paths, record.atMs))
      found.add(path);
  await writeList("found", found);
  await commitList("found", OVERWRITTEN);
  const overwritten = files().filter(({ path }) => found.has(path));
  return [...changes, ...overwritten.map((one) => ({ ...one, isNew: true }))];
}

/** Paths are those of stamps. `held` stay in the machine's disk. */
export type Changes = {
  readonly changed: ReadonlyMap<string, Stamp>;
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

/** Those of `APPENDABLE` to which the machine has at most added lines. */
async function findAppended(source: End): Promise<string[]> {
  const paths = APPENDABLE.flat();
  const [before = [], after = []] = await Promise.all(
    [source, imageFiles].map(async ({ reader }) =>
      reader.texts(paths.map((path) => path.slice(1))),
    ),
  );
  const appended = paths.filter((_, at) => {
    const [old, text] = [before[at], after[at]];
    return old === text || (old != null && text?.startsWith(old) === true);
  });
  return APPENDABLE.filter((group) => group.every((path) => appended.includes(path))).flat();
}

function kindOf(stamp: Stamp | undefined): Change["kind"] {
  if (stamp === undefined) return "deleted";
  return stamp.type === "d" ? "directory" : "file";
}

/** Unless the image `isClean`, both ends need the key of a `Copier`. */
export async function findChanges(
  record: AdoptionRecord,
  source: Source,
  isClean: boolean,
): Promise<Changes> {
  const leftOut = leftOutOf(record);
  const stamps = (await listChanges(record, source, isClean)).filter(({ path }) => {
    const name = `/${bytesOf(path)}`;
    return !leftOut.has(name) && !record.adapted.includes(name);
  });
  const changed = new Map(stamps.filter(({ isNew }) => isNew).map((one) => [one.path, one]));
  const all = [...new Set(stamps.map(({ path }) => path))];
  const held = await source.system.heldBack(
    record,
    all.map((key) => ({ key, path: `/${bytesOf(key)}`, kind: kindOf(changed.get(key)) })),
    await findAppended(source),
  );
  const isHeld = new Set(held);
  const deleted = all.filter((path) => !changed.has(path) && !isHeld.has(path));
  // A directory's stamp changes with every entry.
  const listed = held.filter(
    (path) => changed.get(path)?.type !== "d" && !skipsBootProgram(`/${path}`),
  );
  for (const path of held) changed.delete(path);
  return { changed, deleted, held: listed };
}
