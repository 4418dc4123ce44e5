/**
 * Evaluates a secondary's health per load balancing rule ("Manage Azure Load Balancer health
 * status"). The balancer must reach the probe and get an HTTP error status.
 */
import * as z from "zod/mini";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { isSameId, parentIdOf } from "../resources.ts";

export const RuleHealth = z.object({
  loadBalancerBackendAddresses: z._default(
    z.array(
      z.object({
        ipAddress: z.optional(z.string()),
        networkInterfaceIPConfigurationId: z.optional(z.string()),
        state: z.optional(z.string()),
        reason: z.optional(z.string()),
      }),
    ),
    [],
  ),
});
export type RuleHealth = z.infer<typeof RuleHealth>;

/** A pool identifies a node by address or by interface. */
export interface Member {
  readonly nodeId: string;
  readonly address: string | undefined;
  /** The interface's resource id. */
  readonly nic: string;
}

/** `health` is null if Azure did not report it in time. */
export function checkStandbyHealth(
  rule: string,
  { nodeId, address, nic }: Member,
  health: RuleHealth | null,
): PreflightFinding {
  const subject = `load balancer health of ${nodeId} (${rule})`;
  const found = health?.loadBalancerBackendAddresses.find(
    ({ ipAddress, networkInterfaceIPConfigurationId: id }) =>
      (ipAddress !== undefined && ipAddress === address) ||
      (id !== undefined && isSameId(parentIdOf(id), nic)),
  );
  const { state, reason = "" } = found ?? {};
  if (state === undefined)
    return { subject, outcome: "unknown", text: "Azure reported no health status" };
  if (state.toLowerCase() === "up") {
    const text = `${nodeId} receives traffic but is not the primary (${reason})`;
    const remedy = "point the health probe at the agent, and set the backend's admin state to None";
    return { subject, outcome: "red", text, remedy };
  }
  if (reason === "Down_Probe_HttpStatusCodeError") {
    const text = "the health probe is reachable and reports a standby";
    return { subject, outcome: "green", text };
  }
  // The node's role has just changed.
  if (reason === "Down_Probe_ApproachingHealthyThreshold") {
    return { subject, outcome: "unknown", text: `the health status is changing (${reason})` };
  }
  const text = `the load balancer cannot reach the health probe of ${nodeId} (${reason})`;
  const remedy = `allow 168.63.129.16 to reach port 9010 of ${nodeId}, and check that the agent is running`;
  return { subject, outcome: "red", text, remedy };
}
