import { expect, test, vi } from "vitest";
import { ok } from "#model/shared/result.ts";
import { VirtualAddress } from "../vip/virtual-address.ts";
import { Service } from "./service.ts";
import type { ServiceEvent } from "./service-events.ts";
import { hostParts } from "./service-parts.ts";
import { moduleConfig } from "./testing/test-config.ts";
import { TestModule, until } from "./testing/test-module.ts";

const addr = "192.0.2.50";

test.for([
  ["agent", "PRIM"],
  ["agent", "ALONE"],
  ["guard", "PRIM"],
] as const)(
  "a virtual IP that the %s's fence removed triggers no action after a thaw into %s",
  async ([fencedBy, state], { onTestFinished }) => {
    const module = new TestModule();
    const held = { address: addr, prefixLength: 32, interfaceName: "eth0" };
    const address = new VirtualAddress({ ...held, tcpReset: false, reroute: null });
    vi.spyOn(address, "hold").mockReturnValue(ok(held));
    const parts = hostParts({
      moduleId: "shop",
      nodeId: "node1",
      config: moduleConfig({
        checks: [
          { kind: "ip", ident: addr, addr, when: "prim", action: "stopstart", intervalMs: 60_000 },
        ],
      }),
      directories: module.directories,
      containment: module.containment,
      mountPoints: [],
      sparedProcessIds: () => [],
      areAddressesMovedByArp: false,
      nowUnixMs: () => performance.now(),
    });
    const events: ServiceEvent[] = [];
    const service = new Service({
      parts: { ...parts, addresses: [address] },
      beforeServing: async () => true,
      isInMaintenance: () => false,
      save: () => undefined,
      onEvent: (event) => events.push(event),
    });
    onTestFinished(async () => {
      service.close();
      await module.close();
    });
    // A new agent does not know of a fence that the guard applied between two agents.
    if (fencedBy === "agent") await service.freeze();
    service.adopt("PRIM");
    await until(() => service.checks.value(`ip.${addr}`) === "down");
    // The state changes while the thaw is still under way.
    vi.spyOn(parts.fence, "thaw").mockImplementationOnce(async () => {
      await until(() => service.view.state === state && !service.view.runsScripts);
    });
    const thawed = service.thaw();
    service.setTarget(state, "start");
    await thawed;
    expect(events.filter(({ kind }) => kind === "asked")).toEqual([]);
  },
);
