/** The findings that doctor, the fleet and the metrics all derive from a module's status. Pure. */
import { compareVms } from "#model/cloud-vms/compare-vms.ts";
import { unobservedClientFindings } from "#model/cloud-vms/public-clients.ts";
import { addressDriverOf, type ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { PreflightFinding, PreflightOutcome } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleView, NodeView } from "#model/contract/status/snapshot.ts";
import { unheldAddress } from "#model/states/address-gap.ts";
import { balancerFindings, balancerOf } from "#model/states/balancer-probes.ts";
import { evaluatePreflight } from "./evaluate-preflight.ts";
import { failoverTimeFindings } from "./failover-time.ts";

interface StatusSource {
  readonly settings: ClusterSettings;
  readonly module: ModuleView;
  /** All of the cluster's nodes. */
  readonly nodes: readonly NodeView[];
  readonly nowMs: number;
}

/** `cloud` has the results of the address driver's checks, or is null if it has none. */
export function statusFindings(
  { settings, module, nodes: all, nowMs }: StatusSource,
  cloud: readonly PreflightFinding[] | null,
): PreflightFinding[] {
  const nodes = all.filter(({ id }) => module.configuration.nodes.includes(id));
  return [
    ...evaluatePreflight({ module, nodes, nowMs }),
    ...addressOnPrimary(module),
    // The driver's checks concern the next move, and may pass although the last one has failed.
    ...(cloud === null || module.address.state === "failed" ? addressStateFindings(module) : []),
    ...(cloud ?? []),
    ...balancerFindings(balancerOf(settings, module.id, module.nodes), module.nodes),
    ...(module.configuration.mode === "mirror" ? compareVms(settings, module.id, nodes) : []),
    ...unobservedClientFindings(settings, module.id, module.nodes),
    ...failoverTimeFindings(module, addressDriverOf(settings, module.id).driver),
  ];
}

function addressOnPrimary(module: ModuleView): readonly PreflightFinding[] {
  const text = unheldAddress(module);
  return text === null ? [] : [{ subject: "virtual IP on the primary", outcome: "red", text }];
}

/** If the driver has no preflight, reports the address's current state instead. */
function addressStateFindings({ address }: ModuleView): readonly PreflightFinding[] {
  const { state, text } = address;
  if (state === "none") return [];
  return [{ subject: "virtual IP", text, outcome: ADDRESS_OUTCOMES[state] }];
}

const ADDRESS_OUTCOMES = {
  confirmed: "green",
  failed: "red",
  requested: "unknown",
  unknown: "unknown",
} as const satisfies Record<string, PreflightOutcome>;
