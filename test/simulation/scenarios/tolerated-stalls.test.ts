import { describe, expect, test } from "vitest";
import { stallThresholds, TIMER_PROFILES, type TimerProfile } from "#model/quorum/timers.ts";
import { extraUnless } from "#model/testing/length.ts";
import { Client } from "../sim/client.ts";
import { cutLinks } from "../sim/faults/fault.ts";
import type { Thread } from "../sim/machine.ts";
import type { SimNode } from "../sim/sim-node.ts";
import { pairInSync } from "../sim/testing/pair.ts";
import type { World } from "../sim/world.ts";

/** Begins a stall and returns the function that ends it. */
type Stall = (node: SimNode) => () => void;
type Setup = { readonly world: World; readonly client: Client; readonly lines: string[] };

const freeze: Stall = ({ machine }) => {
  machine.stop("stopped");
  return () => machine.resume();
};

const isolate: Stall = ({ world, id, peerId }) =>
  cutLinks(world, [
    [id, peerId],
    [id, "W"],
  ]);

const hang =
  (thread: Thread): Stall =>
  ({ machine }) => {
    machine.hang(thread);
    return () => machine.unhang(thread);
  };

const DISRUPTION = /fenc|resync|outdated|continuing|unreachable|"ev":"(vip|insync|grant)"/;

async function pair(profile: TimerProfile): Promise<Setup> {
  const lines: string[] = [];
  const world = await pairInSync({
    profile,
    skipsIdleTime: false,
    write: (line) => lines.push(line),
  });
  await world.runFor(3000);
  return { world, lines, client: new Client(world.shop) };
}

async function lonePrimary(profile: TimerProfile): Promise<Setup> {
  const setup = await pair(profile);
  setup.world.b.powerCut();
  await setup.world.runFor(TIMER_PROFILES[profile].peerLeaseMs + 3000);
  expect(setup.world.committed.inSync).toEqual(["a"]);
  return setup;
}

/** Repeats the stall, so that it meets the heartbeats and renewals in different phases. */
async function expectHarmless(
  setup: Setup,
  node: SimNode,
  stall: Stall,
  durationMs: number,
): Promise<void> {
  const { world, lines } = setup;
  const { agent } = node;
  lines.length = 0;
  for (let round = 0; round < 3; round += 1) {
    world.activeFaults += 1;
    setup.client.burst(1000, 100);
    await world.runFor(50);
    const end = stall(node);
    await world.runFor(durationMs);
    end();
    world.activeFaults -= 1;
    await world.runFor(10);
    expect(world.a.shop.acceptsCalls).toBe(true);
    await world.runFor(TIMER_PROFILES[world.profile].peerLeaseMs + 1070);
  }
  expect(lines.filter((line) => DISRUPTION.test(line))).toEqual([]);
  expect(lines.some((line) => line.includes('"ev":"ack"'))).toBe(true);
  expect(node.agent === agent).toBe(true);
}

const PROFILES = ["default", "fast", "tolerant"] as const;

describe.each(PROFILES)("with the %s profile", (profile) => {
  const { pauseMs, diskPauseMs } = stallThresholds(TIMER_PROFILES[profile]);

  const stalls = [
    ["a frozen machine", freeze, pauseMs - 10],
    ["a network cut", isolate, pauseMs - 10],
    ["a blocked main thread", hang("main"), pauseMs],
    ["a blocked data thread", hang("data"), diskPauseMs],
    ["a blocked fsync", hang("helper"), diskPauseMs],
  ] as const;
  // The core runs each stall with one profile.
  for (const [at, [name, stall, durationMs]] of stalls.entries())
    describe(name, extraUnless(PROFILES[at % PROFILES.length] === profile), () => {
      test.each(["up", "down"])("only delays a pair while the witness is %s", async (witness) => {
        const setup = await pair(profile);
        setup.world.controlPlane.faults.isDown = witness === "down";
        for (const node of setup.world.both()) await expectHarmless(setup, node, stall, durationMs);
      });

      test("only delays a lone primary", async () => {
        const setup = await lonePrimary(profile);
        await expectHarmless(setup, setup.world.a, stall, durationMs);
      });
    });
});

test("a main thread that waits for the state disk does not act on old heartbeats", async () => {
  const setup = await pair("default");
  for (const node of setup.world.both()) await expectHarmless(setup, node, hang("main"), 5000);
});

test("a lone primary may be frozen for as long as its lease lasts", async () => {
  const setup = await lonePrimary("default");
  await expectHarmless(setup, setup.world.a, freeze, 3000);
});

test("a lone primary waits for its data disk beyond hangAfter", async () => {
  const setup = await lonePrimary("default");
  await expectHarmless(setup, setup.world.a, hang("data"), 20_000);
});

test("a primary does not count its own disk pause against the secondary", async () => {
  const setup = await pair("default");
  // Operations are then in flight when the data thread stops, and their replies are delayed.
  const stall: Stall = (node) => {
    const { clock } = node.world;
    const resumePeer = hang("data")(node.peer);
    clock.after("work", 200, () => node.machine.hang("data"));
    return () => {
      node.machine.unhang("data");
      clock.after("work", 200, resumePeer);
    };
  };
  await expectHarmless(setup, setup.world.a, stall, TIMER_PROFILES.default.replTimeoutMs + 2000);
});
