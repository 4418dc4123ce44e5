import type { LogEntry } from "#model/contract/diagnostics/logs.ts";
import { plain, timeText } from "../shared/terminal.ts";

const REMEMBERED_MAX = 5_000;

/** Formats log entries, skipping lines already returned: successive responses overlap. */
export class LogPrinter {
  readonly #isUtc: boolean;
  readonly #printed = new Map<string, ReadonlySet<string>>();

  constructor(isUtc: boolean) {
    this.#isUtc = isUtc;
  }

  newLines(entry: LogEntry): string[] {
    const before = this.#printed.get(entry.id);
    const lines = this.#linesOf(entry);
    this.#printed.delete(entry.id);
    this.#printed.set(entry.id, new Set(lines.keys()));
    const [oldest] = this.#printed.keys();
    if (oldest !== undefined && this.#printed.size > REMEMBERED_MAX) this.#printed.delete(oldest);
    const first = entry.run?.output[0];
    const hasGap = first === undefined || !before?.has(`${first.offset} ${first.text}`);
    return [...lines]
      .filter(([key]) => !before?.has(key) && (hasGap || !key.startsWith("omitted")))
      .map(([, line]) => line);
  }

  /** Each line's key is stable across responses. */
  #linesOf({ atMs, severity, moduleId, nodeId, text, run }: LogEntry): Map<string, string> {
    const source = `${moduleId}@${nodeId}`;
    const stamped = (timeMs: number, letter: string, message: string): string =>
      `${timeText(timeMs, this.#isUtc)} ${letter} ${source} ${plain(message)}`;
    const lines = new Map([["start", stamped(atMs, run === undefined ? severity : "S", text)]]);
    if (run === undefined) return lines;
    const prefix = `    ${source} ${plain(run.script)} | `;
    if (run.omittedBytes > 0) {
      const note = `(${run.omittedBytes} earlier bytes omitted: see ${run.file} on the node)`;
      lines.set(`omitted ${run.omittedBytes}`, `${prefix}${plain(note)}`);
    }
    for (const { offset, text: output } of run.output) {
      lines.set(`${offset} ${output}`, `${prefix}${output.split("\t").map(plain).join("\t")}`);
    }
    if (run.endedAtMs !== null) {
      const result = `${run.result} after ${((run.endedAtMs - atMs) / 1000).toFixed(1)} s`;
      lines.set("end", stamped(run.endedAtMs, severity, result));
    }
    return lines;
  }
}
