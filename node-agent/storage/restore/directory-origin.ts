import { lstat, mkdir, readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { resolveSafely } from "../../platform/safe-path.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { PARTIAL } from "../tree/copy.ts";
import { knownPath, type Origin, type OriginPath, ownerOf } from "./origin.ts";
import { exists, readTally, resolved, runAttributeTask, runTool } from "./restore-disk.ts";

type Found = Omit<OriginPath, "bytes">;

async function findIn(source: string, known: Found): Promise<Found[]> {
  const file = join(source, known.path);
  if ((await exists(file)) && (await lstat(file)).isFile())
    return [{ ...known, kind: "file", storedAt: await resolveSafely(dirname(file)) }];
  const folder = join(source, known.storedAt);
  if (!(await exists(folder)) && (await exists(file)))
    throw new Error(`${file} is not a regular file, but ${known.path} is replicated as one`);
  return (await exists(folder)) ? [{ ...known, storedAt: await resolveSafely(folder) }] : [];
}

/**
 * `source` holds directories and single files under their full paths, or else the content of the
 * first directory. `folder` is the module's folder in the state directory.
 */
export async function directoryOrigin(
  source: string,
  folder: string,
  directories: readonly string[],
): Promise<Origin> {
  const known = directories.map((one) => knownPath(folder, one));
  const found: Found[] = [];
  for (const one of known) {
    if (isWithin(resolved(one.storedAt), resolved(source)))
      throw new Error(
        `${source} contains the replicated directory ${one.storedAt}: use another path`,
      );
    found.push(...(await findIn(source, one)));
  }
  const names = await readdir(source).catch(() =>
    Promise.reject(new Error(`${source} is not a readable directory on this node`)),
  );
  if (names.some((name) => name.startsWith(PARTIAL)))
    throw new Error(`${source} holds an interrupted restore: repeat it first`);
  if (names.every((name) => name === "lost+found")) throw new Error(`${source} is empty`);
  const first = known.find(({ kind }) => kind === "directory") ?? known[0];
  if (found.length === 0 && first !== undefined)
    found.push({ ...first, storedAt: await resolveSafely(source) });
  const onlyName = ({ kind, path }: Found): string => (kind === "file" ? basename(path) : "");
  const paths: OriginPath[] = [];
  for (const one of found) {
    const used = await runTool("du", "-sB1", `${one.storedAt}/${onlyName(one)}`);
    paths.push({ ...one, bytes: Number.parseInt(used, 10) });
  }
  return {
    name: source,
    paths,
    prefersCopy: true,
    direct: {
      source: async (slot) => ({
        kind: "directory",
        base: `directory:${slot.storedAt}`,
        path: "",
        isForeign: true,
        owner: await ownerOf(slot),
      }),
      openBases: async () =>
        Object.fromEntries(paths.map(({ storedAt }) => [`directory:${storedAt}`, storedAt])),
      hold: undefined,
      condition: `${source} stays unchanged`,
    },
    async copy(slot, name) {
      const root = join(slot.host.folder, name);
      await mkdir(root, { recursive: true });
      await runAttributeTask({ kind: "copy", root, from: slot.storedAt, only: onlyName(slot) });
      const owner = await ownerOf(slot);
      return {
        source: { kind: "directory", base: slot.host.base, path: name, owner },
        warning: "",
        tally: await readTally(slot.storedAt, onlyName(slot)),
      };
    },
  };
}
