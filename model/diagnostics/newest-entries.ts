import type { LogEntry } from "../contract/diagnostics/logs.ts";

export type NewestEntries = { readonly entries: LogEntry[]; readonly isTruncated: boolean };

/** The newest entries within both limits, oldest first. */
export function newestEntries(
  all: readonly LogEntry[],
  limit: number,
  charactersMax: number,
): NewestEntries {
  const entries: LogEntry[] = [];
  let characters = 0;
  for (const entry of all.toSorted((a, b) => a.atMs - b.atMs).reverse()) {
    characters += JSON.stringify(entry).length;
    if (entries.length === limit || (characters > charactersMax && entries.length > 0)) break;
    entries.push(entry);
  }
  return { entries: entries.reverse(), isTruncated: entries.length < all.length };
}
