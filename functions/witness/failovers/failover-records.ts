/**
 * Caches the events behind failover timelines and reads the log incrementally, so that status
 * updates do not rescan it every second.
 */

import { setImmediate } from "node:timers/promises";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import type { ClusterEvents } from "../../state/event-log.ts";
import { failoverTimelines, summaryOf, TIMELINE_KINDS } from "./failover-timeline.ts";

/** Per cluster. Failovers older than the cached events are no longer listed. */
const CACHED_EVENTS_MAX = 5_000;
/** Over all clusters. The least recently used ones are dropped, and read again when needed. */
const ALL_EVENTS_MAX = 100_000;
const PAGE = 1_000;

interface ClusterCache {
  lastSeq: number;
  events: EventRecord[];
  reading: Promise<void> | null;
  /** Timelines by module, valid for `lastSeq`. */
  timelines: Map<string, readonly FailoverPicture[]>;
}

export class FailoverHistory {
  readonly #log: ClusterEvents;
  readonly #caches = new Map<string, ClusterCache>();

  constructor(log: ClusterEvents) {
    this.#log = log;
  }

  /** Newest first. */
  async timelines(clusterId: string, moduleId: string): Promise<readonly FailoverPicture[]> {
    const cache = this.#caches.get(clusterId) ?? {
      lastSeq: 0,
      events: [],
      reading: null,
      timelines: new Map(),
    };
    this.#caches.delete(clusterId);
    this.#caches.set(clusterId, cache);
    cache.reading ??= this.#read(clusterId, cache).finally(() => {
      cache.reading = null;
    });
    await cache.reading;
    const timelines = cache.timelines.get(moduleId) ?? failoverTimelines(cache.events, moduleId);
    cache.timelines.set(moduleId, timelines);
    return timelines;
  }

  async summaries(clusterId: string, moduleId: string): Promise<readonly FailoverSummary[]> {
    return (await this.timelines(clusterId, moduleId)).map(summaryOf);
  }

  async #read(clusterId: string, cache: ClusterCache): Promise<void> {
    for (;;) {
      const page = await this.#log.after(clusterId, cache.lastSeq, PAGE);
      const last = page.at(-1);
      if (last === undefined) return;
      // SQLite is synchronous, so yield to let votes run.
      if (page.length === PAGE) await setImmediate();
      cache.lastSeq = last.seq;
      const relevant = page.filter((event) => TIMELINE_KINDS.has(event.kind));
      if (relevant.length === 0) continue;
      cache.events.push(...relevant);
      cache.events.splice(0, cache.events.length - CACHED_EVENTS_MAX);
      cache.timelines.clear();
      this.#trim();
    }
  }

  #trim(): void {
    let count = [...this.#caches.values()].reduce((sum, { events }) => sum + events.length, 0);
    for (const [clusterId, { events }] of this.#caches) {
      if (count <= ALL_EVENTS_MAX) return;
      this.#caches.delete(clusterId);
      count -= events.length;
    }
  }
}
