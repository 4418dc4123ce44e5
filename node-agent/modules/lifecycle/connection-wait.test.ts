/** A service with real scripts. The rules that it would load are recorded among the scripts' runs. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { ALL_ADDRESSES } from "#model/module/port-scope.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import type { WaitRules } from "../vip/wait-rules.ts";
import type { Outlook, WaitParts } from "./connection-wait.ts";
import { Service } from "./service.ts";
import { hostParts } from "./service-parts.ts";
import { moduleConfig } from "./testing/test-config.ts";
import { TestModule, until } from "./testing/test-module.ts";

let module: TestModule;
let service: Service;
let outlook: Outlook;
let rules: WaitRules | undefined;
/** Each script, with the mode that was loaded when it started. */
let scripts: string[];

beforeEach(() => {
  module = new TestModule();
  for (const script of ["start_prim", "stop_prim", "start_second"]) module.script(script, "true");
  outlook = { isReturnExpected: true, isStoppedForChange: false, peer: "absent", peerPorts: null };
  [rules, scripts] = [undefined, []];
});

afterEach(async () => {
  service.close();
  await module.close();
});

function open(
  machine: WaitParts["machine"] = null,
  memory: WaitParts["memory"] = { ports: [] },
): void {
  const waitParts: WaitParts = {
    table: {
      exists: false,
      async set(next) {
        await new Promise(setImmediate);
        rules = next;
      },
      end: () => undefined,
      remove: async () => undefined,
    },
    machine,
    memory,
    scope: () => ({
      virtualAddresses: [],
      ports: [80],
      portScope: ALL_ADDRESSES,
      nodeAddresses: [],
    }),
    withNodePorts: (ports) => ports,
    isAddressRouted: () => false,
    announceGap: () => undefined,
    nowMs: () => performance.now(),
  };
  const parts = hostParts({
    moduleId: "shop",
    nodeId: "node1",
    config: moduleConfig({}),
    directories: module.directories,
    containment: module.containment,
    mountPoints: [],
    sparedProcessIds: () => [],
    areAddressesMovedByArp: false,
    nowUnixMs: () => performance.now(),
  });
  service = new Service({
    parts: { ...parts, newWaitParts: () => waitParts },
    beforeServing: async () => true,
    isInMaintenance: () => false,
    outlook: () => outlook,
    save: () => undefined,
    onEvent(event) {
      if (event.kind === "script" && event.event.kind === "scriptStarted")
        scripts.push(`${event.event.call.script} ${rules?.mode}`);
    },
  });
}

async function reach(state: ModuleState): Promise<void> {
  scripts = [];
  service.setTarget(state, "start");
  await until(() => !service.view.runsScripts);
}

const untilMode = (mode: WaitRules["mode"]) => until(() => rules?.mode === mode);

test("the rules are loaded before a start script, and before the stop script of a restart", async () => {
  open();
  await reach("PRIM");
  expect(scripts).toEqual(["start_prim wait"]);
  await untilMode("refuse");
  scripts = [];
  service.restart(null);
  await until(() => !service.view.runsScripts);
  expect(scripts[0]).toBe("stop_prim pauseAll");
  await untilMode("refuse");
});

test("a restart of some services keeps no client from the others", async () => {
  open();
  await reach("PRIM");
  await untilMode("refuse");
  scripts = [];
  service.restart("worker");
  await until(() => !service.view.runsScripts);
  expect(new Set(scripts)).toEqual(new Set(["stop_prim wait", "start_prim wait"]));
});

test("an old primary makes connections wait until the application is up on its peer", async () => {
  open();
  await reach("PRIM");
  await reach("SECOND");
  await untilMode("wait");
  outlook = { ...outlook, peer: "up" };
  await untilMode("refuse");
  expect(rules?.expected).toEqual({ listening: [], closed: [] });
});

test("after an operator's stop, no port makes a connection wait", async () => {
  open();
  await reach("PRIM");
  await untilMode("refuse");
  outlook = { ...outlook, isReturnExpected: false };
  await reach("WAIT");
  expect(scripts).toEqual(["stop_prim refuse"]);
  expect(rules?.expected).toEqual({ listening: [], closed: [] });
});

test("a machine's reboot and the ports that it had on the peer make connections wait", async () => {
  const machine = { ports: [80], isRebooting: false, reset: () => undefined, poll: async () => {} };
  open(machine);
  outlook = { ...outlook, peer: "up", peerPorts: [80, 8081] };
  await reach("SECOND");
  outlook = { ...outlook, peer: "absent" };
  await reach("PRIM");
  await untilMode("refuse");
  expect(rules?.expected).toEqual({ listening: [80], closed: [[8081, expect.any(Number)]] });
  machine.isRebooting = true;
  await untilMode("wait");
});

test("a wait continues from the stop of one version until the start of the next", async () => {
  const memory = { ports: [] };
  open(null, memory);
  await reach("PRIM");
  outlook = { ...outlook, isStoppedForChange: true };
  await reach("STOP");
  service.close();
  outlook = { ...outlook, isStoppedForChange: false, isReturnExpected: false };
  open(null, memory);
  await service.connections?.poll();
  expect(rules?.mode).toBe("wait");
  outlook = { ...outlook, isReturnExpected: true };
  await reach("PRIM");
  expect(scripts).toEqual(["start_prim pausePorts"]);
});
