import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { MirrorConfig } from "#model/module/config.ts";
import { assert } from "#model/shared/assert.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { incompleteMarker } from "../../storage/change-log/incomplete-marker.ts";
import type { ResyncProgress } from "../../storage/engine-port.ts";
import { moduleConfig } from "../lifecycle/testing/test-config.ts";
import { HostedMirror } from "./hosted-mirror.ts";
import { FakeEngine } from "./testing/fake-engine.ts";
import { IsolatedNode } from "./testing/isolated-node.ts";

let node: IsolatedNode;
let events: ModuleEvent[] = [];
let changes = 0;
const opened: HostedMirror[] = [];

beforeEach(() => {
  [events, changes] = [[], 0];
  node = new IsolatedNode();
});
afterEach(async () => {
  for (const mirror of opened.splice(0)) await mirror.close();
  node.remove();
});

function tryOpen(
  service: Partial<MirrorConfig["service"]> = {},
  bootId = "boot1",
  nodes = ["node1", "node2"],
) {
  const plain = moduleConfig({});
  const config = { ...plain, service: { ...plain.service, ...service } };
  assert(config.mode === "mirror", "the test configuration is a mirror");
  const folder = join(node.directory, "shop");
  node.scripts(folder, { start_prim: "exit 0", stop_prim: "exit 0" });
  return HostedMirror.open({
    ports: { ...node.ports, bootId },
    peering: node.peer.peering,
    installed: { moduleId: "shop", version: 3, sha256: "", config, folder, warnings: ["beware"] },
    config,
    folder,
    nodes,
    emit: (event) => events.push(event),
    onChanged: () => {
      changes += 1;
    },
    nowUnixMs: node.nowMs,
  });
}

function open(service?: Partial<MirrorConfig["service"]>, bootId?: string): HostedMirror {
  const result = tryOpen(service, bootId);
  if (!result.ok) throw new Error(result.error);
  opened.push(result.value);
  return result.value;
}

async function start(service?: Partial<MirrorConfig["service"]>, bootId?: string) {
  const mirror = open(service, bootId);
  await mirror.start();
  return mirror;
}

/** Starts the module with this node's copy chosen as the valid one. */
async function startAsPrimary(mirror: HostedMirror): Promise<void> {
  mirror.module.control.command({ kind: "start", dataFrom: "node1" });
  await waitFor(() => mirror.module.service.state === "ALONE");
}
const waitFor = (condition: () => boolean) =>
  expect
    .poll(
      () => {
        node.tick();
        return condition();
      },
      { timeout: 15_000, interval: 5 },
    )
    .toBe(true);
const texts = (kind: string) => events.filter((one) => one.kind === kind).map(({ text }) => text);

const progress = (phase: ResyncProgress["phase"], bytesChecked: number): ResyncProgress => ({
  phase,
  comparison: null,
  filesTotal: 10,
  filesChecked: 1,
  bytesTotal: 1000,
  bytesChecked,
  bytesSent: 0,
  bytesPerSecond: 99.6,
  secondsLeft: null,
});

describe("a hosted mirror's report", () => {
  test("shows a copy as half-written until an operator forces it to primary", async () => {
    const folder = join(node.directory, "shop");
    incompleteMarker(folder).set();
    // A corrupt quorum file marks the copy as outdated.
    writeFileSync(join(folder, "quorum.json"), "{");
    const mirror = open();
    const isHalfWritten = async () => (await mirror.report()).replication?.halfWritten;
    await mirror.start();
    expect(await isHalfWritten()).toBe(true);
    expect(mirror.module.problems.all.map(({ code }) => code)).toContain("noFallback");
    mirror.module.control.command({ kind: "start", dataFrom: null });
    mirror.module.control.command({
      kind: "forcePrimary",
      seenEpoch: 0,
      historyId: "new",
      by: "ann",
      reason: "the other burnt down",
      withoutWitness: false,
    });
    await waitFor(() => mirror.module.service.state === "ALONE");
    expect(await isHalfWritten()).toBe(false);
  });

  test("shows a resync's progress until the secondary is attached", async () => {
    const mirror = open();
    const resync = async () => (await mirror.report()).replication?.resync ?? null;
    expect(await resync()).toBeNull();
    const before = changes;
    mirror.onEngineEvent({ kind: "resyncProgress", progress: progress("counting", 0) });
    expect(await resync()).toEqual({
      kind: "full",
      phase: "comparing",
      doneBytes: 0,
      totalBytes: 1000,
      bytesPerSecond: 100,
    });
    mirror.onEngineEvent({ kind: "resyncProgress", progress: progress("catchingUp", 600) });
    expect(await resync()).toMatchObject({ phase: "copying", doneBytes: 600 });
    // Later passes check bytes again, so the figure is capped at the total.
    mirror.onEngineEvent({ kind: "resyncProgress", progress: progress("finalPass", 1200) });
    expect(await resync()).toMatchObject({ phase: "attaching", doneBytes: 1000 });
    expect(changes).toBe(before + 3);
    mirror.onEngineEvent({ kind: "attached", epoch: 1, attachmentId: "a" });
    expect(await resync()).toBeNull();
    expect(texts("resyncFinished")).toHaveLength(1);
  });

  test("drops a failed resync, whose cause is logged", async () => {
    const mirror = open();
    mirror.onEngineEvent({ kind: "resyncProgress", progress: progress("comparing", 600) });
    mirror.onEngineEvent({ kind: "resyncFailed", epoch: 1, reason: "the disk is full" });
    expect((await mirror.report()).replication?.resync).toBeNull();
    expect(texts("decided")).toEqual(["resync: the disk is full"]);
  });

  test("logs the process whose write to a secondary was refused", () => {
    const mirror = open();
    mirror.onEngineEvent({ kind: "writeRefused", process: "touch (812)", operation: "CREATE" });
    expect(texts("decided")).toEqual([expect.stringContaining("write by touch (812) refused")]);
  });

  test("includes the version, the warnings and the voter that granted the lease", async () => {
    const mirror = await start();
    expect(texts("configurationChanged")).toContain("beware");
    await startAsPrimary(mirror);
    const { configurationVersion, warnings, state, quorum } = await mirror.report();
    expect({ configurationVersion, warnings, state }).toEqual({
      configurationVersion: 3,
      warnings: ["beware"],
      state: "ALONE",
    });
    expect(quorum).toMatchObject({ epoch: 1, primary: "node1", grant: { voters: ["witness"] } });
  });
});

describe("a hosted mirror and its guard", () => {
  test("the guard has fence targets only while the module is serving", async () => {
    const mirror = await start();
    node.tick();
    expect(node.peer.fenceTargets.filter((targets) => targets !== null)).toEqual([]);
    await startAsPrimary(mirror);
    expect(node.peer.fenceTargets.at(-1)).toMatchObject({ addresses: [], mounts: [] });
    mirror.module.control.command({ kind: "stop" });
    await waitFor(() => mirror.isFullyStopped);
    expect(node.peer.fenceTargets.at(-1)).toBeNull();
  });

  // The guard kills an agent whose module appears to serve for a second without a lease.
  test("the fence targets are cleared before the unmount ends", async () => {
    const mirror = await start();
    await startAsPrimary(mirror);
    const { engine } = mirror.module.data;
    assert(engine instanceof FakeEngine, "an isolated node has no real engine");
    const unmounted = engine.hold("close");
    mirror.module.control.command({ kind: "stop" });
    await waitFor(() => !mirror.module.data.isOpen);
    const fenceTargets = node.peer.fenceTargets.at(-1);
    unmounted();
    expect(fenceTargets).toBeNull();
  });

  test("a closed mirror no longer updates the guard", async () => {
    const mirror = await start();
    await mirror.close();
    const updates = node.peer.fenceTargets.length;
    const before = changes;
    mirror.onChanged();
    expect(node.peer.fenceTargets).toHaveLength(updates);
    expect(changes).toBe(before);
  });

  test("the agent restarts if its mounts were removed, but not after another fault", () => {
    const mirror = open();
    mirror.onEngineEvent({ kind: "localFault", errno: ERRNO.EIO, detail: "a bad block" });
    expect(node.restartReasons).toEqual([]);
    mirror.onEngineEvent({ kind: "localFault", errno: ERRNO.ENODEV, detail: "no mount" });
    expect(node.restartReasons).toEqual(["shop: no mount"]);
  });
});

describe("a hosted mirror's start and stop", () => {
  test.each([
    { boot: "on", wasRunning: false, bootId: "boot2", isStarted: true },
    { boot: "off", wasRunning: true, bootId: "boot2", isStarted: false },
    { boot: "auto", wasRunning: true, bootId: "boot2", isStarted: true },
    { boot: "ignore", wasRunning: false, bootId: "boot2", isStarted: false },
    // After an agent restart without a reboot, the `boot` setting does not apply.
    { boot: "off", wasRunning: true, bootId: "boot1", isStarted: true },
    { boot: "on", wasRunning: false, bootId: "boot1", isStarted: false },
  ] as const)(
    "boot=$boot in $bootId, was running: $wasRunning, starts: $isStarted",
    async (scenario) => {
      const first = await start();
      if (scenario.wasRunning) first.module.control.command({ kind: "start", dataFrom: "node1" });
      await waitFor(() => first.module.control.isStartWanted === scenario.wasRunning);
      await first.close();
      const second = await start({ boot: scenario.boot }, scenario.bootId);
      expect(second.module.control.isStartWanted).toBe(scenario.isStarted);
      expect(await second.started).toBe(true);
    },
  );

  test("the module starts again after an agent shutdown, but not after an uninstall", async () => {
    const mirror = await start();
    await startAsPrimary(mirror);
    const ending = mirror.leave("agentEnds");
    await waitFor(() => mirror.isFullyStopped);
    await ending;
    const second = await start();
    expect(second.module.control.isStartWanted).toBe(true);
    const leaving = second.leave("uninstalled");
    await waitFor(() => second.isFullyStopped);
    await leaving;
    const third = await start();
    expect(third.module.control.isStartWanted).toBe(false);
  });

  test("onStopped calls back once, and immediately if the module is already stopped", async () => {
    const mirror = await start();
    let calls = 0;
    const call = () => {
      calls += 1;
    };
    mirror.onStopped(call);
    expect(calls).toBe(1);
    await startAsPrimary(mirror);
    mirror.onStopped(call);
    expect(calls).toBe(1);
    mirror.module.control.command({ kind: "stop" });
    await waitFor(() => mirror.isFullyStopped);
    mirror.onChanged();
    mirror.onChanged();
    expect(calls).toBe(2);
  });
});
