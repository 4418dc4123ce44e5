import { beforeEach, expect, test } from "vitest";
import { startAzure } from "../testing/start-azure.ts";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { BALANCED_IPS } from "./two-vms.ts";

let healthyMachines: readonly string[] = [];
beforeEach(() => {
  healthyMachines = ["node1"];
});
const passesProbe = (machine: string) => healthyMachines.includes(machine);
const azure = startForEachTest(startAzure, { operationMs: 0, retryAfterS: 0, passesProbe });

// "Azure Load Balancer health probes": `probeThreshold` is "the number of consecutive successful or
// failed probes" after which new connections are allowed or denied.
test("traffic moves to the healthy member after consecutive probes", () => {
  expect(azure.fabric.reached(BALANCED_IPS.byProbe)).toEqual(["node1"]);
  healthyMachines = ["node2"];
  azure.time.advance(5_000);
  expect(azure.fabric.reached(BALANCED_IPS.byProbe)).toEqual(["node1"]);
  azure.time.advance(5_000);
  expect(azure.fabric.reached(BALANCED_IPS.byProbe)).toEqual(["node2"]);
});

// ProbeNoHealthyBackendsBehavior, AllProbedDown: "No new flows will be sent to the backend pool."
test("traffic is dropped if no member is healthy", () => {
  healthyMachines = [];
  azure.time.advance(20_000);
  expect(azure.fabric.reached(BALANCED_IPS.byProbe)).toEqual([]);
});
