import { expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";
import type { ScenarioNode } from "../sim/testing/scenario-node.ts";
import { force } from "./force-command.ts";

/** A node has lost its peer and the witness, and an operator forces it. */

async function afterLossOf(lost: "a" | "b"): Promise<Scenario> {
  const w = await Scenario.inSync();
  w.cutWitness();
  w.node(lost).losePower();
  await w.runFor(10_000);
  return w;
}

async function forceAndServe(w: Scenario, node: ScenarioNode): Promise<void> {
  await w.runUntil("stranded", () => node.module.stranded?.lacksWitness === true, 20_000);
  const replica = node === w.a ? w.world.a.shop : w.world.b.shop;
  replica.sendCommand("force-primary", { withoutWitness: true });
  // Shorter than the time after which a fenced primary gives up by itself.
  await w.runUntil("serving", () => node.isServing(), 15_000);
  await w.runFor(2000);
  expect(node.module.stranded).toBeNull();
}

async function reboot(node: ScenarioNode): Promise<void> {
  node.losePower();
  await node.boot();
}

const SITUATIONS: Record<string, (w: Scenario, node: ScenarioNode) => Promise<unknown>> = {
  "at once": async () => undefined,
  "a minute later": (w) => w.runFor(60_000),
  "after its reboot": (_, node) => reboot(node),
  "after a restart of its agent": (_, node) => {
    node.killAgent();
    return node.boot();
  },
  "after a stop": (w, node) => {
    node.command({ kind: "stop" });
    return w.runFor(5000);
  },
  "again after a reboot": (w, node) => forceAndServe(w, node).then(() => reboot(node)),
};

for (const [situation, prepare] of Object.entries(SITUATIONS)) {
  test.each([
    ["primary", "witness"],
    ["primary", "peer"],
    ["secondary", "witness"],
    ["secondary", "peer"],
  ])(`a %s forced ${situation} stays primary if the %s returns first`, async (role, first) => {
    const [survivor, lost] = role === "primary" ? (["a", "b"] as const) : (["b", "a"] as const);
    const w = await afterLossOf(lost);
    const node = w.node(survivor);
    await prepare(w, node);
    await forceAndServe(w, node);
    const { kills } = node;
    const returns = [async () => w.heal(), () => w.node(lost).boot()];
    for (const step of first === "witness" ? returns : returns.toReversed()) {
      await step();
      await w.runFor(15_000);
      expect(node.isServing()).toBe(true);
    }
    await w.runUntilInSync();
    expect([w.record?.primary, node.kills]).toEqual([survivor, kills]);
  });
}

test("a fenced primary refuses a force that needs the witness, and names the option", async () => {
  const w = await afterLossOf("b");
  w.a.command(force(1));
  expect(w.a.log).toContain("with --local and --without-witness");
  expect(w.a.isFenced).toBe(true);
});

test("a force without the witness does not disturb a primary that has quorum", async () => {
  const w = await Scenario.inSync();
  const { kills } = w.a;
  w.world.a.shop.sendCommand("force-primary", { withoutWitness: true });
  await w.runFor(5000);
  expect([w.isInSync(), w.record?.epoch, w.a.kills]).toEqual([true, 1, kills]);
});

test("a pair without the witness is not stranded", async () => {
  const w = await Scenario.inSync();
  w.cutWitness();
  await w.runFor(40_000);
  expect(w.nodes.map(({ module }) => module.stranded)).toEqual([null, null]);
});

test("an outdated copy is stranded only once the primary stops renewing its lease", async () => {
  const w = await Scenario.inSync();
  w.cutPair();
  await w.runFor(30_000);
  expect(w.nodes.map(({ module }) => module.stranded)).toEqual([null, null]);
  w.a.losePower();
  await w.runFor(15_000);
  expect(w.b.module.stranded).toMatchObject({ lacksWitness: false });
});
