import { expect, test } from "vitest";
import { addressMoverOf, type ClusterSettings } from "./configuration.ts";

test.each([
  ["arp", {}, "nodes"],
  ["azure-load-balancer", {}, "probe"],
  ["gcp-load-balancer", {}, "probe"],
  ["aws-target-group", {}, "probe"],
  ["aws-target-group", { switchBy: "register" }, "cloud"],
  ["aws-route", {}, "cloud"],
  ["by-module", { driver: "gcp-load-balancer" }, "probe"],
])("with %s and %o, the mover is %s", (addressDriver, shop, mover) => {
  const cluster: ClusterSettings = {
    id: "prod",
    networks: ["default"],
    nodes: [],
    timers: "default",
    addressDriver,
    addressSettings: { modules: { shop } },
  };
  expect(addressMoverOf(cluster, "shop")).toBe(mover);
});
