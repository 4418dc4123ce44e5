/** Describes the configuration and the programs with which an application starts. */
import { lstatSync, readdirSync, readlinkSync, realpathSync } from "node:fs";
import { classifyPath, isDisposable } from "#model/protect/classify-path.ts";
import { DATA_BYTES_MAX, type EntryReader, sizeAndTime } from "./entry-reader.ts";

const FILES_MAX = 5_000;
const DEPTH_MAX = { configuration: 16, data: 3 };
/** Among data, only the name shows that a file is configuration or a program. */
const STARTS_WITH =
  /(?:\.(?:conf|cfg|cf|cnf|ini|ya?ml|toml|properties|env|sh|py|php|rb|pl|[cm]?js|jar|war)|(?:config|settings)(?:\.\w+)?|\/s?bin\/[^/]+)$/u;
const DATA_DIRECTORY = /\/(?:[^/]*[\da-f]{8}[^/]*|uploads?|cache|sessions?)$/u;

/** A replicated file counts by its content, because a start may rewrite it. The calls block. */
export function fingerprintLines(
  { replicated, own }: { readonly replicated: readonly string[]; readonly own: readonly string[] },
  reader: EntryReader,
): string[] {
  const lines: string[] = [];
  const visit = (path: string, depth: number, isData: boolean, isOwn: boolean): void => {
    try {
      const stats = lstatSync(path);
      if (stats.isSymbolicLink()) lines.push(`${path} ${readlinkSync(path)}`);
      else if (stats.isFile() && isOwn) lines.push(`${path} ${stats.size} ${stats.mtimeMs}`);
      else if (stats.isFile() && stats.size > DATA_BYTES_MAX)
        lines.push(`${path} ${sizeAndTime(stats)}`);
      else if (stats.isFile()) lines.push(`${path} ${reader.contentOf(path, path, stats).content}`);
      if (!stats.isDirectory() || depth === 0) return;
      const entries = readdirSync(path, { withFileTypes: true });
      for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, FILES_MAX)) {
        const inner = `${path}/${entry.name}`;
        const isRelease = entry.isSymbolicLink() && depth === DEPTH_MAX.data;
        const counts = entry.isDirectory()
          ? !DATA_DIRECTORY.test(inner)
          : isRelease || STARTS_WITH.test(inner);
        if (lines.length >= FILES_MAX || entry.name.includes("mirrorfarm") || isDisposable(inner))
          continue;
        if (counts || !isData) visit(inner, depth - 1, isData, isOwn);
      }
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "ENOENT")) throw error;
    }
  };
  for (const path of own) visit(path, DEPTH_MAX.configuration, false, true);
  for (const path of replicated) {
    const isData = classifyPath(path).kind !== "configuration";
    const isLink = lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink();
    const depth = DEPTH_MAX[isData ? "data" : "configuration"];
    if (
      isLink !== undefined &&
      (!isData || isLink || lstatSync(path).isDirectory() || STARTS_WITH.test(path))
    )
      visit(isLink ? realpathSync(path) : path, depth, isData, false);
  }
  return lines;
}
