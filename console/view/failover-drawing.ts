/**
 * Lays out a failover timeline as spans and marks. Times come from several clocks, so each mark
 * carries an error bound.
 */
import type { FailoverPicture } from "#model/contract/status/failover.ts";
import { durationText } from "./format.ts";

export type FailoverTone = FailoverPicture["lanes"][number]["spans"][number]["tone"];

export interface DrawnSpan {
  /** A fraction of the axis, 0 to 1. */
  readonly from: number;
  readonly to: number;
  readonly state: string;
  readonly tone: FailoverTone;
}
export interface DrawnMark {
  /** The 1-based position in the event list. */
  readonly number: number;
  readonly at: number;
  /** Nearby marks go in different rows to stay legible. */
  readonly row: number;
}
export interface FailoverDrawing {
  readonly lanes: readonly { readonly id: string; readonly spans: readonly DrawnSpan[] }[];
  readonly marks: readonly DrawnMark[];
  readonly rows: number;
  readonly ticks: readonly { readonly at: number; readonly text: string }[];
  readonly title: string;
}

const MARKS_DRAWN_MAX = 24;
const ROWS_MAX = 8;
/** Marks and tick labels that are closer than this would overlap. */
const MARK_PX = 24;
const TICK_PX = 55;

export function drawFailover(picture: FailoverPicture, axisPx: number): FailoverDrawing {
  const { startedAtMs } = picture;
  const ends = [
    ...picture.phases.map((phase) => phase.toMs),
    ...picture.lanes.flatMap((lane) => lane.spans.map((span) => span.toMs)),
    ...picture.marks.map((mark) => mark.atMs),
  ];
  const lengthMs = Math.max(100, Math.max(startedAtMs, ...ends) - startedAtMs);
  // Extra room at the end shows the final states.
  const axisMs = lengthMs * 1.12;
  const positionOf = (atMs: number) => Math.min(1, Math.max(0, (atMs - startedAtMs) / axisMs));
  const lanes = picture.lanes.map(({ id, spans }) => ({
    id,
    spans: spans.map((span, index) => ({
      from: positionOf(span.fromMs),
      to: index === spans.length - 1 ? 1 : positionOf(span.toMs),
      state: span.state,
      tone: span.tone,
    })),
  }));
  const marks = placeMarks(
    picture.marks.slice(0, MARKS_DRAWN_MAX).map(({ atMs }) => positionOf(atMs)),
    MARK_PX / axisPx,
  );
  return {
    lanes,
    marks,
    rows: Math.max(1, ...marks.map((mark) => mark.row + 1)),
    ticks: ticksOf(axisMs, Math.min(8, axisPx / TICK_PX)),
    title: titleOf(picture),
  };
}

function placeMarks(positions: readonly number[], width: number): readonly DrawnMark[] {
  const lastInRow: number[] = [];
  return positions.map((at, index) => {
    let row = lastInRow.findIndex((last) => at - last >= width);
    if (row < 0) row = Math.min(lastInRow.length, ROWS_MAX - 1);
    lastInRow[row] = at;
    return { number: index + 1, at, row };
  });
}

const STEPS_MS = [50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000, 300_000] as const;

/** Round numbers. */
function ticksOf(axisMs: number, stepsMax: number): FailoverDrawing["ticks"] {
  const stepMs = STEPS_MS.find((step) => axisMs / step <= stepsMax) ?? 600_000;
  const ticks: { at: number; text: string }[] = [];
  for (let atMs = 0; atMs <= axisMs && ticks.length < 20; atMs += stepMs) {
    ticks.push({ at: atMs / axisMs, text: `${Number((atMs / 1_000).toFixed(2))} s` });
  }
  return ticks;
}

const KIND = {
  failover: "Failover",
  switchover: "Switchover",
  forced: "Forced takeover",
  start: "Start",
} as const;

/** `Failover from node1 to node2`. */
export function failoverName({
  kind,
  restore,
  fromNode,
  toNode,
}: Pick<FailoverPicture, "kind" | "restore" | "fromNode" | "toNode">): string {
  if (restore !== undefined) return `${restore.text} on ${toNode}`;
  const from = fromNode === null || fromNode === toNode ? "" : ` from ${fromNode}`;
  return `${KIND[kind]}${from} ${from === "" ? "on" : "to"} ${toNode}`;
}

export const downText = (serviceDownMs: number | null): string =>
  serviceDownMs === null
    ? "service not yet restored"
    : `service down ${durationText(serviceDownMs)}`;

const titleOf = (picture: FailoverPicture): string =>
  `${failoverName(picture)}, epoch ${picture.epochBefore} to ${picture.epochAfter}: ` +
  `${downText(picture.serviceDownMs)}. Cause: ${picture.trigger.reason}`;

/** Cause, downtime and loss. */
export function failoverSummary(picture: FailoverPicture): string {
  const { kind, trigger, serviceDownMs, writesAtRisk, riskReason } = picture;
  const resource = trigger.resource === undefined ? "" : ` (${trigger.resource})`;
  const verb = kind === "start" ? "answered after" : "was down for";
  const downtime =
    serviceDownMs === null ? "has not been restored" : `${verb} ${durationText(serviceDownMs)}`;
  if (picture.restore !== undefined) return `${picture.restore.text}. The service ${downtime}.`;
  const loss =
    writesAtRisk === 0
      ? "No acknowledged write was at risk"
      : `The extent of data loss is unknown${riskReason ? `: ${riskReason}` : ""}`;
  return `Cause: ${trigger.reason.replace(/\.$/, "")}${resource}. The service ${downtime}. ${loss}.`;
}

/** The phase durations and the total downtime. */
export function failoverFigures(
  picture: FailoverPicture,
): readonly { readonly label: string; readonly text: string }[] {
  const labels = { detect: "Detect", decide: "Decide", start: "Move and start" } as const;
  const figures = picture.phases.map((phase) => ({
    label: labels[phase.kind],
    text: durationText(Math.max(0, phase.toMs - phase.fromMs)),
  }));
  const down = picture.serviceDownMs;
  return [
    ...figures,
    { label: "Service down", text: down === null ? "ongoing" : durationText(down) },
  ];
}

/** Whether two marks from different nodes are closer than their clock error. */
export function isOrderUnsure(
  before: FailoverPicture["marks"][number] | undefined,
  mark: FailoverPicture["marks"][number],
): boolean {
  if (before === undefined || before.node === mark.node) return false;
  return mark.atMs - before.atMs <= Math.max(before.offsetErrMs, mark.offsetErrMs);
}
