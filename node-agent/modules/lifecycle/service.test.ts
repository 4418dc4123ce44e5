import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { ProcConfig } from "#model/module/config.ts";
import type { RejoinStep } from "#model/quorum/node/role-summary.ts";
import { MIRROR } from "#model/testing/samples.ts";
import { readProcess, signal } from "../../platform/proc/process-table.ts";
import { systemTimers } from "../../platform/timers.ts";
import { Service } from "./service.ts";
import type { ServiceEvent } from "./service-events.ts";
import { hostParts } from "./service-parts.ts";
import { moduleConfig, procConfig } from "./testing/test-config.ts";
import { TestModule, USER, until } from "./testing/test-module.ts";

/** Tests a service that is wired as in the agent, with real scripts and processes. */
let module: TestModule;
let service: Service | null;
let events: ServiceEvent[];
let isInMaintenance = false;
let hasSuccessor = false;
let rejoinStep: RejoinStep | null;
beforeEach(() => {
  rejoinStep = null;
  module = new TestModule();
  [service, events, isInMaintenance, hasSuccessor] = [null, [], false, false];
});
afterEach(async () => {
  service?.close();
  await module.close();
});

/** Unique to this run, so that the process checker matches no other test's `sleep`. */
const seconds = `91${process.pid}`;
const PROC = { ...procConfig("sleep"), argRegex: `^sleep ${seconds}$` };
const MAXLOOP = { service: { ...MIRROR.service, maxLoop: 3 } };

function open(
  action: ProcConfig["action"],
  overrides: Parameters<typeof moduleConfig>[0] = {},
  speed = 1,
): Service {
  service = new Service({
    parts: {
      ...hostParts({
        moduleId: "shop",
        nodeId: "node1",
        config: moduleConfig({ errd: { pollMs: 20, procs: [{ ...PROC, action }] }, ...overrides }),
        directories: module.directories,
        containment: module.containment,
        mountPoints: [],
        sparedProcessIds: () => [],
        areAddressesMovedByArp: false,
        nowUnixMs: () => performance.now(),
      }),
      timers: { after: (delayMs, then) => systemTimers.after(delayMs / speed, then) },
    },
    beforeServing: async () => true,
    isInMaintenance: () => isInMaintenance,
    hasSuccessor: () => hasSuccessor,
    rejoinStep: () => rejoinStep,
    save: () => undefined,
    onEvent: (event) => events.push(event),
  });
  return service;
}

const applications = (): readonly number[] =>
  module.containment.processIds().filter((id) => readProcess(id)?.command === "sleep");
const isUp = (): boolean => service?.checks.facts()[0]?.value === "up";
/** "acted" is an action that the service ran; "asked" is a role change that it requested. */
const reasons = (kind: ServiceEvent["kind"]): readonly string[] =>
  events.flatMap((event) => (event.kind === kind && "reason" in event ? [event.reason] : []));

async function startApplication(started: Service): Promise<number> {
  // Waits for the exec, so that the first check cannot fall between the fork and the exec.
  const isExecuted = 'until [ "$(cat /proc/$!/comm)" = sleep ]; do :; done';
  module.script("start_prim", `record start_prim; setsid sleep ${seconds} & ${isExecuted}`);
  started.setTarget("PRIM", "start");
  await until(isUp);
  return applications()[0] ?? -1;
}

test("with maxloop, an application that dies at every start is stopped after the third restart", async () => {
  module.script("start_prim", "record start_prim");
  open({ kind: "restart" }, MAXLOOP).setTarget("PRIM", "start");
  await until(() => reasons("asked").length > 0);
  expect(reasons("asked")).toEqual([expect.stringContaining("restart limit reached")]);
  expect(module.recorded()).toHaveLength(4);
});

test("without maxloop, the last node keeps restarting, and hands over once a secondary is ready", async () => {
  module.script("start_prim", "record start_prim");
  const started = open({ kind: "restart" }, {}, 20);
  started.setTarget("ALONE", "start");
  await until(() => module.recorded().length === 5 && started.application.status.kind === "failed");
  const problems = started.application.problems({ moduleId: "shop", nodeId: "node1" });
  expect([reasons("asked"), problems[0]?.text]).toEqual([[], expect.stringContaining("retrying")]);
  hasSuccessor = true;
  await until(() => reasons("asked").length > 0);
  expect(events).toContainEqual(expect.objectContaining({ kind: "asked", action: "stopstart" }));
  expect(started.application.stopCause).toBe(null);
});

test.each(["stopstart", "stop"] as const)(
  "a delayed %s is dropped when its checker recovers",
  async (kind) => {
    const when = {
      kind: "equal",
      left: { kind: "resource", resource: { scope: "local", class: "custom", id: "app" } },
      right: { kind: "state", state: "down" },
    } as const;
    const failover = {
      extendsDefaults: true,
      periodMs: 1_000,
      handleTimeMs: 0,
      text: "",
      hasLua: false,
      rules: [{ label: "app", when, action: { kind } }],
    };
    rejoinStep = "resyncing";
    const started = open({ kind: "restart" }, { failover }, 20);
    await startApplication(started);
    started.checks.set("custom.app", { status: "down", detail: "" });
    expect(started.actions.isStopPending).toBe(true);
    started.checks.set("custom.app", { status: "up", detail: "" });
    [rejoinStep, hasSuccessor] = [null, true];
    await until(() => !started.actions.isStopPending);
    expect([reasons("asked"), reasons("acted")]).toEqual([[], []]);
  },
);

// A primary is PRIM from the end of the resync, before its secondary may take over.
test.each(["ALONE", "PRIM"] as const)(
  "with startfailure, a failed start in %s is not restarted and waits for the secondary",
  async (state) => {
    module.script("start_prim", "record start_prim; exit 5");
    const user = { ...USER, startFailure: "stopstart" } as const;
    const started = open({ kind: "restart" }, { user });
    started.setTarget(state, "start");
    await until(() => started.checks.facts()[0]?.value === "down");
    // The monitor decides once per second.
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    expect([reasons("acted"), reasons("asked")]).toEqual([[], []]);
    hasSuccessor = true;
    await until(() => reasons("asked").length > 0);
    expect(reasons("asked")).toEqual([expect.stringMatching(/stopstart \(1 of 3\).*exited 5/)]);
    expect(module.recorded()).toEqual(["start_prim"]);
  },
);

test.each([
  ["stopstart", "restart"],
  ["stopstart", "stopstart"],
  ["noaction", "stopstart"],
] as const)(
  "startfailure=%s and a checker's %s outlast a long resync without using up maxloop",
  async (startFailure, kind) => {
    module.script("start_prim", "record start_prim; exit 5");
    rejoinStep = "resyncing";
    open({ kind }, { user: { ...USER, startFailure } }, 500).setTarget("ALONE", "start");
    await until(() => module.recorded().length > 5 || reasons("asked").length > 0);
    expect(reasons("asked")).toEqual([]);
    [rejoinStep, hasSuccessor] = [null, true];
    await until(() => reasons("asked").length > 0);
    expect(reasons("asked")[0]).toContain("stopstart (1 of 3)");
  },
);

test("the restart limit stops a primary only after its secondary's resync", async () => {
  module.script("start_prim", "record start_prim");
  rejoinStep = "resyncing";
  const started = open({ kind: "restart" }, MAXLOOP, 500);
  started.setTarget("ALONE", "start");
  await until(() => started.actions.isStopPending || reasons("asked").length > 0);
  expect(reasons("asked")).toEqual([]);
  rejoinStep = null;
  await until(() => reasons("asked").length > 0);
  expect(reasons("asked")[0]).toContain("restart limit reached");
  expect(module.recorded()).toHaveLength(4);
});

test("if the secondary never begins its resync, a stopstart proceeds after one restart", async () => {
  module.script("start_prim", "record start_prim");
  rejoinStep = "connecting";
  open({ kind: "stopstart" }, {}, 500).setTarget("ALONE", "start");
  await until(() => reasons("asked").length > 0);
  expect(module.recorded()).toHaveLength(2);
});

test("in maintenance a dead application is reported once, and is restarted afterwards", async () => {
  const started = open({ kind: "restart" });
  isInMaintenance = true;
  signal(await startApplication(started), "SIGKILL");
  await until(() => reasons("heldBack").length > 0);
  // Ten polls pass in this time.
  await new Promise((resolve) => setTimeout(resolve, 200));
  expect(reasons("heldBack")).toEqual([expect.stringContaining("restart (1 of 3)")]);
  expect([applications(), reasons("acted")]).toEqual([[], []]);
  isInMaintenance = false;
  await until(isUp);
  expect(reasons("acted")).toEqual([expect.stringContaining("restart (1 of 3)")]);
});

test("checkers do not run during a restart that takes longer than a poll", async () => {
  const started = open({ kind: "restart" });
  signal(await startApplication(started), "SIGKILL");
  const wait = 'until [ -e "$SAFEUSERVAR/go" ]; do sleep 0.01; done';
  module.script("start_prim", `record again; ${wait}; setsid sleep ${seconds} & :`);
  await until(() => module.recorded().includes("again"));
  // Five polls would pass in this time, if any were made.
  await new Promise((resolve) => setTimeout(resolve, 100));
  expect(started.checks.facts()).toEqual([]);
  writeFileSync(join(module.logs, "go"), "");
  await until(isUp);
  expect(reasons("acted").length).toBeLessThanOrEqual(2);
});

test("a module's handler runs first, and its failure requests a stopstart", async () => {
  module.script("start_prim", "record start_prim");
  module.script("repair", "record repair; exit 1");
  open({ kind: "handler", executable: "repair" }).setTarget("PRIM", "start");
  await until(() => reasons("asked").length > 0);
  expect(events).toContainEqual(expect.objectContaining({ kind: "asked", action: "stopstart" }));
  expect(module.recorded().slice(0, 2)).toEqual(["start_prim", "repair"]);
});

test("a thaw during a freeze leaves no process frozen", async () => {
  const started = open({ kind: "restart" });
  const application = await startApplication(started);
  for (let round = 0; round < 3; round += 1) {
    const freezing = started.freeze();
    await started.thaw();
    await freezing;
  }
  await until(() => !["T", "t"].includes(readProcess(application)?.state ?? "T"));
  expect(applications()).toEqual([application]);
});

test("a frozen application that has lost its role is killed and not restarted", async () => {
  const started = open({ kind: "restart" });
  await startApplication(started);
  module.script("stop_prim", 'record stop_prim "$1"');
  await started.freeze();
  await started.kill("WAIT");
  await until(() => started.state === "WAIT" && !started.view.runsScripts);
  expect(applications()).toEqual([]);
  expect(module.recorded()).toEqual(["start_prim", "stop_prim PRIM"]);
});
