/** Whether a load balancer's health checks reach a node. Pure. */
import type { BalancerProbes } from "../contract/agent/report.ts";

/** Allows a check interval of one minute. */
export const PROBE_SILENCE_MS_MAX = 90_000;

/** `pending`: the agent has only just started. `unreported`: it has yet to open its listener. */
export type ProbeState = "arriving" | "missing" | "pending" | "unreported";

export function probeState(probes: BalancerProbes | undefined): ProbeState {
  if (probes === undefined) return "unreported";
  if (probes.port === null || probes.silentMs > PROBE_SILENCE_MS_MAX) return "missing";
  return probes.source === undefined ? "pending" : "arriving";
}
