import type { MaintenanceFacts, ResourceFacts, VipFacts } from "#model/contract/agent/report.ts";
import type { Maintenance } from "#model/quorum/maintenance.ts";
import type { BootMs, Epoch, UnixMs } from "#model/shared/ids.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { Service } from "./service.ts";

/** The module's virtual IPs as they are found on this node's interfaces. */
export const addressFacts = (service: Service, epoch: Epoch): VipFacts[] =>
  service.addresses.all.map((address) => {
    const held = address.observe()[0] ?? null;
    return {
      address: address.plan.address,
      interface: held?.interfaceName ?? null,
      present: held !== null,
      epoch,
    };
  });

export const resourceFacts = (service: Service): ResourceFacts[] =>
  service.checks.facts().map((fact) => ({ ...fact, text: sentence(fact.text ?? "-") }));

/** Computes the end from the current wall clock, which may have been stepped since the start. */
export function maintenanceFacts(
  maintenance: Maintenance | null,
  now: { readonly bootMs: BootMs; readonly unixMs: UnixMs },
): MaintenanceFacts | null {
  if (maintenance === null || maintenance.isOver) return null;
  const leftMs = maintenance.untilBootMs - now.bootMs;
  // Rounded to seconds, so that jitter between the two clocks does not change the report.
  const untilMs = Math.max(0, Math.round((now.unixMs + leftMs) / 1000) * 1000);
  return { untilMs, by: maintenance.by, reason: sentence(maintenance.reason) };
}
