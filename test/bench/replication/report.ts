/**
 * Formats the replication benchmark's results as tables. A row is one measured quantity, and a
 * column is a storage configuration: one of Mirrorfarm's sync modes, or a baseline (targets.ts).
 */

import { rangeText } from "../figures.ts";
import { roundRatios, table } from "../statistics.ts";
import type { CheckedRow } from "./result.ts";
import { MODES, type TargetName } from "./targets.ts";

const COLUMNS: readonly TargetName[] = [
  "native",
  "dual",
  ...MODES,
  "glusterfs",
  "standby",
  "floor",
];
/** Ratios that are always shown, whether or not a goal uses them. */
const RATIOS = (["native", "glusterfs", "standby"] as const).flatMap((baseline) =>
  MODES.map((mode) => [mode, baseline] as const),
);

/** Three significant digits, without an exponent. */
export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return "-";
  const digits = Math.max(0, 2 - Math.floor(Math.log10(Math.abs(value) || 1)));
  return value.toFixed(Math.min(digits, 3));
}

const cell = (value: number | null | undefined): string => formatNumber(value ?? Number.NaN);

export function valueTable(rows: readonly CheckedRow[]): string {
  const columns = COLUMNS.filter((name) => rows.some(({ targets }) => targets[name] !== undefined));
  return table([
    ["medians", "unit", ...columns],
    ...rows.map(({ title, unit, targets }) => [
      title,
      unit,
      ...columns.map((name) => cell(targets[name]?.median)),
    ]),
  ]);
}

export function ratioTable(rows: readonly CheckedRow[]): string {
  // Rows without a unit are counts, which a baseline lacks.
  const lines = rows.flatMap(({ title, unit, targets, better }) =>
    (unit === "" ? [] : RATIOS).flatMap(([mode, baseline]) => {
      const [own, other] = [targets[mode]?.rounds ?? [], targets[baseline]?.rounds ?? []];
      const ratios = roundRatios(own, other, better);
      return ratios.length === 0 ? [] : [[title, `${mode}/${baseline}`, rangeText(ratios)]];
    }),
  );
  return table([["times as good in each round", "", "median (range)"], ...lines]);
}

/** The rows of a workload share one CPU measurement, so only its first row shows it. */
const isFirstRowWithCpu = (
  { measuredBy }: CheckedRow,
  index: number,
  all: readonly CheckedRow[],
): boolean =>
  all.findIndex((row) => row.measuredBy === measuredBy) === index &&
  Object.values(all[index]?.targets ?? {}).some(({ cpuPercent }) => cpuPercent !== null);

const COSTS = {
  cpuPercent: "CPU, % of one core, both nodes and the program",
  cpuMicroseconds: "CPU, microseconds per operation",
  roundTrips: "sequential round trips per operation",
} as const;

export function costTable(rows: readonly CheckedRow[], cost: keyof typeof COSTS): string {
  const columns = COLUMNS.filter((name) => rows.some(({ targets }) => targets[name] !== undefined));
  return table([
    [COSTS[cost], ...columns],
    ...rows
      .filter(isFirstRowWithCpu)
      .map(({ title, targets }) => [title, ...columns.map((name) => cell(targets[name]?.[cost]))]),
  ]);
}

/** Each result against its hard limit (`musts`) and its performance target (`goals`). */
export function goalTable(rows: readonly CheckedRow[]): string {
  return table([
    ["", "measured", "must", "", "goal", ""],
    ...rows.flatMap(({ title, musts, goals }) =>
      goals.map((goal, at) => [
        title,
        cell(goal.measured),
        musts[at]?.goal ?? "",
        musts[at]?.verdict ?? "",
        goal.goal,
        goal.verdict,
      ]),
    ),
  ]);
}
