/** A cloud network ignores ARP announcements, so the `arp` driver's address reaches no client. */

import type { NodeReport } from "../contract/agent/report.ts";
import { addressDriverOf, type ClusterSettings } from "../contract/cluster/configuration.ts";
import { newProblem, type Problem } from "../problems/problem.ts";

const CLOUDS: ReadonlyMap<string, { readonly name: string; readonly driver: string }> = new Map([
  ["aws", { name: "AWS", driver: "aws-secondary-ip" }],
  ["azure", { name: "Azure", driver: "azure-ip-config" }],
  ["gcp", { name: "Google Cloud", driver: "gcp-alias-ip" }],
]);

/** `address` is a virtual IP of the module, if it has any. */
export function cloudArpProblem(
  settings: ClusterSettings,
  { moduleId, address }: { readonly moduleId: string; readonly address: string | undefined },
  nodeId: string,
  report: Pick<NodeReport, "machine" | "cloud"> | undefined,
): Problem | null {
  const cloud = CLOUDS.get(report?.cloud ?? report?.machine?.cloud ?? "");
  if (cloud === undefined || address === undefined) return null;
  if (addressDriverOf(settings, moduleId).driver !== "arp") return null;
  const text = `clients cannot reach the virtual IP ${address} with the address driver arp: ${nodeId} runs on ${cloud.name}, whose network ignores ARP announcements`;
  return newProblem("arpInCloud", text, cloud);
}
