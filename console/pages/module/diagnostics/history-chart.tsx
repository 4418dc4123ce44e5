import Box from "@cloudscape-design/components/box";
import LineChart from "@cloudscape-design/components/line-chart";
import * as token from "@cloudscape-design/design-tokens";
import type { ReactNode } from "react";
import type { FailoverSummary } from "#model/contract/status/failover.ts";
import type { History, PointWith } from "#model/diagnostics/history-points.ts";
import { failoverName } from "../../../view/failover-drawing.ts";
import { momentText } from "../../../view/format.ts";
import { failoversIn, linesOf } from "../../../view/history-view.ts";
import { Empty } from "./cells.tsx";
import type { ChartDefinition } from "./chart-definitions.ts";
import "./diagnostics.css";

const COLORS = [
  token.colorChartsPaletteCategorical1,
  token.colorChartsPaletteCategorical3,
  token.colorChartsPaletteCategorical4,
  token.colorChartsPaletteCategorical5,
  token.colorChartsPaletteCategorical2,
  token.colorChartsPaletteCategorical6,
  token.colorChartsPaletteCategorical8,
  token.colorChartsPaletteCategorical10,
];
const DAY_MS = 86_400_000;
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "short" });
const DAY = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });

const markColor = ({ kind, restore }: FailoverSummary): string =>
  kind === "switchover" || restore
    ? token.colorChartsThresholdNeutral
    : token.colorChartsThresholdNegative;

export function MarkKey({ failover }: { readonly failover: FailoverSummary }): ReactNode {
  return (
    <svg width="4" height="16" aria-hidden="true">
      <path d="M 2 0 V 16" stroke={markColor(failover)} strokeWidth={2} strokeDasharray="4 2" />
    </svg>
  );
}

interface HistoryChartProps<Measure extends string> {
  readonly history: History<PointWith<Measure>>;
  readonly chart: ChartDefinition<Measure>;
  readonly failovers: readonly FailoverSummary[];
  /** A node's position here gives it the same colour in every chart. */
  readonly nodeIds: readonly string[];
}

/** Cloudscape cannot break a line, so each segment is a series and the legend is our own. */
export function HistoryChart<Measure extends string>({
  history,
  chart: { title, measures, format, scale, empty },
  failovers,
  nodeIds,
}: HistoryChartProps<Measure>): ReactNode {
  const lines = measures.flatMap(([suffix, measure], index) =>
    linesOf(history, measure).map(({ nodeId, latest, segments }) => ({
      name: `${nodeId} ${suffix}`.trim(),
      // The disks of a mirror fill alike, so one line often covers the other.
      value: scale === "percent" && latest !== null ? format(Math.round(latest)) : null,
      color: COLORS[(2 * index + nodeIds.indexOf(nodeId)) % COLORS.length] ?? "",
      segments,
    })),
  );
  if (lines.length === 0 && empty === undefined) return null;
  const highest = Math.max(
    0,
    ...lines.flatMap(({ segments }) => segments.flat().map(({ y }) => y)),
  );
  // Drawn in the unit of the highest value, so that the ticks are round numbers of that unit.
  const unit = scale === "bytes" ? 1024 ** Math.floor(Math.log2(Math.max(1, highest)) / 10) : 1;
  const top = scale === "percent" ? 100 : highest > 0 ? (1.1 * highest) / unit : 5;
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
  const marks = failoversIn(history, failovers).map((failover) => ({
    type: "threshold" as const,
    title: failoverName(failover),
    color: markColor(failover),
    x: new Date(failover.startedAtMs),
  }));
  const isLong = history.toMs - history.fromMs > DAY_MS;
  return (
    <div>
      <div className="chart-title">
        <Box variant="h3" fontSize="heading-s" padding="n">
          {title}
        </Box>
        {lines.length > 0 && (
          <ul className="chart-legend" aria-label={`Legend of ${title}`}>
            {lines.map(({ name, value, color }) => (
              <li key={name}>
                <svg width="14" height="4" aria-hidden="true">
                  <rect width="14" height="4" rx="2" fill={color} />
                </svg>
                <Box variant="small">
                  {name} {value !== null && <b>{value}</b>}
                </Box>
              </li>
            ))}
          </ul>
        )}
      </div>
      {lines.length === 0 ? (
        <Empty>{empty}</Empty>
      ) : (
        <LineChart<Date>
          series={[...series, ...marks]}
          ariaLabel={title}
          height={130}
          xScaleType="time"
          xDomain={[new Date(history.fromMs), new Date(history.toMs)]}
          yDomain={[0, top]}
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
      )}
    </div>
  );
}

const momentOfDay = (date: Date): string => `${DAY.format(date)}\n${CLOCK.format(date)}`;
