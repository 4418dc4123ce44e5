/** Checks that a load balancer can detect the primary through its health probe. */
import * as z from "zod/mini";
import { type Finding, needsOperator } from "../../planned-driver.ts";
import type { ObservedResource } from "../azure-connection.ts";
import type { PoolTarget } from "../backend-pool/plan.ts";
import {
  isSameId,
  type Nics,
  nameOf,
  parentIdOf,
  primaryConfiguration,
  Reference,
} from "../resources.ts";

/** An IP-based pool lists addresses; a NIC-based pool lists references. */
const Pool = z.object({
  id: z.string(),
  properties: z.object({
    backendIPConfigurations: z.optional(z.array(Reference)),
    loadBalancerBackendAddresses: z.optional(
      z.array(z.object({ properties: z.object({ ipAddress: z.optional(z.string()) }) })),
    ),
  }),
});
const Rule = z.object({
  name: z.string(),
  properties: z.object({ backendAddressPool: z.optional(Reference), probe: z.optional(Reference) }),
});
const Probe = z.object({
  id: z.string(),
  properties: z.object({
    protocol: z.string(),
    requestPath: z.optional(z.string()),
    intervalInSeconds: z.optional(z.number()),
    probeThreshold: z.optional(z.number()),
    noHealthyBackendsBehavior: z.optional(z.string()),
  }),
});
type Probe = z.infer<typeof Probe>;
export const Balancer = z.object({
  properties: z.object({
    backendAddressPools: z._default(z.array(Pool), []),
    loadBalancingRules: z._default(z.array(Rule), []),
    probes: z._default(z.array(Probe), []),
  }),
});
export type Balancer = z.infer<typeof Balancer>;

export interface ObservedBalancer {
  /** Null if the load balancer does not exist. */
  readonly balancer: ObservedResource<Balancer> | null;
  readonly nics: Nics;
}

/** Returns one finding that lists everything an operator must fix, and never an action. */
export function planBalancer(
  { pool: poolId, interfaces }: PoolTarget,
  { moduleId }: { readonly moduleId: string },
  { balancer, nics }: ObservedBalancer,
): readonly Finding<never>[] {
  const id = nameOf(poolId);
  const { backendAddressPools, loadBalancingRules, probes } = balancer?.body.properties ?? {};
  const pool = backendAddressPools?.find((pool) => isSameId(pool.id, poolId));
  if (pool === undefined) return [needsOperator(id, `backend pool ${id} not found: correct pool`)];
  const missing = [...interfaces].filter(([node, nic]) => !isMember(pool, nics, node, nic));
  const rules = rulesOf(poolId, loadBalancingRules);
  const problems = [
    ...missing.map(([node]) => `${node} is not a member of ${id}: add its address to the pool`),
    ...(rules.length === 0 ? [`no rule uses ${id}: add one`] : []),
    ...rules.flatMap(({ name, properties }) => {
      const probe = probes?.find((probe) => isSameId(properties.probe?.id, probe.id));
      if (probe === undefined) return [`the rule ${name} has no health probe: add one`];
      return probeProblems(probe, moduleId);
    }),
  ];
  if (problems.length > 0) return [needsOperator(id, [...new Set(problems)].join("; "))];
  const nodes = [...interfaces.keys()].join(", ");
  return [
    { id, state: "agrees", text: `${id} is configured to follow the health probes of ${nodes}` },
  ];
}

export const rulesOf = (
  poolId: string,
  rules: readonly z.infer<typeof Rule>[] = [],
): readonly z.infer<typeof Rule>[] =>
  rules.filter(({ properties }) => isSameId(properties.backendAddressPool?.id, poolId));

function isMember(
  { properties }: z.infer<typeof Pool>,
  nics: Nics,
  node: string,
  id: string,
): boolean {
  const nic = nics.get(node);
  const address =
    nic === undefined ? null : primaryConfiguration(nic.body)?.properties.privateIPAddress;
  const addresses = properties.loadBalancerBackendAddresses ?? [];
  return (
    addresses.some((entry) => entry.properties.ipAddress === address && address !== undefined) ||
    (properties.backendIPConfigurations ?? []).some((configuration) =>
      isSameId(parentIdOf(configuration.id), id),
    )
  );
}

/** Slower detection would make clients wait longer than a move through the API. */
const DETECTION_S_MAX = 30;

function probeProblems({ id, properties }: Probe, moduleId: string): readonly string[] {
  const { protocol, requestPath, intervalInSeconds = 15, probeThreshold = 1 } = properties;
  const path = `/var/modules/${moduleId}/ready.txt`;
  const name = `the probe ${nameOf(id)}`;
  const detectionS = intervalInSeconds * probeThreshold;
  return [
    ...(protocol === "Tcp" || requestPath !== path
      ? [`${name} does not check module readiness: use HTTP with the path ${path}`]
      : []),
    ...(properties.noHealthyBackendsBehavior === "AllProbedUp"
      ? [
          `${name} sends traffic to all nodes when none is healthy: set noHealthyBackendsBehavior to AllProbedDown`,
        ]
      : []),
    ...(detectionS > DETECTION_S_MAX
      ? [
          `${name} takes ${detectionS} s to detect a failure (at most ${DETECTION_S_MAX} s allowed): lower its interval or threshold`,
        ]
      : []),
  ];
}
