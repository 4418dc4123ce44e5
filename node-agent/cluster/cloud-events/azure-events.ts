/**
 * Scheduled Events of Azure's metadata service ("Azure Metadata Service: Scheduled Events for Linux
 * VMs"). Polling enables them, also for user actions: a restart from the portal then waits until it
 * is acknowledged or its notice ends.
 */
import * as z from "zod/mini";
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import type { AnnouncedEvents } from "./announced-events.ts";
import { requestMetadata, unexpected } from "./metadata-service.ts";

const NAME = "/metadata/instance/compute/name?api-version=2021-02-01&format=text";
const RESOURCE_ID = "/metadata/instance/compute/resourceId?api-version=2021-02-01&format=text";
const EVENTS = "/metadata/scheduledevents?api-version=2020-07-01";
const HEADERS = { metadata: "true" };
/** "We recommend that you poll the service once per second." */
const PAUSE_MS = 1_000;
/** "You should expect a delayed response in your first call of up to two minutes." */
const FIRST_MS_MAX = 130_000;

const Document = z.object({
  DocumentIncarnation: z.number(),
  Events: z.array(
    z.object({
      EventId: z.string(),
      EventType: z.string(),
      EventStatus: z.string(),
      Resources: z.array(z.string()),
      /** Empty once the event has started. */
      NotBefore: z.optional(z.string()),
      /** -1: not known. */
      DurationInSeconds: z.optional(z.number()),
    }),
  ),
});
type ScheduledEvent = z.infer<typeof Document>["Events"][number];

const IMPACTS: Readonly<Record<string, AnnouncedEvent["impact"]>> = {
  Freeze: "pause",
  Reboot: "end",
  Redeploy: "end",
  Preempt: "end",
  Terminate: "end",
};

export class AzureEvents implements AnnouncedEvents {
  readonly cloud = "azure";
  readonly pauseMs = PAUSE_MS;
  machineId: string | null = null;
  location: string | null = null;
  readonly #url: string;
  /** "Documents with the same incarnation contain the same event information." */
  #cached: { readonly incarnation: number; readonly events: readonly AnnouncedEvent[] } | null =
    null;

  constructor(url: string) {
    this.#url = url;
  }

  async poll(signal: AbortSignal): Promise<readonly AnnouncedEvent[]> {
    this.machineId ??= await this.#read(NAME, signal);
    this.location ??= await this.#read(RESOURCE_ID, signal).catch(() => null);
    const first = this.#cached === null ? { timeoutMs: FIRST_MS_MAX } : {};
    const document = Document.parse(JSON.parse(await this.#read(EVENTS, signal, first)));
    const incarnation = document.DocumentIncarnation;
    if (this.#cached?.incarnation !== incarnation) {
      const events = document.Events.flatMap((event) => eventOf(event, this.machineId ?? ""));
      this.#cached = { incarnation, events };
    }
    return this.#cached.events;
  }

  async acknowledge({ id }: AnnouncedEvent, signal: AbortSignal): Promise<void> {
    const body = JSON.stringify({ StartRequests: [{ EventId: id }] });
    const headers = { ...HEADERS, "content-type": "application/json" };
    const request = { method: "POST", path: EVENTS, headers, body } as const;
    const response = await requestMetadata(this.#url, request, signal);
    if (response.status !== 200) throw unexpected(EVENTS, response);
  }

  async #read(path: string, signal: AbortSignal, options = {}): Promise<string> {
    const response = await requestMetadata(
      this.#url,
      { path, headers: HEADERS, ...options },
      signal,
    );
    if (response.status !== 200) throw unexpected(path, response);
    return response.text;
  }
}

/** The document lists the events of all machines in the same availability set or scale set. */
function eventOf(event: ScheduledEvent, machine: string): readonly AnnouncedEvent[] {
  const { EventId, EventType, EventStatus, Resources, NotBefore, DurationInSeconds = -1 } = event;
  if (!Resources.includes(machine)) return [];
  const notBeforeMs = Date.parse(NotBefore ?? "");
  return [
    {
      id: EventId,
      impact: IMPACTS[EventType] ?? "risk",
      name: EventType,
      notBeforeMs: Number.isNaN(notBeforeMs) ? null : notBeforeMs,
      lastsMs: DurationInSeconds < 0 ? null : DurationInSeconds * 1000,
      // "Acknowledging an event allows the event to proceed for all Resources in the event."
      isAcknowledgeable: EventStatus === "Scheduled" && Resources.length === 1,
    },
  ];
}
