import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { startForEachTest } from "../testing/start-for-each-test.ts";
import { startGcp } from "../testing/start-gcp.ts";
import { linkTo } from "./links.ts";
import { BALANCED, HA_POLICY_GROUPS, SERVICES, VMS } from "./two-vms.ts";

let healthyMachines: readonly string[];
beforeEach(() => {
  healthyMachines = [VMS.node1];
});
const gcp = startForEachTest(startGcp, {
  passesProbe: (machine) => healthyMachines.includes(machine),
});

describe("a balancer with health checks", () => {
  // "Health checks overview": a backend's state changes after a threshold of consecutive probes.
  test("moves traffic to the healthy backend after consecutive checks", () => {
    healthyMachines = [VMS.node2];
    gcp.time.advance(2_000);
    expect(gcp.fabric.reached(BALANCED.probed)).toEqual([VMS.node1]);
    gcp.time.advance(4_000);
    expect(gcp.fabric.reached(BALANCED.probed)).toEqual([VMS.node2]);
  });

  // BackendServiceFailoverPolicy.dropTrafficIfUnhealthy: "If set to false, connections are distributed
  // among all primary VMs when all … are unhealthy."
  test("drops traffic or fails open, as configured, if no backend is healthy", () => {
    healthyMachines = [];
    gcp.time.advance(10_000);
    expect(gcp.fabric.reached(BALANCED.probed)).toEqual([]);
    gcp.cloud.change(({ backendServices, ...previous }) => {
      const probed = backendServices[SERVICES.probed];
      if (probed === undefined) throw new Error("no service");
      const failsOpen = { ...probed, dropsWhenUnhealthy: false };
      return { ...previous, backendServices: { ...backendServices, [SERVICES.probed]: failsOpen } };
    });
    expect(gcp.fabric.reached(BALANCED.probed)).toEqual([VMS.node1, VMS.node2]);
  });
});

describe("the leader of an haPolicy", () => {
  const Service = z.object({ fingerprint: z.string() });
  async function setLeader(group: string, instance: string, service: string = SERVICES.led) {
    const { fingerprint } = Service.parse(await gcp.request("GET", service));
    const leader = { backendGroup: linkTo(group), networkEndpoint: { instance } };
    return await gcp.change("PATCH", service, { fingerprint, haPolicy: { leader } });
  }

  // "The instance must already be attached to the NEG specified in the haPolicy.leader.backendGroup";
  // "haPolicy can be added only at backend service creation time."
  test("must be in a backend group of a service that was created with an haPolicy", async () => {
    expect(await setLeader(HA_POLICY_GROUPS[0], VMS.node2)).toBe("invalid");
    expect(await setLeader(HA_POLICY_GROUPS[1], VMS.node2, SERVICES.probed)).toBe("invalid");
  });

  // "…otherwise the request will fail with error 412 conditionNotMet."
  test("cannot be changed with a stale fingerprint", async () => {
    const leader = {
      backendGroup: linkTo(HA_POLICY_GROUPS[1]),
      networkEndpoint: { instance: VMS.node2 },
    };
    const body = { fingerprint: "AAAAAAAAAAA=", haPolicy: { leader } };
    expect(await gcp.change("PATCH", SERVICES.led, body)).toBe("conditionNotMet");
  });
});

// ForwardingRules.SetTarget: "The new target should be of the same type as the old target."
test("a forwarding rule accepts only a target of the same type", async () => {
  const target = linkTo("zones/europe-west1-c/targetInstances/vm-2-target");
  const setTarget = (rule: string) =>
    gcp.change("POST", `regions/europe-west1/forwardingRules/${rule}/setTarget`, { target });
  expect(await setTarget("shop-ip")).toBe("done");
  expect(gcp.fabric.reached(BALANCED.forwarded)).toEqual([VMS.node2]);
  expect(await setTarget("shop-probed")).toBe("invalid");
});
