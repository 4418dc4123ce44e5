import { describe, expect, test } from "vitest";
import { runCommand } from "../../../node-agent/modules/mirror/commands/run-command.ts";
import { Scenario } from "../sim/testing/scenario.ts";
import type { ScenarioNode } from "../sim/testing/scenario-node.ts";
import { force } from "./force-command.ts";

async function serve(w: Scenario, node: ScenarioNode): Promise<void> {
  await w.runUntil(`${node.id} serves`, () => node.isServing());
  await w.runFor(5000);
}

/** a and the witness have failed, and b serves by force. Both can return without reaching b. */
async function forced(wasAlone = false): Promise<Scenario> {
  const w = await Scenario.inSync();
  w.isolate("b");
  if (wasAlone) await w.runUntil("alone", () => w.a.acksAlone);
  w.a.losePower();
  await w.runFor(8000);
  w.b.command(force(1, true));
  await serve(w, w.b);
  return w;
}

async function bootAlone(w: Scenario): Promise<void> {
  await w.a.boot();
  await serve(w, w.a);
}

async function expectKept(w: Scenario, node: ScenarioNode): Promise<void> {
  const { kills } = node;
  w.heal();
  await w.runUntilInSync();
  expect([w.leader(), node.kills]).toEqual([node.id, kills]);
}

async function expectPreserved(w: Scenario, node: ScenarioNode): Promise<void> {
  const { disk, peer } = node.replica;
  await w.runUntil("diverged", () => node.reason.includes("diverged"));
  const digest = disk.tree.digest();
  await w.runFor(20_000);
  node.killAgent();
  await node.boot();
  await w.runFor(20_000);
  expect([disk.tree.digest(), node.isServing(), peer.acceptsCalls]).toEqual([digest, false, true]);
  for (const { module } of w.nodes) {
    expect(module.divergence?.preserved.nodeId).toBe(node.id);
    expect(module.divergence?.preserved.writes?.[0]).toBeGreaterThan(0);
    expect(module.divergence?.other.writes?.[0]).toBeGreaterThan(0);
  }
}

const STATE_LOSSES = ["damaged quorum file", "replaced machine"] as const;

function loseState(node: ScenarioNode, loss: (typeof STATE_LOSSES)[number]): void {
  node.losePower();
  if (loss === "replaced machine") node.replica.node.replaceMachine();
  else node.replica.disk.damageQuorum();
}

/** A damaged quorum file no longer shows that the module was started. */
async function bootAndStart(w: Scenario, node: ScenarioNode): Promise<void> {
  await node.boot();
  await w.runFor(1000);
  node.command({ kind: "start", dataFrom: null });
}

describe("a forced primary keeps serving", () => {
  test.each([
    ["its peer", ["a>b", "b>a"]],
    ["the witness", ["W>b", "b>W"]],
  ] as const)(
    "if it first reaches %s, after two lone boots of the old primary",
    async (_, links) => {
      const w = await forced();
      await bootAlone(w);
      w.a.losePower();
      await bootAlone(w);
      expect(w.record?.epoch).toBeGreaterThan(100);
      w.reconnect(...links);
      await w.runUntil("a is deposed", () => !w.a.isServing(), 8000);
      await w.runFor(5000);
      expect([w.b.isServing(), w.b.kills]).toEqual([true, 0]);
      await expectKept(w, w.b);
    },
  );

  test.each([true, false])(
    "if the witness was restored (to an empty store: %s)",
    async (isEmpty) => {
      const w = await forced();
      await bootAlone(w);
      w.world.controlPlane.store.takeBackup();
      w.world.controlPlane.restoreStore(isEmpty);
      await w.runFor(5000);
      await expectKept(w, w.b);
    },
  );

  test("after a reboot, if the witness had granted its own promotion unheard", async () => {
    const w = await Scenario.inSync();
    await w.runFor(21_000);
    w.loseReplies(1);
    w.a.losePower();
    await w.runUntil("granted", () => w.record?.primary === "b");
    w.cutWitness();
    w.b.command(force(1, true));
    await serve(w, w.b);
    w.b.losePower();
    w.heal();
    await w.b.boot();
    await serve(w, w.b);
    expect(w.record?.historyId).toBe("forced-1");
  });

  test("if the old primary's request is granted after that node has heard of the force", async () => {
    const w = await forced();
    await w.a.boot();
    await w.runFor(5000);
    w.cut("W>a");
    await w.runUntil("granted", () => (w.record?.epoch ?? 0) > 100);
    w.reconnect("a>b", "b>a");
    await w.runUntil("a has heard of the force", () => w.a.durable?.epoch === 2);
    w.cutPair();
    w.reconnect("W>a");
    await serve(w, w.a);
    expect(w.a.published?.replaces).toBeUndefined();
    w.reconnect("a>b", "b>a");
    await w.runFor(5000);
    await expectKept(w, w.b);
  });

  test("if it was forced again after a reboot", async () => {
    const w = await forced();
    w.b.losePower();
    await w.b.boot();
    await w.runFor(5000);
    w.b.command({ ...force(2, true), historyId: "again" });
    await serve(w, w.b);
    await bootAlone(w);
    await expectKept(w, w.b);
  });
});

describe.each([
  ["began a higher epoch", false],
  ["resumed a lower epoch", true],
])("the forced node was down, and the old primary %s", (_, wasAlone) => {
  test.each([
    ["off", "full-resync", "a"],
    ["off", "force-primary", "b"],
    ["stopped", "force-primary", "b"],
  ] as const)(
    "a node that was %s is preserved, until %s keeps the history of %s",
    async (how, command, kept) => {
      const w = await forced(wasAlone);
      if (how === "off") w.b.losePower();
      else w.b.command({ kind: "stop" });
      await bootAlone(w);
      w.heal();
      await w.runFor(5000);
      if (how === "off") await w.b.boot();
      else w.b.command({ kind: "start", dataFrom: null });
      await expectPreserved(w, w.b);
      w.b.replica.sendCommand(command);
      await expectKept(w, w.node(kept));
    },
  );

  test("the force still applies if the old primary has written nothing", async () => {
    const w = await forced(wasAlone);
    w.b.losePower();
    w.stopWriting();
    await bootAlone(w);
    w.heal();
    await w.b.boot();
    await expectKept(w, w.b);
  });

  test("the force does not resume if a replaced machine has reset the count of writes", async () => {
    const w = await forced(wasAlone);
    w.b.losePower();
    await bootAlone(w);
    w.stopWriting();
    await w.runFor(2000);
    loseState(w.a, "replaced machine");
    // As on a file system without extended attributes.
    w.a.replica.disk.loneCopy = null;
    await bootAlone(w);
    w.heal();
    await w.b.boot();
    await w.runFor(30_000);
    const { divergence } = w.b.module;
    expect([w.leader(), divergence?.preserved.nodeId]).toEqual(["a", "b"]);
    expect(divergence?.other.writes).toBeNull();
  });
});

test("a force does not resume against an old primary that has lost its quorum file", async () => {
  const w = await forced();
  w.allowWaiting();
  w.b.losePower();
  await bootAlone(w);
  loseState(w.a, "damaged quorum file");
  await bootAndStart(w, w.a);
  await w.runFor(5000);
  w.heal();
  await w.b.boot();
  await w.runFor(30_000);
  expect([w.leader(), w.b.module.divergence?.preserved.nodeId]).toEqual([null, "b"]);
});

describe.each(STATE_LOSSES)("after a %s", (loss) => {
  test.each([
    ["full-resync", "a"],
    ["force-primary", "b"],
  ] as const)(
    "an unrecorded force is preserved, until %s keeps the history of %s",
    async (command, kept) => {
      const w = await forced();
      loseState(w.b, loss);
      await bootAlone(w);
      w.heal();
      await bootAndStart(w, w.b);
      await expectPreserved(w, w.b);
      w.b.replica.sendCommand(command);
      await expectKept(w, w.node(kept));
      expect(w.nodes.map(({ replica }) => replica.disk.loneCopy)).toEqual([null, null]);
    },
  );

  test("the old primary is preserved if an interrupted force resumes", async () => {
    const w = await forced(true);
    w.b.losePower();
    await bootAlone(w);
    loseState(w.a, loss);
    w.heal();
    await w.b.boot();
    await serve(w, w.b);
    await bootAndStart(w, w.a);
    await expectPreserved(w, w.a);
  });

  test("a diverged copy stays preserved", async () => {
    const w = await forced();
    w.b.losePower();
    await bootAlone(w);
    w.heal();
    await w.b.boot();
    await w.runFor(5000);
    loseState(w.b, loss);
    await bootAndStart(w, w.b);
    await expectPreserved(w, w.b);
  });

  test.each(["a", "b"])("%s rejoins by itself once the pair has been in sync again", async (id) => {
    const w = await forced();
    await w.a.boot();
    await expectKept(w, w.b);
    loseState(w.node(id), loss);
    await w.runFor(15_000);
    await bootAndStart(w, w.node(id));
    await w.runUntilInSync();
  });
});

test("a diverged copy is not given up while the other one is unreachable", async () => {
  const w = await forced();
  w.b.losePower();
  await bootAlone(w);
  w.a.losePower();
  w.heal();
  await w.b.boot();
  await w.runUntil("diverged", () => w.b.reason.includes("diverged"));
  w.b.replica.sendCommand("full-resync");
  await w.runFor(1000);
  expect(w.b.log).toContain("resync refused: a is unreachable");
  await w.a.boot();
  await expectPreserved(w, w.b);
});

describe("an operator has yet to choose between two histories", () => {
  async function diverged(): Promise<Scenario> {
    const w = await forced();
    w.b.losePower();
    await bootAlone(w);
    w.heal();
    await w.b.boot();
    await w.runUntil("diverged", () => w.b.reason.includes("diverged"));
    await w.runFor(5000);
    return w;
  }

  test("the serving history stays in service if its machine is replaced", async () => {
    const w = await diverged();
    w.a.losePower();
    w.world.a.replaceMachine();
    await w.a.boot();
    await w.runFor(40_000);
    expect([w.a.isServing(), w.b.isServing()]).toEqual([true, false]);
    await expectPreserved(w, w.b);
  });

  test("neither copy is overwritten if the serving node loses its quorum file", async () => {
    const w = await diverged();
    w.allowWaiting();
    w.a.killAgent();
    w.a.replica.disk.damageQuorum();
    await w.a.boot();
    await w.runFor(40_000);
    expect([w.b.isServing(), w.b.module.divergence?.preserved.nodeId]).toEqual([false, "b"]);
    w.a.replica.sendCommand("force-primary");
    await serve(w, w.a);
    await expectPreserved(w, w.b);
  });

  test("a start with --discard is refused while the other copy is not served", async () => {
    const w = await diverged();
    w.a.command({ kind: "stop" });
    await w.runFor(10_000);
    const command = { id: "c", operationId: "c", moduleId: "shop", actor: "person:ann" };
    const aside = { discard: "b" };
    const { hosted } = w.b.replica;
    const result = runCommand({ ...command, kind: "start", remainingMs: 5000, aside }, hosted);
    await w.runFor(10_000);
    expect(await result).toMatchObject({
      outcome: "refused",
      text: expect.stringContaining("may be the only copy"),
    });
  });
});

test.each([
  ["full-resync", "a"],
  ["force-primary", "b"],
] as const)(
  "if both nodes were forced, one serves until %s keeps the history of %s",
  async (command, kept) => {
    const w = await forced();
    w.cutWitness();
    await w.a.boot();
    await w.runFor(5000);
    w.a.command({ ...force(1, true), historyId: "other" });
    await serve(w, w.a);
    w.reconnect("a>b", "b>a");
    await expectPreserved(w, w.b);
    w.b.replica.sendCommand(command);
    await w.runFor(10_000);
    expect(w.leader()).toBe(kept);
    await expectKept(w, w.node(kept));
  },
);

test("a copy named by --data-from at a new witness is not deposed by an older, higher epoch", async () => {
  const w = await Scenario.inSync();
  w.a.losePower();
  await serve(w, w.b);
  w.b.losePower();
  w.allowWaiting();
  w.world.a.replaceDisk();
  w.world.controlPlane.restoreStore(true);
  w.world.shop.waiveMissingWrites("a", "all", "is named as the good copy");
  // Two voters have lost their state, so epoch 1 is used again.
  w.world.shop.majority.exempt("a", 1);
  await w.a.boot();
  w.a.command({ kind: "start", dataFrom: "a" });
  await serve(w, w.a);
  await w.b.boot();
  await expectKept(w, w.a);
});

describe("a primary serves alone on a lent vote", () => {
  async function onLoan(): Promise<Scenario> {
    const w = await Scenario.inSync({ tieBreakerAfterMs: 4000 });
    w.cutWitness();
    await w.runUntil("lent", () => w.a.reason.includes("tie-breaker"));
    w.cutPair();
    await w.runFor(10_000);
    w.reconnect("b>W", "W>b");
    return w;
  }

  test("the lender's force is refused while the primary reaches the witness", async () => {
    const w = await onLoan();
    w.reconnect("a>W", "W>a");
    await w.runFor(30_000);
    w.b.command(force(1));
    await w.runFor(10_000);
    expect(w.b.log).toContain("a still holds a lease");
    await expectKept(w, w.a);
  });

  test("otherwise the force warns, and the primary's copy is preserved", async () => {
    const w = await onLoan();
    w.b.command(force(1));
    await serve(w, w.b);
    expect(w.b.log).toContain("may still be serving");
    w.heal();
    await expectPreserved(w, w.a);
  });
});
