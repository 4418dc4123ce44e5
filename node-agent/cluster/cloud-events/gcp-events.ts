/**
 * Compute Engine's metadata server ("Query the metadata server for maintenance event notices",
 * "Preemptible VM instances", "Wait for updates": `wait_for_change`). An instance gets a notice only
 * if it has queried this exact key since the last event.
 */
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import type { AnnouncedEvents } from "./announced-events.ts";
import { requestMetadata, unexpected } from "./metadata-service.ts";

const HEADERS = { "metadata-flavor": "Google" };
/** The long poll's timeout, and so the longest that one key can delay a change of the other. */
const WAIT_SECONDS = 3;
const RESPONSE_MS_MAX = WAIT_SECONDS * 1000 + 2_000;
const PAUSE_MS = 100;

const NO_SCHEDULE: Omit<AnnouncedEvent, "id" | "impact" | "name"> = {
  notBeforeMs: null,
  lastsMs: null,
  isAcknowledgeable: false,
};
const MAINTENANCE: Readonly<Record<string, AnnouncedEvent>> = {
  MIGRATE_ON_HOST_MAINTENANCE: {
    id: "maintenance-migrate",
    impact: "pause",
    name: "live migration",
    ...NO_SCHEDULE,
  },
  TERMINATE_ON_HOST_MAINTENANCE: {
    id: "maintenance-terminate",
    impact: "end",
    name: "host maintenance",
    ...NO_SCHEDULE,
  },
};
const PREEMPTED: AnnouncedEvent = {
  id: "preempted",
  impact: "end",
  name: "preemption",
  ...NO_SCHEDULE,
};

export class GcpEvents implements AnnouncedEvents {
  readonly cloud = "gcp";
  readonly pauseMs = PAUSE_MS;
  machineId: string | null = null;
  location: string | null = null;
  readonly #url: string;
  readonly #etags = new Map<string, string>();

  constructor(url: string) {
    this.#url = url;
  }

  async poll(signal: AbortSignal): Promise<readonly AnnouncedEvent[]> {
    this.machineId ??= await this.#read("id", signal);
    this.location ??= await this.#read("zone", signal).catch(() => null);
    const [maintenance, preempted] = await Promise.all([
      this.#wait("maintenance-event", signal),
      this.#wait("preempted", signal),
    ]);
    const event = MAINTENANCE[maintenance];
    return [...(event === undefined ? [] : [event]), ...(preempted === "TRUE" ? [PREEMPTED] : [])];
  }

  /** Compute Engine has no acknowledgements: an event starts at its announced time. */
  acknowledge(): Promise<void> {
    return Promise.resolve();
  }

  /** The first call returns at once. Later calls wait for a change or for the timeout. */
  async #wait(key: string, signal: AbortSignal): Promise<string> {
    const etag = this.#etags.get(key);
    const query = `?wait_for_change=true&timeout_sec=${WAIT_SECONDS}&last_etag=${etag}`;
    return await this.#read(etag === undefined ? key : `${key}${query}`, signal, key);
  }

  async #read(item: string, signal: AbortSignal, key = item): Promise<string> {
    const path = `/computeMetadata/v1/instance/${item}`;
    const request = { path, headers: HEADERS, timeoutMs: RESPONSE_MS_MAX };
    const response = await requestMetadata(this.#url, request, signal);
    if (response.status !== 200) throw unexpected(path, response);
    if (response.etag !== null) this.#etags.set(key, response.etag);
    return response.text.trim();
  }
}
