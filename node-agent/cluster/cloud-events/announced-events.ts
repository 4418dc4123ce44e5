import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";

export type Cloud = "aws" | "azure" | "gcp";

/** The cloud's maintenance events for this machine. Each cloud has one adapter. */
export interface AnnouncedEvents {
  readonly cloud: Cloud;
  /** The machine's ID in the cloud's API; null before the first successful poll. */
  readonly machineId: string | null;
  /** Where the cloud's API finds the machine; null until it has been read. */
  readonly location?: string | null;
  /** The interval between polls that the cloud recommends. */
  readonly pauseMs: number;
  /**
   * Returns all current events for this machine, and may wait a few seconds for a change. Rejects if
   * the metadata service fails.
   */
  poll(signal: AbortSignal): Promise<readonly AnnouncedEvent[]>;
  /** Allows the cloud to start the event now. Only for acknowledgeable events. */
  acknowledge(event: AnnouncedEvent, signal: AbortSignal): Promise<void>;
}
