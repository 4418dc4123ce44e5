import { expect, test } from "vitest";
import { prioritiesIn, reliesOnDefaultOutbound, type SecurityRule } from "./azure-rules.ts";

const rule = (priority: number, changes: Partial<SecurityRule> = {}): SecurityRule => ({
  name: `rule-${priority}`,
  priority,
  direction: "Inbound",
  access: "Deny",
  sourceAddressPrefix: "*",
  destinationPortRange: "*",
  ...changes,
});

test.each([
  ["no rule", [], [4096, 4095, 4094]],
  ["a general denial", [rule(4000), rule(3998, { access: "Allow" })], [3999, 3997, 3996]],
  ["an outbound denial", [rule(200, { direction: "Outbound" })], [4096, 4095, 4094]],
  ["the denial of one port", [rule(100, { destinationPortRange: "22" })], [4096, 4095, 4094]],
  [
    "an own rule",
    [rule(4000), rule(3999, { name: "own-peers", access: "Allow" })],
    [3998, 3999, 3997],
  ],
])("with %s, the priorities are free and effective", (_, rules, expected) => {
  expect(Object.values(prioritiesIn("group", rules, "own"))).toEqual(expected);
});

test("a group without room before its denial is refused", () => {
  expect(() => prioritiesIn("group", [rule(102)], "own")).toThrow("before its rule 102");
});

const NONE = {
  hasPublicAddress: false,
  hasNatGateway: false,
  hasOutboundRule: false,
  isPrivateSubnet: false,
  routes: [],
};
const FIREWALL = { addressPrefix: "0.0.0.0/0", nextHopType: "VirtualAppliance" };

test.each([
  [{}, true],
  [{ isPrivateSubnet: true }, false],
  [{ routes: [FIREWALL] }, false],
  [{ routes: [FIREWALL, { addressPrefix: "Storage", nextHopType: "Internet" }] }, true],
  [{ routes: [{ ...FIREWALL, addressPrefix: "10.0.0.0/8" }] }, true],
])("a VM with %j relies on default outbound access: %s", (egress, expected) => {
  expect(reliesOnDefaultOutbound({ ...NONE, ...egress })).toBe(expected);
});
