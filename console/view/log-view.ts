import { LOG_ENTRIES_MAX, type LogEntry } from "#model/contract/diagnostics/logs.ts";

export const LOG_KINDS = [
  { value: "all", label: "All entries" },
  { value: "errors", label: "Errors" },
  { value: "scripts", label: "Script runs" },
] as const;

export interface LogFilter {
  readonly text: string;
  readonly kind: string;
  /** Empty: all nodes. */
  readonly nodeId: string;
}

/** Oldest first. A script run that is fetched again replaces its earlier entry. */
export function mergeEntries(known: readonly LogEntry[], fresh: readonly LogEntry[]): LogEntry[] {
  const byId = new Map([...known, ...fresh].map((entry) => [entry.id, entry]));
  return [...byId.values()].sort((a, b) => a.atMs - b.atMs).slice(-LOG_ENTRIES_MAX);
}

export const outputText = ({ run }: LogEntry): string =>
  run?.output.map(({ text }) => text).join("\n") ?? "";

export const isError = ({ severity }: LogEntry): boolean => severity === "C" || severity === "E";

export function filterEntries(entries: readonly LogEntry[], filter: LogFilter): LogEntry[] {
  const text = filter.text.trim().toLowerCase();
  return entries.filter(
    (entry) =>
      (filter.nodeId === "" || entry.nodeId === filter.nodeId) &&
      (filter.kind !== "errors" || isError(entry)) &&
      (filter.kind !== "scripts" || entry.run !== undefined) &&
      (text === "" ||
        `${entry.text}\n${entry.run?.result ?? ""}\n${outputText(entry)}`
          .toLowerCase()
          .includes(text)),
  );
}
