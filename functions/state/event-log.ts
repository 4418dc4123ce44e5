/**
 * The clusters' event log. Each event gets a sequence number and is durable before watchers are
 * notified.
 */
import { EventRecord, type Severity } from "#model/contract/status/events.ts";
import type { Clock, EventLog } from "./ports.ts";
import { clusterTopic, type Signals } from "./signals.ts";

/** Per cluster; typically several weeks of events. */
export const EVENTS_KEPT_MAX = 50_000;

/** About sixty events must fit in one 400 kB record. A larger event loses its `data`. */
const EVENT_BYTES_MAX = 6_000;

export type NewEvent = Omit<EventRecord, "seq" | "clusterId"> & {
  readonly dedupeKey?: string;
};
/** An event that the control plane itself generates. */
export interface OwnEvent {
  readonly kind: string;
  readonly severity: Severity;
  readonly text: string;
  readonly moduleId?: string;
  readonly nodeId?: string;
  readonly actor?: string;
  readonly data?: EventRecord["data"];
  readonly dedupeKey?: string;
}

export class ClusterEvents {
  readonly #log: EventLog;
  readonly #signals: Signals;
  readonly #clock: Clock;

  constructor(log: EventLog, signals: Signals, clock: Clock) {
    this.#log = log;
    this.#signals = signals;
    this.#clock = clock;
  }

  async append(clusterId: string, events: readonly NewEvent[]): Promise<void> {
    if (events.length === 0) return;
    const drafts = events.map(({ dedupeKey = null, ...event }) => {
      // Validate before storing, because one unreadable entry would break every later read.
      const { seq, ...validated } = EventRecord.parse({ ...clip(event), clusterId, seq: 1 });
      const text = JSON.stringify(validated);
      const isTooLong = Buffer.byteLength(text) > EVENT_BYTES_MAX;
      return {
        text: isTooLong ? JSON.stringify({ ...validated, data: { isCut: true } }) : text,
        dedupeKey,
      };
    });
    await this.#log.append(clusterId, drafts);
    this.#signals.notify(clusterTopic(clusterId));
  }

  /** Appends a control plane event with the current time. */
  async emit(clusterId: string, event: OwnEvent): Promise<void> {
    const { data, actor = "control-plane", ...rest } = event;
    const own = { ...rest, actor, atMs: this.#clock.nowMs(), offsetErrMs: 0 };
    await this.append(clusterId, [data === undefined ? own : { ...own, data }]);
  }

  async after(clusterId: string, seq: number, limit: number): Promise<readonly EventRecord[]> {
    const entries = await this.#log.after(clusterId, seq, limit);
    return entries.map((entry) => EventRecord.parse({ ...asObject(entry.text), seq: entry.seq }));
  }

  /** The newest events, oldest first. */
  async newest(clusterId: string, limit: number): Promise<readonly EventRecord[]> {
    const { lastSeq } = await this.#log.range(clusterId);
    return this.after(clusterId, Math.max(0, lastSeq - limit), limit);
  }

  range(clusterId: string): ReturnType<EventLog["range"]> {
    return this.#log.range(clusterId);
  }
}

/** Truncates user-supplied text, so that the event is not rejected for its length. */
function clip(event: Omit<NewEvent, "dedupeKey">): Omit<NewEvent, "dedupeKey"> {
  const cut = (value: string, charactersMax: number) => value.slice(0, charactersMax);
  const text = cut(event.text, 1000);
  const actor = cut(event.actor, 100);
  if (event.data === undefined) return { ...event, text, actor };
  const data = Object.fromEntries(
    Object.entries(event.data).map(([key, value]) => [
      key,
      typeof value === "string" ? cut(value, 500) : value,
    ]),
  );
  return { ...event, text, actor, data };
}

function asObject(text: string): object {
  const parsed: unknown = JSON.parse(text);
  return typeof parsed === "object" && parsed !== null ? parsed : {};
}
