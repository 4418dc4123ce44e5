import { describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { startAzure } from "../testing/start-azure.ts";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { GROUP, INTERFACES, PUBLIC_IP, SUBNET, VIP, VNET } from "./two-vms.ts";

const azure = startForEachTest(startAzure);

const Configuration = z.looseObject({ name: z.string(), properties: z.looseObject({}) });
const Nic = z.looseObject({
  properties: z.looseObject({ ipConfigurations: z.array(Configuration) }),
});
type Configurations = readonly z.infer<typeof Configuration>[];

/** Reads an interface, changes its configurations, and writes the whole of it back. */
async function change(
  node: "node1" | "node2",
  decide: (previous: Configurations) => Configurations,
) {
  const nic = Nic.parse((await azure.send("GET", INTERFACES[node])).value);
  const ipConfigurations = decide(nic.properties.ipConfigurations);
  const properties = { ...nic.properties, ipConfigurations };
  return await azure.send("PUT", INTERFACES[node], { ...nic, properties });
}
const floating = (address = VIP, subnet = SUBNET) => ({
  name: "floating",
  properties: {
    privateIPAddress: address,
    privateIPAllocationMethod: "Static",
    subnet: { id: subnet },
  },
});
const withFloating = (...args: Parameters<typeof floating>) =>
  change("node2", (previous) => [...previous, floating(...args)]);

describe("an address", () => {
  // "IP configuration ... is using the private IP address ... which is already allocated to resource".
  test("is free only after its removal from the other interface has completed", async () => {
    expect((await withFloating()).code).toBe("PrivateIPAddressIsAllocated");
    await change("node1", (previous) => previous.filter(({ name }) => name === "main"));
    expect((await withFloating()).code).toBe("PrivateIPAddressIsAllocated");
    azure.time.advance(4_000);
    expect(azure.fabric.reached(VIP)).toEqual([]);
    expect((await withFloating()).status).toBe(200);
    azure.time.advance(4_000);
    expect(azure.fabric.reached(VIP)).toEqual(["node2"]);
  });

  // "Assign multiple IP addresses to virtual machines": addresses come from the subnet's range; "IP
  // configurations on same NIC cannot use different subnets".
  test("must be in the interface's subnet", async () => {
    expect((await withFloating("10.0.2.9")).code).toBe("PrivateIPAddressNotInSubnet");
    const elsewhere = await withFloating("10.0.1.70", `${VNET}/subnets/other`);
    expect(elsewhere.code).toBe("IpConfigurationsOnSameNicCannotUseDifferentSubnets");
  });

  test("belongs to one IP configuration at a time if it is public", async () => {
    const setPublicIp = (node: "node1" | "node2", publicIPAddress: object | undefined) =>
      change(node, ([main, ...rest]) =>
        main === undefined
          ? []
          : [{ ...main, properties: { ...main.properties, publicIPAddress } }, ...rest],
      );
    expect((await setPublicIp("node2", { id: PUBLIC_IP.id })).code).toBe("PublicIPAddressInUse");
    await setPublicIp("node1", undefined);
    azure.time.advance(4_000);
    await setPublicIp("node2", { id: PUBLIC_IP.id });
    azure.time.advance(4_000);
    expect(azure.fabric.reachedFrom("internet", PUBLIC_IP.address)).toEqual(["node2"]);
  });
});

test("an interface has at least one configuration", async () => {
  expect((await change("node1", () => [])).code).toBe("InvalidIPConfigCount");
});

// REST reference, "Network Interfaces - Create Or Update": the body is the whole interface.
test("a PUT through the official client drops properties that the client does not know", async () => {
  await azure.restart({ operationMs: 0, retryAfterS: 0 });
  const readNewerSetting = async () =>
    (await azure.send("GET", INTERFACES.node2)).value.properties?.["settingOfALaterVersion"];
  expect(await readNewerSetting()).toEqual({ isKept: true });
  const nic = await azure.client.networkInterfaces.get(GROUP, "nic-node2");
  await azure.client.networkInterfaces.createOrUpdate(GROUP, "nic-node2", nic);
  expect(await readNewerSetting()).toBeUndefined();
});

// "Move-AzVirtualNetworkIpConfiguration": "moves one or more secondary private IP configurations from
// source NICs to target NICs within a virtual network".
describe("moveIpConfigurations", () => {
  const items = (source = "mirrorfarm-shop") => ({
    moveIpConfigurationItems: [
      {
        sourceIpConfiguration: { id: `${INTERFACES.node1}/ipConfigurations/${source}` },
        targetIpConfiguration: { id: `${INTERFACES.node2}/ipConfigurations/${source}` },
      },
    ],
  });

  test("changes nothing if it fails", async () => {
    azure.server.faults.plan({ kind: "failLater" });
    await azure.send("POST", `${VNET}/moveIpConfigurations`, items());
    azure.time.advance(4_000);
    expect(azure.fabric.reached(VIP)).toEqual(["node1"]);
    expect((await withFloating()).code).toBe("PrivateIPAddressIsAllocated");
  });

  test("rejects a primary IP configuration", async () => {
    const refused = await azure.send("POST", `${VNET}/moveIpConfigurations`, items("main"));
    expect(refused.status).toBe(400);
  });

  // "Atomic IP moves require the Microsoft.Network/AllowMoveIpConfigurations subscription feature."
  test("is refused where the feature is not registered", async () => {
    azure.cloud.change((previous) => ({ ...previous, canMoveIpConfigurations: false }));
    const refused = await azure.send("POST", `${VNET}/moveIpConfigurations`, items());
    expect(refused.code).toBe("SubscriptionNotRegisteredForFeature");
  });
});

test("a stopped VM receives no packets", () => {
  azure.cloud.change((previous) => ({ ...previous, machines: { node1: { isRunning: false } } }));
  expect(azure.fabric.reached(VIP)).toEqual([]);
});
