/** Fault scenarios with frozen machines (C03, C04), clock steps (C34) and stalled threads. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { shortOrLong } from "#model/testing/length.ts";
import { type AgentThread, stallThread } from "../../lab/agent-process.ts";
import { type NodeName, other } from "../../lab/cluster.ts";
import { stepClock } from "../../lab/wall-clock.ts";
import { asExtra, type Scenario } from "./scenario.ts";
import { SHORT_WAIT_MS, type World } from "./world.ts";

const HOUR_SECONDS = 3600;

/** After a longer freeze, a takeover by the other node is correct. */
const TOLERATED_FREEZE_MS_MAX = 1_500;

const shortFreezes: Scenario = {
  id: "C03",
  title: "a primary frozen for 0.5 or 1 s stays primary",
  async run(world, primary) {
    for (let round = 1; round <= shortOrLong(1, 25); round += 1) {
      for (const durationMs of [500, 1_000]) {
        const fromMs = Date.now();
        await world.expectNoFailover(primary, async () => {
          return (await world.freezeFor([primary], durationMs)) < TOLERATED_FREEZE_MS_MAX;
        });
        const name = `longest silence around ${durationMs} ms`;
        world.recordMetric("C03", name, world.clients.longestSilenceMs(fromMs));
      }
    }
  },
};

/** Reads a replicated file in a loop, and logs the time of each successful read. */
const READER = `while [ ! -e /run/reads.end ]; do
  head -c 1 /srv/data/ledger > /dev/null && date +%s%3N >> /run/reads
done; rm -f /run/reads /run/reads.end`;

const readTimes = (world: World, node: NodeName): readonly number[] => {
  const path = world.machine(node).path("/run/reads");
  return existsSync(path) ? readFileSync(path, "utf8").trim().split("\n").map(Number) : [];
};

/** The lease expires during the freeze, so no read is answered even before the agent has fenced. */
const expiredWhileFrozen: Scenario = {
  id: "expired lease",
  title: "a primary whose lease expired while it was frozen answers nothing until it has a new one",
  async run(world, primary) {
    const machine = world.machine(primary);
    const secondary = world.machine(other(primary));
    const reading = machine.exec(["sh", "-c", READER], { limitMs: 120_000 });
    await world.timeUntil("reads", async () => readTimes(world, primary).length > 10);
    await world.expectNoFailover(primary, async () => {
      // The secondary is frozen too, or it would take over.
      secondary.freeze();
      machine.freeze();
      await world.isolate(primary);
      await sleep(TIMER_PROFILES.default.peerLeaseMs);
      const thawedAtMs = Date.now();
      machine.thaw();
      await sleep(400);
      const untilMs = Date.now();
      await world.lab.network.heal();
      secondary.thaw();
      const reads = readTimes(world, primary).filter((at) => at >= thawedAtMs && at < untilMs);
      // One read may have completed before the freeze and been logged after it.
      expect(reads.length).toBeLessThanOrEqual(1);
    });
    writeFileSync(machine.path("/run/reads.end"), "");
    await reading;
  },
};

const stalled = (thread: AgentThread, durationMs: number): Scenario => ({
  id: `stall ${thread}`,
  title: `a ${thread} thread that stalls for ${durationMs / 1000} s changes no role`,
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      const stalledMs = await stallThread(world.machine(primary), thread, durationMs);
      expect(stalledMs).toBeGreaterThanOrEqual(durationMs);
    });
    world.recordMetric(
      `stall ${thread}`,
      "longest silence",
      world.clients.longestSilenceMs(fromMs),
    );
  },
});

const BUSY_PROGRAMS = 4;

/** The lab's nodes share the host's CPUs, so both are overloaded. */
export const busy: Scenario = {
  id: "busy",
  title: "saturating every CPU changes no role",
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      const seconds = shortOrLong(8, 120);
      const limitMs = 2 * seconds * 1000 + SHORT_WAIT_MS;
      const loops = `for n in $(seq ${BUSY_PROGRAMS}); do timeout ${seconds} sh -c 'while :; do :; done' & done; wait`;
      await Promise.all(
        [primary, other(primary)].map((node) =>
          world.machine(node).exec(["sh", "-c", loops], { limitMs }),
        ),
      );
    });
    world.recordMetric("busy", "longest silence", world.clients.longestSilenceMs(fromMs));
  },
};

const frozenPrimary = (durationMs: number): Scenario => ({
  id: "C04",
  title: `a primary frozen for ${durationMs / 1000} s is replaced, and accepts no write when it resumes`,
  async run(world, primary) {
    const epoch = await world.epoch();
    const machine = world.machine(primary);
    const successor = other(primary);
    const frozenAtMs = Date.now();
    machine.freeze();
    await world.timeUntil(
      `${successor} to take over`,
      async () => (await world.epoch()) === epoch + 1,
    );
    world.recordMetric("C04", "decided", Date.now() - frozenAtMs);
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    world.recordMetric("C04", "silence of the address", world.clients.longestSilenceMs(frozenAtMs));
    await sleep(Math.max(0, frozenAtMs + durationMs - Date.now()));
    const thawedAtMs = Date.now();
    machine.thaw();
    await world.timeUntil(
      "the old address to leave",
      async () => !(await world.observe(primary)).hasVip,
    );
    world.recordMetric("C04", "old address off after", Date.now() - thawedAtMs);
    const isGone = async () => (await world.observe(primary)).processIds.length === 0;
    await world.timeUntil("the old application to be gone", isGone);
    world.recordMetric("C04", "old application gone after", Date.now() - thawedAtMs);
    await world.waitUntilInSync();
    expect(await world.epoch()).toBe(epoch + 1);
    // The old primary may still acknowledge the one write that was replicated before the freeze.
    const late = world.clients.acksBetween(thawedAtMs).filter(({ node }) => node === primary);
    expect(late.length).toBeLessThanOrEqual(1);
  },
});

const frozenSecondary = (durationMs: number): Scenario => ({
  id: "C04",
  title: `a secondary frozen for ${durationMs / 1000} s leaves the in-sync set, and service continues`,
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      world.machine(other(primary)).freeze();
      await world.waitUntilRecordedAlone(primary);
      await world.clients.waitForAcks(5, SHORT_WAIT_MS);
      world.recordMetric(
        "C04",
        "silence, secondary frozen",
        world.clients.longestSilenceMs(fromMs),
      );
      await sleep(Math.max(0, fromMs + durationMs - Date.now()));
      world.machine(other(primary)).thaw();
    });
  },
});

const frozenBoth = (durationMs: number): Scenario => ({
  id: "C04",
  title: `two nodes frozen for ${durationMs / 1000} s resume in the same roles`,
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      await world.freezeFor(["node1", "node2"], durationMs);
    });
    const silentMs = world.clients.longestSilenceMs(fromMs);
    world.recordMetric("C04", "back after both", silentMs - durationMs);
  },
});

const clockSteps: Scenario = {
  id: "C34",
  needsClock: true,
  title: "stepping either node's wall clock by an hour, once or every second, changes no role",
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      for (const node of [primary, other(primary)]) {
        const machine = world.machine(node);
        for (const hours of [1, -1]) {
          stepClock(machine, hours * HOUR_SECONDS);
          const { sentAtMs } = (await world.local(node)).report;
          // Confirm that the step reached the agent, or the scenario would prove nothing.
          expect(Math.abs(sentAtMs - Date.now() - hours * HOUR_SECONDS * 1000)).toBeLessThan(
            60_000,
          );
          await sleep(shortOrLong(500, 20_000));
          await world.clients.waitForAcks(5, SHORT_WAIT_MS);
        }
        await stepClockEverySecond(world, node, shortOrLong(2, 60));
      }
    });
    world.recordMetric("C34", "longest silence", world.clients.longestSilenceMs(fromMs));
  },
};

async function stepClockEverySecond(world: World, node: NodeName, seconds: number): Promise<void> {
  for (let second = 1; second <= seconds; second += 1) {
    stepClock(world.machine(node), (second % 2 === 0 ? -1 : 1) * HOUR_SECONDS);
    await sleep(1_000);
  }
  stepClock(world.machine(node), 0);
}

export const freezesOf = (ms: number): readonly Scenario[] =>
  ms > 3_000 ? [frozenPrimary(ms), frozenSecondary(ms), frozenBoth(ms)] : [frozenBoth(ms)];

export const freezeScenarios: readonly Scenario[] = [
  shortFreezes,
  asExtra(expiredWhileFrozen),
  asExtra(stalled("main", shortOrLong(3_000, 8_000))),
  asExtra(stalled("data", shortOrLong(3_000, 8_000))),
  asExtra(clockSteps),
  frozenPrimary(4_000),
  asExtra(frozenSecondary(4_000)),
  asExtra(frozenBoth(4_000)),
];
