/** Records the replication figures of reports: an hour in memory, and five-minute points on disk. */
import { join } from "node:path";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import {
  HISTORY_POINTS_MAX,
  HISTORY_RANGE_MS_MAX,
  HistoryPoint,
} from "#model/contract/diagnostics/replication-history.ts";
import { mergePoints, pointOf, thinPoints } from "#model/diagnostics/history-points.ts";
import { logDirectory } from "../../modules/installed/log-files.ts";
import { appendJsonLine, readJsonLines } from "../../platform/json-lines.ts";

const RECENT_MS = 3_600_000;
/** Reports can follow each other much faster than their usual pace. */
const RECENT_STEP_MS = 1_000;
const STORED_STEP_MS = 300_000;

type Series = {
  recent: HistoryPoint[];
  /** How many points at the end of `recent` are not on disk yet. */
  unsavedCount: number;
  lastReportAtMs: number;
};

export class HistoryRecorder {
  readonly #stateDirectory: string;
  #series = new Map<string, Series>();

  constructor(stateDirectory: string) {
    this.#stateDirectory = stateDirectory;
  }

  /** Call with every report: its rates cover the time since the previous one. */
  add(modules: readonly Pick<ModuleReport, "moduleId" | "replication">[], nowMs: number): void {
    const previous = this.#series;
    this.#series = new Map();
    for (const { moduleId, replication } of modules) {
      const series = previous.get(moduleId) ?? {
        recent: [],
        unsavedCount: 0,
        lastReportAtMs: nowMs,
      };
      this.#series.set(moduleId, series);
      const spanMs = nowMs - series.lastReportAtMs;
      series.lastReportAtMs = nowMs;
      this.#storeFinishedStep(moduleId, series, nowMs);
      const point = replication && spanMs > 0 ? pointOf(replication, nowMs, spanMs) : null;
      if (point !== null) addRecentPoint(series, point);
    }
  }

  async read(moduleId: string, rangeMs: number, nowMs: number): Promise<HistoryPoint[]> {
    const range = Math.max(RECENT_STEP_MS, Math.min(rangeMs, HISTORY_RANGE_MS_MAX));
    const stored = await readJsonLines(this.#path(moduleId), HistoryPoint);
    const recent = this.#series.get(moduleId)?.recent ?? [];
    const points = [
      ...stored.filter(({ atMs }) => atMs < (recent[0]?.atMs ?? Infinity)),
      ...recent,
    ];
    const inRange = points.filter(({ atMs }) => atMs > nowMs - range && atMs <= nowMs);
    return thinPoints(inRange, range / HISTORY_POINTS_MAX);
  }

  #storeFinishedStep(moduleId: string, series: Series, nowMs: number): void {
    const first = series.recent[series.recent.length - series.unsavedCount];
    if (first === undefined || stepOf(first.atMs) === stepOf(nowMs)) return;
    void appendJsonLine(
      this.#path(moduleId),
      mergePoints(series.recent.slice(-series.unsavedCount)),
    );
    series.unsavedCount = 0;
    // Whole steps expire, so that no stored point overlaps the recent ones.
    series.recent = series.recent.filter(
      ({ atMs }) => stepOf(atMs) >= stepOf(nowMs - RECENT_MS) && atMs <= nowMs,
    );
  }

  #path(moduleId: string): string {
    return join(logDirectory(this.#stateDirectory, moduleId), "replication.jsonl");
  }
}

const stepOf = (atMs: number): number => Math.floor(atMs / STORED_STEP_MS);

function addRecentPoint(series: Series, point: HistoryPoint): void {
  const last = series.unsavedCount > 0 ? series.recent.at(-1) : undefined;
  if (last !== undefined && point.atMs - (last.atMs - last.spanMs) < RECENT_STEP_MS) {
    series.recent.splice(-1, 1, mergePoints([last, point]));
    return;
  }
  series.recent.push(point);
  series.unsavedCount += 1;
}
