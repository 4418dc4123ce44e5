import { type ChildProcess, spawn } from "node:child_process";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type DurableState, freshDurableState } from "#model/quorum/durable-state.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { readProcess } from "../../../platform/proc/process-table.ts";
import type { Standing } from "../../../storage/engine-port.ts";
import { until } from "../../lifecycle/testing/test-module.ts";
import { FakeEngine } from "../testing/fake-engine.ts";
import { ModuleRig } from "../testing/module-rig.ts";

/** A new agent finds the data process and the application that the previous agent left running. */

let rig: ModuleRig;
let application: ChildProcess;
beforeEach(async () => {
  rig = new ModuleRig();
  const [file = "", ...args] = rig.files.containment.wrap(["sleep", "600"]);
  const env = { ...process.env, ...rig.files.containment.environment };
  application = spawn(file, args, { stdio: "ignore", env });
  await until(() => rig.files.containment.processIds().includes(application.pid ?? -1));
});
afterEach(async () => {
  application.kill("SIGKILL");
  await rig.close();
});

const MEMBERSHIP = { epoch: 3, historyId: "h1", inSync: ["node1", "node2"] } as const;
const ENGINE_STATE: Standing = {
  role: "primary",
  epoch: 3,
  isAttached: true,
  isPeerRequired: true,
};

function leaveSurvivor(o: {
  readonly standing?: Partial<Standing>;
  readonly durable?: Partial<DurableState>;
  readonly state: ModuleState;
  readonly to?: ModuleState;
}): FakeEngine {
  rig.store.write({
    ...freshDurableState("shop", "node1", "boot1", false),
    ...MEMBERSHIP,
    primary: "node1",
    copyHistoryId: "h1",
    isStartWanted: true,
    isStoppedCleanly: false,
    ...o.durable,
  });
  rig.record = {
    ...MEMBERSHIP,
    moduleId: "shop",
    storeId: "store1",
    primary: "node1",
    version: 7,
    grant: null,
    requests: [],
    isRecovering: false,
    reports: [],
  };
  rig.lifeCycle.write({ state: o.state, to: o.to ?? null });
  const engine = new FakeEngine("kept", rig.calls);
  const standing = { ...ENGINE_STATE, ...o.standing };
  rig.survivor = { engine, standing, port: 7410, dataIsComplete: true };
  return engine;
}

const isAlive = (): boolean =>
  !["Z", undefined].includes(readProcess(application.pid ?? -1)?.state);

/** Waits in real time: an accelerated clock would expire the node's timeouts. */
const waitFor = (condition: () => boolean): Promise<void> =>
  until(() => {
    rig.tick();
    return condition();
  });

test("a surviving primary stays fenced until it has a lease, then resumes without a restart", async () => {
  const engine = leaveSurvivor({ state: "PRIM" });
  rig.isWitnessUnreachable = true;
  await rig.module.start("asBefore");
  expect([rig.module.isFenced, rig.cell.isFenced, isAlive()]).toEqual([true, true, true]);
  rig.isWitnessUnreachable = false;
  await waitFor(() => !rig.module.isFenced);
  // The peer sends no heartbeats but is still attached, so it must acknowledge until the stream
  // breaks.
  await waitFor(() => rig.calls.includes("kept requirePeer 3"));
  expect(rig.cell.isLive(rig.nowMs())).toBe(true);
  engine.emit({ kind: "detached", epoch: 3, reason: "the stream broke" });
  await waitFor(() => rig.calls.includes("kept acknowledgeAlone 3"));
  expect(rig.calls.filter((call) => /serve|open|close/.test(call))).toEqual([]);
  await waitFor(() => rig.module.service.state === "ALONE");
  expect(isAlive()).toBe(true);
});

test.each<[string, Parameters<typeof leaveSurvivor>[0]]>([
  ["a script was running", { state: "ALONE", to: "PRIM" }],
  ["the application was not running", { state: "WAIT" }],
  ["the saved epoch is newer", { state: "PRIM", durable: { epoch: 4, primary: "node2" } }],
  ["the machine has rebooted", { state: "PRIM", durable: { bootId: "boot0" } }],
  ["an operator stopped the module", { state: "PRIM", durable: { isStartWanted: false } }],
])("the surviving processes are ended if %s", async (_condition, survivor) => {
  leaveSurvivor(survivor);
  // The previous agent's lease must be discarded.
  rig.cell.serve(3);
  rig.cell.setStandingVote(3);
  await rig.module.start("asBefore");
  expect(rig.calls[0]).toBe("kept close lazy");
  await until(() => !isAlive());
  expect(rig.cell.isLive(rig.nowMs())).toBe(false);
});
