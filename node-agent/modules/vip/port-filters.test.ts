import { expect, test } from "vitest";
import type { ModuleConfig } from "#model/module/config.ts";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import { portScopeOf } from "#model/module/port-scope.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { moduleConfig } from "../lifecycle/testing/test-config.ts";
import { socketFilter } from "./port-filters.ts";

const at = (address: string): ModuleConfig =>
  unwrap(
    parseUserConfig(`<safe><service mode="mirror"><heart><heartbeat name="lan"/></heart>
      <vip><interface_list><interface><real_interface>
        <virtual_addr addr="${address}" where="one_side_alias"/>
      </real_interface></interface></interface_list></vip></service></safe>`),
  ).config;

test.each([
  ["arp", "( src 10.0.0.51 )", at("10.0.0.51"), at("10.0.0.52")],
  ["aws-route", "( src [fd00::51] )", at("fd00::51"), undefined],
  ["gcp-load-balancer", "not ( src 10.0.0.52 )", at("10.0.0.51"), at("10.0.0.52")],
  ["arp", "not ( src 10.0.0.52 )", moduleConfig({}), at("10.0.0.52")],
  ["arp", "( src 10.0.0.1 )", moduleConfig({}), undefined],
])("beside another module, a module with %s owns %s", (addressDriver, sockets, config, other) => {
  const nodes = [{ id: "node1", addresses: { lan: "10.0.0.1" } }];
  const cluster = {
    id: "prod",
    networks: ["lan"],
    nodes,
    timers: "default" as const,
    addressDriver,
  };
  const scope = portScopeOf({ id: "shop", config }, cluster, "node1", [other]);
  expect(socketFilter([80], scope)).toBe(`( sport = :80 ) and ${sockets}`);
});
