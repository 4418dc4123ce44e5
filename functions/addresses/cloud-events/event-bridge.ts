/**
 * Parses an EventBridge event into a description and the affected instances.
 * Schemas: "State change events for Amazon EC2 instances", "Spot Instance interruption
 * notices", "EC2 instance rebalance recommendations" (EC2 user guide), "AWS Health events Amazon
 * EventBridge schema" (AWS Health user guide).
 */

import * as z from "zod/mini";
import type { EventBridgeEvent } from "#model/contract/cluster/event-bridge.ts";
import { Word } from "#model/contract/common.ts";

const Instance = z.string().check(z.regex(/^i-[0-9a-z]{1,40}$/));
const INSTANCES_MAX = 1000;

const InstanceDetail = z.object({
  "instance-id": Instance,
  state: z.optional(Word),
  "instance-action": z.optional(Word),
});
const HealthDetail = z.object({
  service: z.literal("EC2"),
  eventTypeCode: Word,
  startTime: z.optional(Word),
  affectedEntities: z
    .array(z.object({ entityValue: z.string() }))
    .check(z.maxLength(INSTANCES_MAX)),
});

export interface Hint {
  readonly instances: readonly string[];
  /** Completes the sentence "AWS reports that instance ID". */
  readonly text: string;
  readonly isWarning: boolean;
}

const DOWN_STATES = ["stopping", "stopped", "shutting-down", "terminated"];

/** Returns null for an unknown event type or one that is not about instances. */
export function hintOf({ "detail-type": type, detail }: EventBridgeEvent): Hint | null {
  if (type === "AWS Health Event") {
    const parsed = HealthDetail.safeParse(detail);
    if (!parsed.success) return null;
    const { eventTypeCode, startTime, affectedEntities } = parsed.data;
    // An entity is an instance id, or an ARN that ends with one.
    const instances = affectedEntities
      .map(({ entityValue }) => entityValue.slice(entityValue.lastIndexOf("/") + 1))
      .filter((id) => Instance.safeParse(id).success);
    const from = startTime === undefined ? "" : ` from ${startTime}`;
    return { instances, text: `is affected by ${eventTypeCode}${from}`, isWarning: true };
  }
  const parsed = InstanceDetail.safeParse(detail);
  if (!parsed.success) return null;
  const { "instance-id": id, state = "unknown", "instance-action": action = "end" } = parsed.data;
  switch (type) {
    case "EC2 Instance State-change Notification":
      return { instances: [id], text: `is ${state}`, isWarning: DOWN_STATES.includes(state) };
    case "EC2 Spot Instance Interruption Warning":
      return {
        instances: [id],
        text: `will be interrupted in two minutes (${action})`,
        isWarning: true,
      };
    case "EC2 Instance Rebalance Recommendation":
      return { instances: [id], text: "is at elevated risk of interruption", isWarning: true };
    default:
      return null;
  }
}
