/** Fault scenarios C05 to C08 and C10: network partitions in one or both directions, and an unreachable control plane. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { other } from "../../lab/cluster.ts";
import { canStepClocks, stepClock } from "../../lab/wall-clock.ts";
import { stableProcesses } from "./observe-node.ts";
import { asExtra, type Scenario } from "./scenario.ts";
import { SHORT_WAIT_MS } from "./world.ts";

const IN_FLIGHT_MS = 300;

const fullCut: Scenario = {
  id: "C05",
  title:
    "a primary cut off from its peer acknowledges no write until the witness records the peer as out of sync",
  async run(world, primary) {
    const fromMs = Date.now();
    const mark = await world.mark();
    await world.expectNoFailover(primary, async () => {
      // The delay makes a premature acknowledgement visible.
      world.proxy.fault({ kind: "slow", delayMs: 300 });
      await world.lab.network.cut(primary, other(primary));
      const cutAtMs = Date.now();
      const recordedAtMs = await world.waitUntilRecordedAlone(primary);
      await world.clients.waitForAcks(5, SHORT_WAIT_MS);
      // Acknowledgements in flight at the cut may still arrive. Later ones need the witness's record.
      const early = world.clients.acksBetween(cutAtMs + IN_FLIGHT_MS, recordedAtMs - 1);
      expect(early).toEqual([]);
      world.recordMetric("C05", "longest silence", world.clients.longestSilenceMs(fromMs));
      world.proxy.fault({ kind: "none" });
      await world.lab.network.heal();
    });
    await world.waitUntilInSync();
    await world.expectDeltaResync(mark);
  },
};

const withoutWitness: Scenario = {
  id: "C06",
  title:
    "losing the control plane only raises an alarm, and a switchover requested on a node works",
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      await world.machine("control").kill();
      await sleep(shortOrLong(3_000, 3_600_000));
    });
    world.recordMetric("C06", "longest silence", world.clients.longestSilenceMs(fromMs));
    // A node decides without the control plane only once it considers it unreachable.
    const alarm = "the control plane is unreachable";
    const isLogged = async () => world.machine(primary).log("agent").includes(alarm);
    await world.timeUntil("an alarm", isLogged, 30_000);
    const result = await world
      .localAgent(primary)
      .command("ledger", { kind: "switchover", node: other(primary) });
    expect(result).toMatchObject({ outcome: "done" });
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    expect((await world.localModule(other(primary)))?.state).toMatch(/ALONE|PRIM/);
    await world.bootControl();
    await world.waitForFreshReports();
    expect(await world.waitUntilInSync()).toBe(other(primary));
  },
};

/**
 * The case where the control plane returns first is tested in witness-scenarios.ts. Here the isolated
 * secondary may have requested promotion, in which case the pair first agrees on a newer epoch.
 */
const witnessThenPeer: Scenario = {
  id: "C07",
  title:
    "a primary without control plane and secondary is fenced, and thaws when the secondary returns",
  async run(world, primary) {
    await world.machine("control").kill();
    const cutAtMs = Date.now();
    await world.isolate(other(primary));
    const fence = await world.waitUntilFenced(primary);
    expect((await world.localModule(primary))?.why).toContain("fenced: no quorum");
    world.recordMetric("C07", "last answer after", world.clients.lastAckMs() - cutAtMs);
    await sleep(shortOrLong(1_000, 20_000));
    await world.lab.network.heal();
    world.recordMetric("C07", "thawed after", await world.waitUntilThawed(fence));
    await world.bootControl();
    await world.waitForFreshReports();
    expect(await world.waitUntilInSync()).toBe(primary);
  },
};

const isolatedPrimary = (outcome: "is replaced" | "gives up"): Scenario => ({
  id: "C08",
  title: `an isolated primary fences itself despite a clock step, and ${outcome}`,
  async run(world, primary) {
    const epoch = await world.epoch();
    const cutAtMs = Date.now();
    await world.isolate(primary);
    // A lease based on the wall clock would now last another hour.
    if (canStepClocks) stepClock(world.machine(primary), -3600);
    const fence = await world.waitUntilFenced(primary);
    const hasFailedOver = async () => (await world.epoch()) === epoch + 1;
    await world.timeUntil(`${other(primary)} to take over`, hasFailedOver);
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    world.recordMetric("C08", "silence of the address", world.clients.longestSilenceMs(cutAtMs));
    if (outcome === "gives up") {
      // After giveUpAfter, the fenced node kills the application.
      const isGone = async () => stableProcesses(world.lab, primary).length === 0;
      const limitMs = 45_000;
      world.recordMetric("C08", "killed after", await world.timeUntil("the kill", isGone, limitMs));
    }
    if (canStepClocks) stepClock(world.machine(primary), 0);
    await world.lab.network.heal();
    await world.waitUntilInSync();
    // A write that the fence blocked must fail, and never appear to have succeeded.
    for (const call of fence.calls) {
      const code = await call.ended;
      if (call.name.includes("write")) expect(code, call.name).not.toBe(0);
    }
  },
});

/** A one-way cut must have the same effect as a cut in both directions. */
const oneWay = (isReversed: boolean): Scenario => ({
  id: "C10",
  title: `a link that is cut in ${isReversed ? "the other" : "one"} direction counts as cut, without flapping`,
  async run(world, primary) {
    const secondary = other(primary);
    const [first, last] = isReversed ? ["control", secondary] : [secondary, "control"];
    for (const [from, to] of [
      [first, primary],
      [primary, last],
    ] as const) {
      await world.waitUntilInSync();
      const isBetweenNodes = from !== "control" && to !== "control";
      const mark = await world.mark();
      const fromMs = Date.now();
      await world.expectNoFailover(primary, async () => {
        await world.lab.network.cut(from, to, { oneWay: true });
        if (isBetweenNodes) await world.waitUntilRecordedAlone(primary);
        else await sleep(shortOrLong(2_500, 30_000));
        await world.clients.waitForAcks(5, SHORT_WAIT_MS);
        await world.lab.network.heal();
      });
      const roles: Record<string, string> = { [primary]: "P", [secondary]: "S", control: "W" };
      const name = `longest silence, ${roles[from]} to ${roles[to]}`;
      world.recordMetric("C10", name, world.clients.longestSilenceMs(fromMs));
      // The secondary leaves and rejoins the in-sync set exactly once, or not at all.
      await world.waitUntilInSync();
      const changes = await world.eventsSince("inSyncChanged,epochChanged", mark);
      expect(changes.map(({ data }) => data?.["inSync"])).toEqual(
        isBetweenNodes ? [primary, "node1,node2"] : [],
      );
    }
  },
});

export const partitionScenarios: readonly Scenario[] = [
  fullCut,
  asExtra(withoutWitness),
  asExtra(witnessThenPeer),
  isolatedPrimary("is replaced"),
  asExtra(isolatedPrimary("gives up")),
  asExtra(oneWay(false)),
  asExtra(oneWay(true)),
];
