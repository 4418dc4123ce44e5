import { expect, test } from "vitest";
import type { Get } from "../../checks/rest.ts";
import { readNetwork } from "./read-network.ts";

const POOL = { id: "/loadBalancers/front/backendAddressPools/web" };
const PROBED = { backendAddressPool: POOL, probe: { id: "probe" } };

type Network = {
  readonly subnet?: object;
  readonly hasPublicIp?: boolean;
  /** The one load balancing rule of a load balancer that has the VM. */
  readonly rule?: object;
  readonly outboundPool?: string;
  readonly isInternal?: boolean;
};

function cloudWith({ subnet = {}, hasPublicIp, rule, outboundPool, isInternal }: Network): Get {
  const listOf = (properties: object | undefined): object[] =>
    properties ? [{ name: "one", properties }] : [];
  const resources: Record<string, object> = {
    "/nic": {
      ipConfigurations: listOf({
        subnet: { id: "/subnet" },
        publicIPAddress: hasPublicIp ? { id: "/ip" } : null,
        loadBalancerBackendAddressPools: rule && [POOL],
      }),
    },
    "/subnet": subnet,
    "/ip": {},
    "/loadBalancers/front": {
      frontendIPConfigurations: listOf({ subnet: isInternal ? { id: "/subnet" } : null }),
      loadBalancingRules: listOf(rule),
      outboundRules: outboundPool ? listOf({ backendAddressPool: { id: outboundPool } }) : [],
    },
  };
  return async (path, schema) => {
    const [id = ""] = path.split("?");
    return schema.parse({ id, sku: { name: "Standard" }, properties: resources[id] });
  };
}

const WITHOUT_SNAT = { ...PROBED, disableOutboundSnat: true };
const PRIVATE = { defaultOutboundAccess: false };
const NO_RULE = /^undefined: the VM's public load balancer has no outbound rule/;

test.each<[string, Network, boolean, RegExp[]]>([
  ["default outbound access", {}, true, []],
  ["a private subnet", { subnet: PRIVATE }, true, [/^firewall: the VM has no internet access/]],
  ["a private subnet and a public IP", { subnet: PRIVATE, hasPublicIp: true }, false, []],
  ["an internal load balancer", { rule: WITHOUT_SNAT, isInternal: true }, true, []],
  ["a load balancing rule with SNAT", { rule: PROBED }, false, []],
  ["an outbound rule", { rule: WITHOUT_SNAT, outboundPool: POOL.id.toUpperCase() }, false, []],
  ["a NAT gateway", { rule: WITHOUT_SNAT, subnet: { natGateway: { id: "nat" } } }, false, []],
  ["no outbound rule", { rule: WITHOUT_SNAT }, false, [NO_RULE]],
  ["another pool's outbound rule", { rule: WITHOUT_SNAT, outboundPool: "other" }, false, [NO_RULE]],
  ["a rule without a probe", { rule: { backendAddressPool: POOL } }, true, [/^balancer: .*probe/]],
])(
  "with %s, the nodes get outbound access or the plan is blocked",
  async (_, network, needsOutbound, expected) => {
    const found = await readNetwork(cloudWith(network), "/nic", "mirrorfarm-web");
    expect(found.obstacles.map(({ loss, text }) => `${loss}: ${text}`)).toEqual(
      expected.map((pattern) => expect.stringMatching(pattern)),
    );
    expect(found.needsOutbound).toBe(needsOutbound);
  },
);
