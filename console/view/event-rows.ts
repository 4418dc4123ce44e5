/** Folds the events that both nodes and the witness log during one resync into one row. */
import type { EventRecord } from "#model/contract/status/events.ts";

export type EventRow = EventRecord & {
  readonly key: string;
  /** The events that this row stands for, oldest first. */
  readonly steps?: readonly EventRow[];
};

/** A role change or an in-sync record this close to a resync is part of it. */
const MARGIN_MS = 5_000;

const isStart = ({ kind }: EventRecord): boolean => kind === "resyncStarted";
const isFinish = ({ kind }: EventRecord): boolean => kind === "resyncFinished";

/** Warnings and errors keep their own rows. */
function isRoutineStep({ kind, severity, data }: EventRecord): boolean {
  if (severity !== "S" && severity !== "I") return false;
  if (kind === "stateChanged") return data?.["to"] === "SECOND" || data?.["to"] === "PRIM";
  if (kind === "inSyncChanged") return String(data?.["inSync"]).includes(",");
  return data?.["topic"] === "rejoin";
}

/** The starts and finishes of each resync. Retries start it again, and each node logs its finish. */
function findResyncs(events: readonly EventRecord[]): EventRecord[][] {
  const resyncs: EventRecord[][] = [];
  const latest = new Map<string | undefined, EventRecord[]>();
  for (const event of events.toSorted((a, b) => a.atMs - b.atMs)) {
    if (event.kind === "epochChanged" || event.kind === "peerLost") latest.delete(event.moduleId);
    if (!isStart(event) && !isFinish(event)) continue;
    const resync = latest.get(event.moduleId);
    const finish = resync?.find(isFinish);
    const isSame =
      finish === undefined || (isFinish(event) && event.atMs - finish.atMs <= MARGIN_MS);
    const target = resync !== undefined && isSame ? resync : [];
    if (target.length === 0) resyncs.push(target);
    target.push(event);
    latest.set(event.moduleId, target);
  }
  return resyncs;
}

/** Only the primary's finish, which is the longer text, has the kind and size of the resync. */
function summaryOf(resync: readonly EventRecord[]): EventRecord | undefined {
  const [finish] = resync.filter(isFinish).sort((a, b) => b.text.length - a.text.length);
  const start = resync.find(isStart);
  if (finish === undefined || start === undefined) return finish ?? start;
  return { ...finish, data: { ...finish.data, durationMs: Math.max(0, finish.atMs - start.atMs) } };
}

/** Both lists are oldest first. */
export function eventRows(events: readonly EventRecord[]): EventRow[] {
  const resyncs = findResyncs(events);
  const resyncOf = (event: EventRecord): EventRecord[] | undefined => {
    if (!isRoutineStep(event)) return resyncs.find((resync) => resync.includes(event));
    const distances = resyncs.map((resync) => {
      const [first, last] = [resync[0], resync.at(-1)];
      if (first === undefined || last === undefined || first.moduleId !== event.moduleId)
        return Number.POSITIVE_INFINITY;
      return Math.max(first.atMs - event.atMs, event.atMs - last.atMs);
    });
    const nearest = Math.min(...distances);
    return nearest <= MARGIN_MS ? resyncs[distances.indexOf(nearest)] : undefined;
  };
  const groups = new Map<EventRecord[] | undefined, EventRow[]>();
  for (const [index, event] of events.entries()) {
    // The witness logs a change of primary as a report, and again as the new epoch.
    if (
      event.kind === "witnessReported" &&
      event.text === events[index + 1]?.text &&
      event.severity === events[index + 1]?.severity
    )
      continue;
    const resync = resyncOf(event);
    const rows = groups.get(resync) ?? [];
    rows.push({ ...event, key: `${event.seq}` });
    groups.set(resync, rows);
  }
  return [...groups]
    .flatMap(([resync, steps]) => {
      const summary = resync && summaryOf(resync);
      if (summary === undefined || steps.length === 1) return steps;
      return [{ ...summary, key: `resync-${resync?.[0]?.seq}`, steps }];
    })
    .sort((a, b) => a.seq - b.seq);
}
