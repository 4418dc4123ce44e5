import { expect, test } from "vitest";
import { ok } from "#model/shared/result.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { down, up } from "../checkers/checker.ts";
import type { Observed } from "../lifecycle/hosted-module.ts";
import { moduleConfig } from "../lifecycle/testing/test-config.ts";
import { ServiceWatch } from "./service-watch.ts";
import { StartCheck } from "./start-check.ts";

const observed = (state: ModuleState, runsScripts = false): Observed => ({
  service: {
    view: { state, target: state, runsScripts, script: null },
    application: {
      status: { kind: runsScripts ? "starting" : "up" },
      isServing: state === "PRIM" && !runsScripts,
      failingForMs: 0,
    },
  },
  isFenced: false,
  isPeerServing: state === "SECOND",
});

type Conditions = { module: Observed; port: string | null; link: string | null; responds: boolean };

function createWatch(addressDriver: string, blockedUntilMs = 0) {
  let conditions: Conditions = {
    module: observed("SECOND"),
    port: null,
    link: null,
    responds: true,
  };
  let nowMs = 0;
  const events: ModuleEvent[] = [];
  const nodes = ["node1", "node2"];
  const watch = new ServiceWatch({
    nodeId: "node1",
    ports: ok([5432]),
    module: () => ({
      moduleId: "db",
      config: moduleConfig({}),
      nodes,
      cluster: {
        id: "prod",
        networks: ["default"],
        nodes: nodes.map((id, index) => ({ id, addresses: { default: `127.0.0.${index + 1}` } })),
        timers: "default",
        addressDriver,
      },
    }),
    nowMs: () => nowMs,
    observe: () => conditions.module,
    probePort: async (_, port) => (port === 5432 ? conditions.port : conditions.link),
    respondsToRequest: async () => conditions.responds,
    isLocalProbeBlocked: () => nowMs < blockedUntilMs,
    emit: (event) => events.push(event),
    onChanged: () => undefined,
  });
  /** Polls once a second, and returns the events. */
  const pollFor = async (seconds: number, change: Partial<Conditions>): Promise<ModuleEvent[]> => {
    conditions = { ...conditions, ...change };
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 1_000) {
      await watch.pollOwn();
      await watch.pollPeer();
    }
    return events.splice(0);
  };
  return { watch, pollFor };
}

test("serviceUp and serviceDown follow the application's responses, not its scripts", async () => {
  const { pollFor } = createWatch("arp");
  expect(await pollFor(9, { module: observed("PRIM", true), port: "ECONNREFUSED" })).toEqual([]);
  expect(await pollFor(9, { port: null, responds: false })).toEqual([]);
  expect(await pollFor(1, { responds: true })).toMatchObject([{ kind: "serviceUp" }]);
  expect(await pollFor(9, { module: observed("PRIM") })).toEqual([]);
  expect(await pollFor(9, { module: observed("WAIT", true) })).toEqual([]);
  expect(await pollFor(1, { responds: false })).toMatchObject([
    { kind: "serviceDown", data: { isFailure: false } },
  ]);
});

test.for([
  [true, "switchover from node1 to node2"],
  [false, "the application was stopped on node1"],
] as const)(
  "a planned stop is not recorded as a service that is down (%s)",
  async ([isHandingOver, text]) => {
    const { pollFor } = createWatch("arp");
    await pollFor(1, { module: observed("PRIM") });
    const module = { ...observed("WAIT"), isHandingOver };
    expect(await pollFor(1, { module })).toMatchObject([{ kind: "serviceDown", text }]);
  },
);

test("a stop between two polls emits serviceDown without waiting for the next poll", async () => {
  const { watch, pollFor } = createWatch("arp");
  await pollFor(1, { module: observed("PRIM") });
  await pollFor(0, { module: observed("WAIT", true) });
  watch.onModuleChanged();
  expect(await pollFor(0, { module: observed("WAIT") })).toEqual([]);
  watch.onModuleChanged();
  expect(await pollFor(0, {})).toMatchObject([{ kind: "serviceDown", data: { isFailure: false } }]);
});

test("after a deliberate restart, the first response emits serviceUp before any checker passes", async () => {
  const { watch, pollFor } = createWatch("arp");
  const { service, ...module } = observed("PRIM");
  await pollFor(1, { module: observed("PRIM") });
  const problem = { code: "applicationDown", impact: "service", text: "activating" } as const;
  const application = {
    status: { kind: "failed", problem },
    isServing: false,
    failingForMs: 0,
  } as const;
  const failed = { ...service, application };
  expect(await pollFor(3, { module: { ...module, service: failed } })).toMatchObject([
    { kind: "serviceDown" },
  ]);
  const restarting = { ...module, service: { ...failed, isOutagePlanned: true } };
  expect(await pollFor(3, { module: restarting, responds: false })).toEqual([]);
  expect(await pollFor(1, { responds: true })).toMatchObject([{ kind: "serviceUp" }]);
  watch.onModuleChanged();
  expect(await pollFor(1, {})).toEqual([]);
});

test("an outage after a long-blocked probe leaves out the time in which clients were served", async () => {
  const { pollFor } = createWatch("arp", 600_000);
  await pollFor(1, { module: observed("PRIM") });
  expect(await pollFor(610, { port: "ECONNREFUSED" })).toMatchObject([
    { kind: "serviceDown", data: { agoMs: 28_000 } },
  ]);
});

test("a closed port is an outage before any checker has noticed", async () => {
  const { pollFor } = createWatch("arp");
  await pollFor(1, { module: observed("PRIM") });
  expect(await pollFor(1, { port: "ECONNREFUSED" })).toMatchObject([
    { kind: "serviceDown", data: { isFailure: true } },
  ]);
});

test.each([
  ["a loopback listener behind a balancer", "none", 0, "ECONNREFUSED", null, "failed"],
  ["a loopback listener for local clients", "arp", 0, "ECONNREFUSED", null, "inconclusive"],
  ["a firewall that admits only clients", "none", 0, "ETIMEDOUT", null, "inconclusive"],
  ["a port that is newly blocked", "none", 1, "ETIMEDOUT", null, "failed"],
  ["a network partition", "none", 1, "ETIMEDOUT", "ETIMEDOUT", "inconclusive"],
])("a peer probe classifies %s", async (_, driver, openSeconds, port, link, outcome) => {
  const { watch, pollFor } = createWatch(driver);
  await pollFor(openSeconds, {});
  expect(await pollFor(2, { port, link })).toEqual([]);
  const events = await pollFor(5, {});
  expect(watch.facts).toMatchObject([{ target: "node2", outcome }]);
  events.push(...(await pollFor(1, { port: null, link: null })));
  expect(watch.facts).toMatchObject([{ outcome: "answered" }]);
  expect(events.map(({ kind }) => kind)).toEqual(
    outcome === "failed" ? ["probeFailed", "probeCleared"] : [],
  );
});

test("startcheck waits for the resync, reports a lasting failure, and reads the version", async () => {
  let module: Observed = { ...observed("SECOND"), isResyncing: true };
  let result = down("exited 1: invalid work_mem");
  let nowMs = 0;
  const check = new StartCheck({
    run: async () => result,
    observe: () => module,
    nowMs: () => nowMs,
    onChanged: () => undefined,
  });
  const problems = async (): Promise<string[]> => {
    nowMs += 60_000;
    await check.poll();
    return check.problems.map(({ text }) => text);
  };
  expect([await problems(), await problems()]).toEqual([[], []]);
  module = observed("SECOND");
  expect([await problems(), await problems()]).toEqual([[], [expect.stringContaining("work_mem")]]);
  result = up("version 15.4");
  expect([await problems(), check.version, check.recoveryMs]).toEqual([[], "15.4", undefined]);
  result = up("recovery 12 s version 15.4");
  expect([await problems(), check.version, check.recoveryMs]).toEqual([[], "15.4", 12_000]);
});

test.each([
  [1_000, 29],
  [60_000, 2],
])("a start check that takes %i ms runs %i times in ten minutes", async (durationMs, expected) => {
  let [nowMs, runs] = [0, 0];
  const check = new StartCheck({
    async run() {
      nowMs += durationMs;
      runs += 1;
      return up("");
    },
    observe: () => observed("PRIM"),
    nowMs: () => nowMs,
    onChanged: () => undefined,
  });
  for (; nowMs < 600_000; nowMs += 100) await check.poll();
  expect(runs).toBe(expected);
});

test("a start check that has passed is repeated after a change, a resync or an hour", async () => {
  let [nowMs, runs, result] = [0, 0, up("")];
  let [stamp, module] = ["a" as string | null, observed("SECOND")];
  const check = new StartCheck({
    async run() {
      runs += 1;
      return result;
    },
    inputStamp: async () => stamp,
    observe: () => module,
    nowMs: () => nowMs,
    onChanged: () => undefined,
  });
  const runsWithin = async (durationMs: number): Promise<number> => {
    const [before, endMs] = [runs, nowMs + durationMs];
    for (; nowMs < endMs; nowMs += 1_000) await check.poll();
    return runs - before;
  };
  expect([await runsWithin(3_600_000), await runsWithin(60_000)]).toEqual([1, 1]);
  stamp = "b";
  expect([await runsWithin(20_000), await runsWithin(60_000)]).toEqual([1, 0]);
  module = { ...module, isResyncing: true };
  check.onModuleChanged();
  module = observed("SECOND");
  expect(await runsWithin(60_000)).toBe(1);
  stamp = null;
  expect(await runsWithin(60_000)).toBe(3);
  [stamp, result] = ["c", down("exited 1")];
  expect([await runsWithin(20_000), check.problems.length]).toEqual([4, 1]);
});
