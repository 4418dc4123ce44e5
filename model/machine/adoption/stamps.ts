/** Lists of stamps, which change with every change of a file. All paths are Latin-1, without the leading slash. */

/** `key` is the same for all names of a file. `isNew`: only the second of two lists has the stamp. */
export type Stamp = {
  readonly isNew: boolean;
  readonly type: string;
  readonly key: string;
  readonly path: string;
};

/** A line is "TYPE KEY CTIME /PATH". comm(1) puts a tab before those of its second list. */
export function parseStamp(line: string): Stamp {
  const [, tab, type = "", key = "", path] = /^(\t?)(.) (\S+) \S+ \/(.+)$/su.exec(line) ?? [];
  if (path === undefined) throw new Error("a list of files is damaged");
  return { isNew: tab !== "", type, key, path };
}

/** No file has the resulting stamp: find(1) prints ten decimals, of which the last is 0. */
export const outdated = (line: string): string => line.replace(/^(\S+ \S+ \S+)0 /u, "$11 ");

/** The changed names of one file, in the earlier list and in the later one. */
export type ChangedFile = {
  readonly type: string;
  readonly key: string;
  readonly before: string[];
  readonly names: string[];
};

/** A sorted list has the stamps of one file next to each other. */
export function* changedFiles(stamps: Iterable<Stamp>): Generator<ChangedFile> {
  let file: ChangedFile | undefined;
  for (const { isNew, type, key, path } of stamps) {
    if (file?.type !== type || file.key !== key) {
      if (file !== undefined) yield file;
      file = { type, key, before: [], names: [] };
    }
    (isNew ? file.names : file.before).push(path);
  }
  if (file !== undefined) yield file;
}

/** The steps that precede the copy of any content, in this order. */
export type Rearrangement = {
  /** One old name of each file that keeps none, by key. A rename then copies nothing. */
  readonly moved: ReadonlyMap<string, string>;
  readonly removed: readonly string[];
  /** Parents come first. */
  readonly directories: readonly string[];
};

/** A path that another file of its type takes is not removed, because their content may be similar. */
export function rearrangementOf(files: () => Iterable<ChangedFile>): Rearrangement {
  const [moved, given] = [new Map<string, string>(), new Map<string, string>()];
  const directories: string[] = [];
  for (const { type, key, before, names } of files()) {
    const [old] = before;
    if (type === "f" && old !== undefined && names.length > 0 && !keptName({ before, names }))
      moved.set(key, old);
    for (const path of before) given.set(path, type);
    if (type === "d") directories.push(...names);
  }
  if (given.size > 0)
    for (const { type, names } of files())
      for (const path of names) if (given.get(path) === type) given.delete(path);
  return { moved, removed: [...given.keys()], directories: directories.sort() };
}

export function keptName(file: Pick<ChangedFile, "before" | "names">): string | undefined {
  const before = new Set(file.before);
  return file.names.find((path) => before.has(path));
}
