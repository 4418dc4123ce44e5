import { expect, test } from "vitest";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { startGcp } from "../testing/start-gcp.ts";
import { linkTo } from "./links.ts";
import type { Instance } from "./state.ts";
import { GCP_STATE, NETWORK, OVERLAY_IP, PATHS, VMS } from "./two-vms.ts";

const gcp = startForEachTest(startGcp);

const insert = (name: string, priority: number, address = OVERLAY_IP) =>
  gcp.change("POST", "global/routes", {
    name,
    priority,
    network: linkTo(NETWORK),
    destRange: `${address}/32`,
    nextHopInstance: linkTo(PATHS.node2),
  });
const updateInstance = (path: string, change: Partial<Instance>) =>
  gcp.cloud.change(({ instances, ...previous }) => {
    const instance = instances[path];
    if (instance === undefined) throw new Error("no machine");
    return { ...previous, instances: { ...instances, [path]: { ...instance, ...change } } };
  });

// "Static routes", route parameters: "Lower numbers indicate higher priorities"; "Routes", routing
// order: equal ones share the traffic.
test("the lowest priority number wins, and equal priorities share traffic", async () => {
  expect(await insert("worse", 1001)).toBe("done");
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([VMS.node1]);
  expect(await insert("equal", 1000)).toBe("done");
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([VMS.node1, VMS.node2]);
  expect(await insert("better", 999)).toBe("done");
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([VMS.node2]);
});

// "Each route in your project must have a unique name."
test("a duplicate route name is rejected, and a route can be deleted only once", async () => {
  expect(await insert("to-shop", 900)).toBe("alreadyExists");
  expect(await gcp.change("DELETE", "global/routes/to-shop")).toBe("done");
  expect(await gcp.change("DELETE", "global/routes/to-shop")).toBe("notFound");
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([]);
});

// "Static routes": a destination "cannot match or fit within" a subnet's range.
test("a route to an address inside a subnet is rejected", async () => {
  expect(await insert("inside", 900, "10.0.1.70")).toBe("invalid");
});

// See "Considerations for next hop instances".
test("a stopped next hop is skipped, but one without IP forwarding drops the packets", async () => {
  await insert("worse", 1001);
  updateInstance(PATHS.node1, { canIpForward: false });
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([]);
  updateInstance(PATHS.node1, { isRunning: false });
  expect(gcp.fabric.reached(OVERLAY_IP)).toEqual([VMS.node2]);
});

// "Filter resources by using the API", with the operator `=`.
test("a list is filtered by the destination", async () => {
  await insert("elsewhere", 1000, "10.99.0.9");
  const filter = encodeURIComponent(`destRange="10.99.0.9/32"`);
  const found = await gcp.request("GET", `global/routes?filter=${filter}`);
  expect(found).toMatchObject({ items: [{ name: "elsewhere" }] });
});

// "Allocation quotas": a request beyond one is refused with `quotaExceeded`.
test("a route beyond the project's quota is rejected", async () => {
  await gcp.restart({ state: { ...GCP_STATE, routesMax: 1 } });
  expect(await insert("one-more", 900)).toBe("quotaExceeded");
});
