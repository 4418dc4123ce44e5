import { expect, test } from "vitest";
import { startAzure } from "../testing/start-azure.ts";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { INTERFACES, OVERLAY_IP, ROUTE_TABLES } from "./two-vms.ts";

const azure = startForEachTest(startAzure);

const [table] = ROUTE_TABLES;
const route = (nextHopIpAddress: string) => ({
  properties: {
    addressPrefix: `${OVERLAY_IP}/32`,
    nextHopType: "VirtualAppliance",
    nextHopIpAddress,
  },
});

test("two routes of a table cannot have the same prefix", async () => {
  const second = await azure.send("PUT", `${table}/routes/another`, route("10.0.1.12"));
  expect(second.status).toBe(400);
});

// "Virtual network traffic routing", virtual appliance: "Any network interface attached to a virtual
// machine that forwards network traffic to an address other than its own must have the Azure Enable IP
// forwarding option enabled for it."
test("routed packets are dropped without IP forwarding", async () => {
  const { value } = await azure.send("GET", INTERFACES.node1);
  const properties = { ...value.properties, enableIPForwarding: false };
  await azure.send("PUT", INTERFACES.node1, { ...value, properties });
  azure.time.advance(4_000);
  expect(azure.fabric.reachedFrom("clients", OVERLAY_IP)).toEqual([]);
});
