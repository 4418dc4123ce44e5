import { describe, expect, test } from "vitest";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import { ok } from "#model/shared/result.ts";
import { changeCluster } from "../../state/change-cluster.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { witnessRecord } from "../../testing/witness-record.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import { Incumbents } from "./incumbents.ts";

test("in a three-node cluster, only a node's mirror peer can confirm that the node is gone", async () => {
  const cp = memoryControlPlane();
  const nodes = ["node1", "node2", "backup"].map((id) => ({ id, addresses: {} }));
  await changeCluster(cp, "prod", () =>
    ok({
      createdAtMs: 1,
      settings: {
        id: "prod",
        networks: ["default"],
        nodes,
        timers: "default",
        addressDriver: "arp",
      },
      modules: [{ ...moduleEntry("shop"), nodes: ["backup", "node1"] }],
    }),
  );
  const incumbents = new Incumbents(cp);
  const run = {
    instanceId: "i",
    bootId: "b",
    startedBootMs: 0,
    machineId: null,
    generation: 0,
    hears: [],
  };
  await incumbents.admit("prod", "node2", run);
  expect(await incumbents.presenceReason("prod", "node1")).toContain("backup is also unreachable");
  await incumbents.admit("prod", "backup", run);
  expect(await incumbents.presenceReason("prod", "node1")).toBeNull();
});

const runOn = (machineId: string, more: Partial<AgentRun> = {}): AgentRun => ({
  instanceId: `agent-${machineId}`,
  bootId: `boot-${machineId}`,
  startedBootMs: 0,
  machineId,
  generation: 1,
  hears: [],
  ...more,
});

/** A mirror whose primary is node1. Both nodes were last heard a minute ago, on `old-NODE`. */
async function silentPair() {
  let nowMs = 1_000_000;
  const base = memoryControlPlane();
  const cp = { ...base, clock: { ...base.clock, nowMs: () => nowMs } };
  const names = ["node1", "node2"];
  const nodes = names.map((id) => ({ id, addresses: {} }));
  const settings = { id: "prod", networks: ["default"], nodes, addressDriver: "arp" };
  const modules = [{ ...moduleEntry("shop"), nodes: names }];
  await changeCluster(cp, "prod", () =>
    ok({ createdAtMs: 1, settings: { ...settings, timers: "default" }, modules }),
  );
  await witnessRows(cp.records).write("prod", "shop", 0, witnessRecord(1, "node1"));
  const incumbents = new Incumbents(cp);
  for (const node of names) await incumbents.admit("prod", node, runOn(`old-${node}`));
  nowMs += 60_000;
  const takeOver = async (node: string, run: AgentRun, stopped?: string): Promise<string> => {
    const taken = await incumbents.takeOver("prod", node, run, stopped);
    return taken.ok ? (taken.value.keepsData ? "kept" : "resynced") : taken.error.message;
  };
  return {
    takeOver,
    clean: (node: string, machine = `new-${node}`) =>
      takeOver(node, runOn(machine), `agent-old-${node}`),
    crashed: (node: string, machine = `new-${node}`) => takeOver(node, runOn(machine)),
    bootOriginal: async (node: string, hears: string[] = []) =>
      (
        await incumbents.admit(
          "prod",
          node,
          runOn(`old-${node}`, { instanceId: "next", bootId: "next", hears }),
        )
      ).ok,
    accept: async (node: string, machine = `new-${node}`) =>
      (await incumbents.accept("prod", node, machine)).ok,
    wait(ms = 15_000): void {
      nowMs += ms;
    },
  };
}

describe("new machine ids after a clean shutdown", () => {
  test("both nodes keep their data, and the originals and further clones are refused", async () => {
    const { clean, wait, bootOriginal } = await silentPair();
    for (const node of ["node1", "node2"]) expect(await clean(node)).toContain("stays off");
    wait();
    for (const node of ["node1", "node2"]) expect(await clean(node)).toBe("kept");
    expect(await bootOriginal("node1")).toBe(false);
    expect(await clean("node1", "clone")).toContain("already running");
  });

  test("one node keeps its data, also if it reboots before it has saved the answer", async () => {
    const { clean, wait, bootOriginal, takeOver } = await silentPair();
    await clean("node1");
    wait();
    await bootOriginal("node2");
    expect(await clean("node1")).toBe("kept");
    expect(await takeOver("node1", runOn("new-node1", { instanceId: "i", bootId: "b" }))).toBe(
      "kept",
    );
  });

  test("a boot of the original voids the record on the clone's disk", async () => {
    const { clean, wait, bootOriginal, accept } = await silentPair();
    await clean("node2");
    expect(await bootOriginal("node2")).toBe(true);
    expect(await clean("node2")).toContain("already running");
    expect(await accept("node2")).toBe(false);
    wait();
    await bootOriginal("node1");
    expect(await clean("node2")).toBe("resynced");
  });

  test("a clone is refused while the originals may serve without the control plane", async () => {
    const { clean, wait, bootOriginal, accept } = await silentPair();
    await clean("node1");
    wait();
    expect(await clean("node1")).toContain("node2 is also unreachable");
    await bootOriginal("node2", ["node1"]);
    expect(await clean("node1")).toContain("node2 receives its heartbeats");
    expect(await accept("node1")).toBe(false);
  });
});

describe("new machine ids after a crash", () => {
  test("one command accepts both nodes with their data, and no other machine", async () => {
    const { crashed, accept } = await silentPair();
    await crashed("node1");
    expect(await crashed("node2")).toMatch(/node accept node1=new-node1 node2=new-node2$/);
    expect(await accept("node1", "typo")).toBe(false);
    for (const node of ["node1", "node2"]) expect(await accept(node)).toBe(true);
    expect(await crashed("node1", "clone")).toContain("cannot verify");
    for (const node of ["node1", "node2"]) expect(await crashed(node)).toBe("kept");
    expect(await accept("node1")).toBe(true);
  });

  test("the last primary's copy is not discarded, and an unused acceptance ends", async () => {
    const { crashed, accept, bootOriginal, wait } = await silentPair();
    await crashed("node1");
    await accept("node1");
    wait(60_000);
    await bootOriginal("node2");
    expect(await crashed("node1")).toMatch(/last primary of shop.* accept node1=new-node1$/);
  });

  test("an accepted disk of an earlier generation is resynced", async () => {
    const { crashed, accept, wait } = await silentPair();
    for (const [machine, result] of [
      ["new-node1", "kept"],
      ["old-node1", "resynced"],
    ]) {
      await crashed("node1", machine);
      await accept("node1", machine);
      expect(await crashed("node1", machine)).toBe(result);
      wait();
    }
  });
});
