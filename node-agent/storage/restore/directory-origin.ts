import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { resolveSafely } from "../../platform/safe-path.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { PARTIAL } from "../tree/copy.ts";
import { type Origin, ownerOf } from "./origin.ts";
import { exists, resolved, runAttributeTask, runTool } from "./restore-disk.ts";

/** `source` holds directories under their full paths, or else the content of the first one. */
export async function directoryOrigin(source: string, paths: readonly string[]): Promise<Origin> {
  const sources = new Map<string, string>();
  for (const path of paths) {
    if (isWithin(resolved(path), resolved(source)))
      throw new Error(`${source} contains the replicated directory ${path}: use another path`);
    if (await exists(join(source, path)))
      sources.set(path, await resolveSafely(join(source, path)));
  }
  const names = await readdir(source).catch(() =>
    Promise.reject(new Error(`${source} is not a readable directory on this node`)),
  );
  if (names.some((name) => name.startsWith(PARTIAL)))
    throw new Error(`${source} holds an interrupted restore: repeat it first`);
  if (names.every((name) => name === "lost+found")) throw new Error(`${source} is empty`);
  if (sources.size === 0) sources.set(paths[0] ?? "", await resolveSafely(source));
  const sizes = new Map<string, number>();
  for (const [path, from] of sources)
    sizes.set(path, Number.parseInt(await runTool("du", "-sB1", `${from}/`), 10));
  return {
    name: source,
    sizes,
    prefersCopy: true,
    direct: {
      source: async (directory) => ({
        kind: "directory",
        base: `directory:${sources.get(directory.path)}`,
        path: "",
        isForeign: true,
        owner: await ownerOf(directory),
      }),
      openBases: async () =>
        Object.fromEntries([...sources.values()].map((from) => [`directory:${from}`, from])),
      hold: undefined,
      condition: `${source} stays unchanged`,
    },
    async copy(directory) {
      const to = join(directory.folder, "base");
      await mkdir(to, { recursive: true });
      await runAttributeTask({ kind: "copy", root: to, from: sources.get(directory.path) ?? "" });
      const owner = await ownerOf(directory);
      return {
        source: { kind: "directory", base: directory.base, path: "base", isPrivate: true, owner },
        warning: "",
      };
    },
  };
}
