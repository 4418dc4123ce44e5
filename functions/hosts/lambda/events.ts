/** Logs EventBridge events about EC2 instances and triggers address checks. */

import { EventBridgeEvent } from "#model/contract/cluster/event-bridge.ts";
import { CloudHints, type HintedNode } from "../../addresses/cloud-events/cloud-hints.ts";
import { Environment } from "./environment.ts";
import { openDeps } from "./open-deps.ts";

const { cp, addressChecks } = await openDeps(Environment.parse(process.env));
// No rate limit: only EventBridge calls, and most events are about the account's other instances.
const hints = new CloudHints(cp, addressChecks, Number.POSITIVE_INFINITY);

/** Returns the affected nodes. */
export async function handler(event: unknown): Promise<readonly HintedNode[]> {
  return (await hints.handle(EventBridgeEvent.parse(event), "eventbridge")) ?? [];
}
