import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { inheritedStartMarker } from "../../storage/change-log/incomplete-marker.ts";
import { TestModule, until } from "../lifecycle/testing/test-module.ts";
import { IsolatedNode } from "../mirror/testing/isolated-node.ts";
import { FarmStore, type SavedFarmState } from "./farm-store.ts";
import { HostedFarm } from "./hosted-farm.ts";

let node: IsolatedNode;
let module: TestModule;
let folder = "";
let events: ModuleEvent[] = [];
const farms: HostedFarm[] = [];

beforeEach(() => {
  [node, module, events] = [new IsolatedNode(), new TestModule(), []];
  folder = join(node.directory, "web");
  mkdirSync(folder);
  for (const name of ["start_both", "stop_both"]) module.script(name, `record ${name} "$1"`);
});
afterEach(async () => {
  await Promise.all(farms.splice(0).map((farm) => farm.close()));
  await module.close();
  node.remove();
});

async function open({ drain = "0", boot = "ignore", elements = "", isRevoked = false } = {}) {
  const text =
    `<safe><service mode="farm" boot="${boot}"><farm drain="${drain}"><lan name="net"/></farm>` +
    `<user/>${elements}</service></safe>`;
  const parsed = parseUserConfig(text);
  if (!parsed.ok || parsed.value.config.mode === "mirror") throw new Error("no farm");
  const { config } = parsed.value;
  const farm = new HostedFarm({
    ports: node.ports,
    config,
    folder,
    share: null,
    isRevoked: () => isRevoked,
    installed: {
      moduleId: "web",
      version: 1,
      sha256: "0".repeat(64),
      config,
      warnings: [],
      folder: module.directory,
    },
    emit: (event) => events.push(event),
    onChanged: () => undefined,
  });
  farms.push(farm);
  await farm.start();
  return farm;
}

const run = (farm: HostedFarm, kind: NodeCommand["kind"], overrides: Partial<NodeCommand> = {}) =>
  farm.command({
    id: "c1",
    operationId: "o1",
    moduleId: "web",
    kind,
    actor: "person:ann",
    remainingMs: 20_000,
    ...overrides,
  });
const store = (): FarmStore => new FarmStore(join(folder, "farm.json"));

const SAVED_WHILE_UP: SavedFarmState = {
  format: 1,
  bootId: "boot1",
  sha256: "0".repeat(64),
  isWanted: true,
  isAside: false,
  maintenance: null,
  scripts: { state: "UP", to: null },
};
const VERB = { moduleId: "web", resource: null, value: null, identity: null };

test("start and stop run the scripts, change the probe's answer, and save the desired state", async () => {
  const farm = await open();
  expect(farm.probe()).toBe("notReady");
  expect(await run(farm, "start")).toEqual({ outcome: "done", text: "serving" });
  expect([farm.probe(), farm.weight]).toEqual(["ready", 100]);
  expect(await farm.report()).toMatchObject({ state: "UP", readiness: "Ready", why: "serving" });
  expect(store().read()).toMatchObject({ isWanted: true, scripts: { state: "UP", to: null } });
  expect(await run(farm, "stop")).toEqual({ outcome: "done", text: "stopped" });
  expect(farm.isFullyStopped).toBe(true);
  expect(module.recorded()).toEqual([
    ...["start_both WAIT", "stop_both UP"],
    // The transition from WAIT to STOP repeats the stop with `force`.
    "stop_both force",
  ]);
  expect(store().read()).toMatchObject({ isWanted: false });
});

test("a revoked node takes no clients and reports why", async () => {
  const farm = await open({ isRevoked: true });
  await run(farm, "start");
  expect([farm.probe(), farm.weight]).toEqual(["draining", 0]);
  expect(await farm.report()).toMatchObject({ problems: [{ code: "keyRevoked" }] });
});

test("with scriptcontrol, takes clients only while its scripts allow it", async () => {
  const vip = `<vip scriptcontrol="on"><interface_list><interface check="off">
    <virtual_interface type="vmac_directed"><virtual_addr addr="192.0.2.50" where="alias" check="off"/>
    </virtual_interface></interface></interface_list></vip>`;
  const { machine } = node.ports;
  const { serviceParts } = machine;
  using _withoutAddresses = vi
    .spyOn(machine, "serviceParts")
    .mockImplementation((options) => ({ ...serviceParts(options), addresses: [] }));
  const farm = await open({ elements: vip });
  const traffic = (word: string): string => {
    farm.verb({ ...VERB, verb: "traffic", words: [word] });
    return farm.probe();
  };
  await run(farm, "start");
  expect(await farm.report()).toMatchObject({
    farm: { weight: 0 },
    problems: [{ code: "trafficDisabled" }],
  });
  expect([traffic("on"), traffic("off")]).toEqual(["ready", "draining"]);
});

test("a stop drains first, and a start cancels the drain", async () => {
  const farm = await open({ drain: "60s" });
  await run(farm, "start");
  void run(farm, "stop");
  await until(() => farm.probe() === "draining");
  expect(farm.weight).toBe(0);
  expect((await farm.report()).farm?.drain?.untilMs).toBeGreaterThan(0);
  await run(farm, "start");
  expect(farm.probe()).toBe("ready");
  expect(await run(farm, "drain")).toMatchObject({ outcome: "done" });
  expect([farm.probe(), (await farm.report()).farm]).toEqual([
    "draining",
    { weight: 0, drain: { untilMs: null } },
  ]);
});

test("an agent shutdown drains for the module's whole drain time", async () => {
  const farm = await open({ drain: "10m" });
  await run(farm, "start");
  const { clock } = node.ports;
  const { bootMs } = clock;
  let skippedMs = 0;
  vi.spyOn(clock, "bootMs").mockImplementation(() => bootMs() + skippedMs);
  const leaving = farm.leave("agentEnds");
  skippedMs = 590_000;
  farm.post({ kind: "ticked" });
  const { phase } = farm;
  skippedMs = 600_000;
  await leaving;
  expect(phase).toBe("draining");
});

test("a node drains for an announced reboot, and resumes if the reboot is cancelled", async () => {
  const farm = await open({ drain: "60s" });
  await run(farm, "start");
  expect(farm.here).toMatchObject({ isServing: true, drainMs: 60_000, drainedMs: null });
  farm.notice({ isGoing: true, patienceMs: 0 });
  expect([farm.probe(), farm.weight, farm.phase]).toEqual(["draining", 0, "up"]);
  expect(farm.here.drainedMs).toBeGreaterThanOrEqual(0);
  farm.notice(null);
  expect([farm.probe(), farm.weight]).toEqual(["ready", 100]);
});

test("a new agent adopts the running application without starting it again", async () => {
  store().write(SAVED_WHILE_UP);
  const farm = await open();
  expect([farm.probe(), farm.why]).toEqual(["ready", "resumed after an agent restart"]);
  expect(module.recorded()).toEqual([]);
});

test.each<[string, Partial<SavedFarmState>]>([
  ["a reboot", { bootId: "boot0" }],
  ["an interrupted start", { scripts: { state: "WAIT", to: "UP" } }],
  ["a change of version", { sha256: "1".repeat(64) }],
])("a new agent starts the application again after %s", async (_, overrides) => {
  store().write({ ...SAVED_WHILE_UP, ...overrides });
  const farm = await open();
  await until(() => farm.probe() === "ready");
  expect(module.recorded()).toEqual(["start_both WAIT"]);
});

test("the module starts on a machine that replaces a started node", async () => {
  inheritedStartMarker(folder).set();
  const farm = await open({ boot: "auto" });
  await until(() => farm.probe() === "ready");
  expect(module.recorded()).toContain("start_both WAIT");
});

test("the module starts if its saved state is unreadable", async () => {
  writeFileSync(join(folder, "farm.json"), "torn");
  const farm = await open();
  await until(() => farm.probe() === "ready");
  expect(events.map(({ text }) => text).join()).toContain("state is unreadable");
});

test("the module waits while a wait checker is down, and starts when it is up", async () => {
  const check = `<check><custom ident="db" when="pre" exec="watch" action="wait"/></check>`;
  module.script("watch", "sleep 600");
  const farm = await open({ elements: check });
  const result = await run(farm, "start", { remainingMs: 500 });
  expect(result.outcome).toBe("unknown");
  await expect.poll(() => farm.why).toMatch(/^waiting: /);
  const set = (value: string) =>
    farm.verb({ ...VERB, verb: "set", resource: "custom.db", value, words: [] });
  expect(set("up").exitCode).toBe(0);
  await until(() => farm.probe() === "ready");
  set("down");
  await until(() => farm.phase === "waiting");
  expect(farm.probe()).toBe("notReady");
});

test("a stopped farm refuses a switchover and a restart, and accepts maintenance", async () => {
  const farm = await open();
  expect((await run(farm, "switchover")).outcome).toBe("refused");
  expect((await run(farm, "restart")).outcome).toBe("refused");
  const begun = await run(farm, "maintenance-on", { forMs: 60_000, reason: "new memory" });
  expect(begun.text).toContain("in maintenance until");
  expect((await farm.report()).maintenance).toMatchObject({ reason: "new memory" });
  expect((await run(farm, "maintenance-off")).text).toBe("maintenance ended");
  expect((await farm.report()).maintenance).toBe(null);
});

test("a start during an agent shutdown is refused, and the desired state is kept", async () => {
  const farm = await open();
  expect(await run(farm, "start")).toMatchObject({ outcome: "done" });
  const leaving = farm.leave("agentEnds");
  expect(await run(farm, "start")).toMatchObject({ outcome: "refused" });
  await leaving;
  expect(store().read()).toMatchObject({ isWanted: true });
});
