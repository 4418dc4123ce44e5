import Box from "@cloudscape-design/components/box";
import LineChart from "@cloudscape-design/components/line-chart";
import * as token from "@cloudscape-design/design-tokens";
import type { ReplicationHistory } from "#model/contract/diagnostics/replication-history.ts";
import type { Measure } from "#model/diagnostics/history-points.ts";
import { momentText } from "../../../view/format.ts";
import { linesOf } from "../../../view/history-view.ts";
import { Empty } from "./cells.tsx";
import "./diagnostics.css";

export interface ChartDefinition {
  readonly title: string;
  /** One line per node and measure, named after the node plus `suffix`. */
  readonly measures: readonly (readonly [suffix: string, measure: Measure])[];
  readonly format: (value: number) => string;
  readonly isBytes: boolean;
  readonly empty: string;
}

const COLORS = [
  token.colorChartsPaletteCategorical1,
  token.colorChartsPaletteCategorical2,
  token.colorChartsPaletteCategorical3,
  token.colorChartsPaletteCategorical4,
];
const DAY_MS = 86_400_000;
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });
const DAY = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

/** Cloudscape cannot break a line, so each segment is a series and the legend is our own. */
export function HistoryChart({
  history,
  chart: { title, measures, format, isBytes, empty },
}: {
  readonly history: ReplicationHistory;
  readonly chart: ChartDefinition;
}) {
  const lines = measures.flatMap(([suffix, measure], index) =>
    linesOf(history, measure).map(({ nodeId, nodeIndex, segments }) => ({
      name: `${nodeId} ${suffix}`.trim(),
      color: COLORS[(2 * index + nodeIndex) % COLORS.length] ?? "",
      segments,
    })),
  );
  const highest = Math.max(
    0,
    ...lines.flatMap(({ segments }) => segments.flat().map(({ y }) => y)),
  );
  // Drawn in the unit of the highest value, so that the ticks are round numbers of that unit.
  const unit = isBytes ? 1024 ** Math.floor(Math.log2(Math.max(1, highest / 5)) / 10) : 1;
  const scaled = (value: number): string => format(value * unit).replace(".0 ", " ");
  const series = lines.flatMap(({ name, color, segments }) =>
    segments.map((points) => ({
      type: "line" as const,
      title: name,
      color,
      data: points.map(({ x, y }) => ({ x, y: y / unit })),
      valueFormatter: scaled,
    })),
  );
  const isLong = history.toMs - history.fromMs > DAY_MS;
  return (
    <div>
      <Box variant="h3" padding={{ bottom: "s" }}>
        {title}
      </Box>
      {lines.length === 0 ? (
        <Empty>{empty}</Empty>
      ) : (
        <>
          <LineChart<Date>
            series={series}
            ariaLabel={title}
            height={160}
            xScaleType="time"
            xDomain={[new Date(history.fromMs), new Date(history.toMs)]}
            yDomain={[0, highest > 0 ? (1.1 * highest) / unit : 5]}
            xTickFormatter={(date) => (isLong ? momentOfDay(date) : CLOCK.format(date))}
            yTickFormatter={scaled}
            hideFilter
            hideLegend
            i18nStrings={{
              chartAriaRoleDescription: "line chart",
              detailPopoverDismissAriaLabel: "Dismiss",
            }}
            ariaDescription={`Highest value: ${format(highest)}, since ${momentText(history.fromMs)}.`}
          />
          <ul className="chart-legend" aria-label={`Legend of ${title}`}>
            {lines.map(({ name, color }) => (
              <li key={name}>
                <svg width="20" height="10" aria-hidden="true">
                  <rect y="3" width="14" height="4" rx="2" fill={color} />
                </svg>
                {name}
              </li>
            ))}
          </ul>
        </>
      )}
    </div>
  );
}

const momentOfDay = (date: Date): string => `${DAY.format(date)}\n${CLOCK.format(date)}`;
