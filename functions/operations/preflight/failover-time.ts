/** Estimates for `mirrorfarm doctor` how long clients would wait after a crash of the primary. Pure. */
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { standbysOf } from "./evaluate-preflight.ts";

/** The upper end of each driver's typical delay, as in docs/reference/address-drivers.md. */
export const ADDRESS_SECONDS: Readonly<Record<string, number>> = {
  "aws-secondary-ip": 5,
  "aws-route": 5,
  "aws-elastic-ip": 10,
  "aws-target-group": 60,
  "aws-eni": 60,
  "aws-route53": 60,
  "azure-load-balancer": 15,
  "azure-backend-pool": 60,
  "azure-ip-config": 90,
  "azure-user-defined-route": 30,
  "azure-public-ip": 90,
  "gcp-load-balancer": 15,
  "gcp-ha-policy": 3,
  "gcp-route": 60,
  "gcp-forwarding-rule": 30,
  "gcp-neg": 30,
  "gcp-access-config": 60,
  "gcp-alias-ip": 60,
};

/** The drivers whose delay depends on the user's own equipment. */
const UNKNOWN_DELAYS: Readonly<Record<string, string>> = {
  none: "the delay of any load balancer",
  script: "the address script",
};

const seconds = (ms: number): string => `${Number((ms / 1000).toFixed(1))} s`;

/** Always passes, because a slow failover still works. Empty while no secondary reports its timers. */
export function failoverTimeFindings(
  module: Pick<ModuleView, "witness" | "nodes" | "lastFailover">,
  driver: string,
): readonly PreflightFinding[] {
  const standby = standbysOf(module).find(({ silent }) => !silent)?.report;
  if (standby?.takeoverMs === undefined) return [];
  // The primary's settings determine how much there is to recover.
  const recoveryMs = module.nodes.find(
    ({ report }) => report?.state === "PRIM" || report?.state === "ALONE",
  )?.report?.recoveryMs;
  const addressMs = (ADDRESS_SECONDS[driver] ?? 0) * 1000;
  const parts = [
    `${seconds(standby.takeoverMs)} until the takeover`,
    ...(recoveryMs === undefined ? [] : [`an estimated ${seconds(recoveryMs)} of crash recovery`]),
    ...(addressMs === 0 ? [] : [`up to ${seconds(addressMs)} for ${driver}`]),
  ];
  const unknown = [
    recoveryMs === undefined ? "the application's start and crash recovery" : [],
    UNKNOWN_DELAYS[driver] ?? [],
  ].flat();
  const total = Math.ceil((standby.takeoverMs + (recoveryMs ?? 0) + addressMs) / 1000);
  const last = module.lastFailover;
  const text = [
    `about ${total} s (${parts.join(", ")})`,
    unknown.length === 0 ? "" : `, plus ${unknown.join(", and ")}`,
    last?.kind === "failover" && last.serviceDownMs !== null
      ? `; the last failover took ${seconds(last.serviceDownMs)}`
      : "",
  ].join("");
  return [{ subject: "expected failover time", outcome: "green", text }];
}
