/** Counts the service calls of a promotion, including the vote function's cold start. */
import type { Usage } from "../../../demo/cloud-emulator/testing/aws/lambda/service-meter.ts";
import { Fleet } from "./fleet.ts";

export async function coldGrant(bundles: string): Promise<Usage> {
  const usages: Usage[] = [];
  const meter = { pace: "lockstep", record: (usage: Usage) => usages.push(usage) } as const;
  const fleet = await Fleet.start(1, { bundles, meter });
  try {
    const response = await fleet.promote("cluster-0");
    const usage = usages.find((entry) => entry.function === "vote");
    if (response.kind !== "granted" || usage === undefined) throw new Error(response.reason);
    return usage;
  } finally {
    await fleet.deployment.stop();
  }
}
