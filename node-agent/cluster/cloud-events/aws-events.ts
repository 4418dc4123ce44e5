/**
 * Instance metadata of EC2, version 2 ("Use the Instance Metadata Service", "Spot Instance
 * interruption notices", "EC2 instance rebalance recommendations", "Scheduled events for your
 * instances", EC2 user guide).
 */
import * as z from "zod/mini";
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import type { AnnouncedEvents } from "./announced-events.ts";
import { Ec2Metadata } from "./ec2-metadata.ts";

/** "We recommend that you check for these interruption notices every 5 seconds." */
const PAUSE_MS = 5_000;

const SpotAction = z.object({ action: z.string(), time: z.string() });
const Rebalance = z.object({ noticeTime: z.string() });
const Scheduled = z.array(
  z.object({ EventId: z.string(), Code: z.string(), State: z.string(), NotBefore: z.string() }),
);

export class AwsEvents implements AnnouncedEvents {
  readonly cloud = "aws";
  readonly pauseMs = PAUSE_MS;
  machineId: string | null = null;
  location: string | null = null;
  readonly #metadata: Ec2Metadata;

  constructor(url: string) {
    this.#metadata = new Ec2Metadata(url);
  }

  async poll(signal: AbortSignal): Promise<readonly AnnouncedEvent[]> {
    this.machineId ??= await this.#read("instance-id", signal);
    this.location ??= await this.#read("placement/region", signal).catch(() => null);
    const spot = await this.#read("spot/instance-action", signal);
    const rebalance = await this.#read("events/recommendations/rebalance", signal);
    const scheduled = await this.#read("events/maintenance/scheduled", signal);
    return [
      ...(spot === null ? [] : [spotEvent(SpotAction.parse(JSON.parse(spot)))]),
      ...(rebalance === null ? [] : [rebalanceEvent(Rebalance.parse(JSON.parse(rebalance)))]),
      ...(scheduled === null ? [] : Scheduled.parse(JSON.parse(scheduled)).flatMap(scheduledEvent)),
    ];
  }

  /** EC2 has no acknowledgements: an event starts at its announced time. */
  acknowledge(): Promise<void> {
    return Promise.resolve();
  }

  /** Null (HTTP 404) means that no such event is announced. */
  #read(item: string, signal: AbortSignal): Promise<string | null> {
    return this.#metadata.read(item, signal);
  }
}

const NOT_ACKNOWLEDGEABLE = { lastsMs: null, isAcknowledgeable: false } as const;

const spotEvent = ({ action, time }: z.infer<typeof SpotAction>): AnnouncedEvent => ({
  id: `spot ${time}`,
  impact: "end",
  name: `spot interruption (${action})`,
  notBeforeMs: timeOf(time),
  ...NOT_ACKNOWLEDGEABLE,
});

/** "A signal that notifies you when a Spot Instance is at elevated risk of interruption." */
const rebalanceEvent = ({ noticeTime }: z.infer<typeof Rebalance>): AnnouncedEvent => ({
  id: `rebalance ${noticeTime}`,
  impact: "risk",
  name: "spot rebalance recommendation",
  notBeforeMs: null,
  ...NOT_ACKNOWLEDGEABLE,
});

/** Includes `system-maintenance`, which interrupts the network or the power. */
const scheduledEvent = (one: z.infer<typeof Scheduled>[number]): readonly AnnouncedEvent[] =>
  one.State === "active"
    ? [
        {
          id: one.EventId,
          impact: "end",
          name: `scheduled ${one.Code}`,
          notBeforeMs: timeOf(one.NotBefore),
          ...NOT_ACKNOWLEDGEABLE,
        },
      ]
    : [];

/** Parses `21 Jan 2019 09:00:43 GMT` or ISO 8601. Null: the event may start at any time. */
function timeOf(text: string): number | null {
  const atMs = Date.parse(text);
  return Number.isNaN(atMs) ? null : atMs;
}
