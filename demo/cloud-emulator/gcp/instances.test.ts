import { describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { startGcp } from "../testing/start-gcp.ts";
import { EXTERNAL_IP, PATHS, VIP, VMS } from "./two-vms.ts";

const gcp = startForEachTest(startGcp);

type Node = keyof typeof PATHS;
const Nic = z.object({ networkInterfaces: z.array(z.object({ fingerprint: z.string() })) });
async function fingerprint(node: Node): Promise<string> {
  const { networkInterfaces } = Nic.parse(await gcp.request("GET", PATHS[node]));
  return networkInterfaces[0]?.fingerprint ?? "";
}
async function setAliases(node: Node, addresses: string[], body?: object): Promise<string> {
  const aliasIpRanges = addresses.map((address) => ({ ipCidrRange: `${address}/32` }));
  const path = `${PATHS[node]}/updateNetworkInterface?networkInterface=nic0`;
  const fields = body ?? { fingerprint: await fingerprint(node) };
  return await gcp.change("PATCH", path, { ...fields, aliasIpRanges });
}

describe("an alias address", () => {
  // AliasIpRange: it "cannot contain IP addresses reserved by system or used by other network
  // interfaces".
  test("can be added only after its removal from the other instance", async () => {
    expect(await setAliases("node2", [VIP])).toBe("IP_IN_USE_BY_ANOTHER_RESOURCE");
    expect(gcp.fabric.reached(VIP)).toEqual([VMS.node1]);
    expect(await setAliases("node1", [])).toBe("done");
    expect(gcp.fabric.reached(VIP)).toEqual([]);
    expect(await setAliases("node2", [VIP])).toBe("done");
    expect(gcp.fabric.reached(VIP)).toEqual([VMS.node2]);
  });

  // "This range must belong to the specified subnetwork".
  test("must be in the subnet and must not be a primary address", async () => {
    expect(await setAliases("node2", ["10.0.2.9"])).toBe("INVALID_USAGE");
    expect(await setAliases("node2", ["10.0.1.11"])).toBe("IP_IN_USE_BY_ANOTHER_RESOURCE");
  });

  // NetworkInterface.fingerprint: "The request will fail with error 400 Bad Request if the fingerprint
  // is not provided, or 412 Precondition Failed if the fingerprint is out of date."
  test("can be changed only with the interface's current fingerprint", async () => {
    const old = await fingerprint("node2");
    expect(await setAliases("node2", ["10.0.1.70"], {})).toBe("required");
    expect(await setAliases("node2", ["10.0.1.70"])).toBe("done");
    expect(await setAliases("node2", ["10.0.1.71"], { fingerprint: old })).toBe("conditionNotMet");
  });
});

describe("an external address", () => {
  const { name, address } = EXTERNAL_IP;
  const config = { type: "ONE_TO_ONE_NAT", name: "External NAT", natIP: address };
  const add = (node: Node) =>
    gcp.change("POST", `${PATHS[node]}/addAccessConfig?networkInterface=nic0`, config);
  const remove = (node: Node) => {
    const which = "networkInterface=nic0&accessConfig=External%20NAT";
    return gcp.change("POST", `${PATHS[node]}/deleteAccessConfig?${which}`);
  };

  // NetworkInterface.accessConfigs: "Currently, only one access config, ONE_TO_ONE_NAT, is supported."
  test("belongs to one instance, which can have only one", async () => {
    expect(await add("node1")).toBe("invalid");
    expect(await add("node2")).toBe("IP_IN_USE_BY_ANOTHER_RESOURCE");
    expect(await remove("node1")).toBe("done");
    expect(await remove("node1")).toBe("notFound");
    expect(await add("node2")).toBe("done");
    expect(gcp.fabric.reachedFrom("internet", address)).toEqual([VMS.node2]);
  });

  // Address.users: "The URLs of the resources that are using this address."
  test("lists the instance that uses it", async () => {
    const path = `regions/europe-west1/addresses/${name}`;
    const users = [expect.stringContaining(PATHS.node1)];
    expect(await gcp.request("GET", path)).toMatchObject({ address, status: "IN_USE", users });
    await remove("node1");
    expect(await gcp.request("GET", path)).toMatchObject({ status: "RESERVED" });
  });
});

test("a stopped instance receives no packets", () => {
  gcp.cloud.change(({ instances, ...previous }) => {
    const node1 = instances[PATHS.node1];
    if (node1 === undefined) throw new Error("no machine");
    return {
      ...previous,
      instances: { ...instances, [PATHS.node1]: { ...node1, isRunning: false } },
    };
  });
  expect(gcp.fabric.reached(VIP)).toEqual([]);
});
