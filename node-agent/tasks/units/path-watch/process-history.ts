/** Finds the cgroup of a process that has exited before its file events are read. */

import { commandOf } from "../../../platform/proc/process-table.ts";
import type { ProcessEvents } from "../../../platform/process-events.ts";

const PROCESSES_PER_GENERATION = 4_096;
const ANCESTORS_MAX = 32;
/** systemd creates a service's cgroup, and forks its first process in the same step. */
const SPAWN_MS_MAX = 500;
/** A process that ran so recently is unlikely to have lost its id to another. */
const SEEN_MS_MAX = 60_000;

export type Origin = {
  readonly cgroup: string;
  /** The process itself, or else its closest running ancestor; null if the history has the cgroup. */
  readonly runningId: number | null;
};

type Entry = {
  readonly parentId: number;
  readonly name: string | undefined;
  readonly cgroup: string | undefined;
  /** When the process was last seen running. */
  readonly seenAtMs?: number;
};

export const nameOf = (processId: number): string => commandOf(processId) || "the application";

export class ProcessHistory {
  readonly #events: Pick<ProcessEvents, "take" | "close">;
  #recent = new Map<number, Entry>();
  #older = new Map<number, Entry>();
  #newService: { readonly cgroup: string; readonly atMs: number } | null = null;

  constructor(events: Pick<ProcessEvents, "take" | "close">) {
    this.#events = events;
  }

  /** A daemon may save its state as it exits, long after the record of its start is gone. */
  remember(processId: number, cgroup: string, name: string): void {
    this.#update();
    this.#set(processId, { parentId: 1, name, cgroup, seenAtMs: performance.now() });
  }

  /** `running` is `cgroupOf`, perhaps with a cache. Null if the history does not go back far enough. */
  originOf(processId: number, running: (processId: number) => string): Origin | null {
    let id = processId;
    for (let depth = 0; depth < ANCESTORS_MAX && id > 0; depth += 1) {
      const cgroup = running(id);
      if (cgroup !== "") return { cgroup, runningId: id };
      this.#update();
      const entry = this.#get(id);
      if (entry?.cgroup !== undefined) return { cgroup: entry.cgroup, runningId: null };
      id = entry?.parentId ?? 0;
    }
    return null;
  }

  /** Call after `originOf`. A process that has only forked has its ancestor's name. */
  nameOf(processId: number, { runningId }: Origin): string {
    const name = runningId === processId ? undefined : this.#get(processId)?.name;
    return name ?? nameOf(runningId ?? processId);
  }

  close(): void {
    this.#events.close();
  }

  #update(): void {
    const { events, isComplete } = this.#events.take();
    if (!isComplete) {
      // An id may have been reused during the gap.
      const sinceMs = performance.now() - SEEN_MS_MAX;
      this.#recent = new Map(
        [...this.#recent].filter(([, { seenAtMs = sinceMs }]) => seenAtMs > sinceMs),
      );
      this.#older.clear();
    }
    for (const event of events) {
      const { processId, atMs } = event;
      if ("text" in event) {
        const entry = this.#get(processId);
        if (event.kind === "name") {
          this.#set(processId, { parentId: 0, cgroup: undefined, ...entry, name: event.text });
        } else if (processId === 1) {
          this.#newService = event.text.endsWith(".service") ? { cgroup: event.text, atMs } : null;
        }
      } else if (event.kind === "fork") {
        const { parentId } = event;
        const service = parentId === 1 ? this.#newService : null;
        if (service !== null) this.#newService = null;
        const cgroup = service && atMs - service.atMs < SPAWN_MS_MAX ? service.cgroup : undefined;
        this.#set(processId, { parentId, name: this.#get(parentId)?.name, cgroup });
      } else if (!this.#get(processId)?.parentId) {
        // The parent at the fork is better evidence, because an orphan's is PID 1.
        const { name, cgroup } = this.#get(processId) ?? {};
        this.#set(processId, { parentId: event.parentId, name, cgroup });
      }
    }
  }

  #get(processId: number): Entry | undefined {
    return this.#recent.get(processId) ?? this.#older.get(processId);
  }

  #set(processId: number, entry: Entry): void {
    if (this.#recent.size >= PROCESSES_PER_GENERATION) {
      [this.#older, this.#recent] = [this.#recent, new Map()];
    }
    this.#recent.set(processId, entry);
  }
}
