import { opendir, stat } from "node:fs/promises";
import type { PathOutline } from "#model/directories/path-outline.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";

/** A larger directory is compared by a sample. */
const NAMES_MAX = 10_000;

/** With `source`, only that outline's names are searched for. */
export async function readOutline(path: string, source?: PathOutline): Promise<PathOutline> {
  const stats = await stat(path).catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? null : Promise.reject(error),
  );
  if (stats === null) return { type: "missing" };
  if (stats.isFile())
    return { type: "file", bytes: stats.size, inode: `${stats.dev} ${stats.ino}` };
  if (!stats.isDirectory()) return { type: "special file" };
  const wanted = source?.type === "directory" ? new Set(source.names) : undefined;
  const names = new Set<string>();
  for await (const { name } of await opendir(path, { bufferSize: 256 })) {
    if (names.size >= (wanted?.size ?? NAMES_MAX)) break;
    if (wanted?.has(name) ?? name !== ASIDE_FOLDER) names.add(name);
  }
  return { type: "directory", names: [...names] };
}
