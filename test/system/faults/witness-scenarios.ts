/** Fault scenarios C28 to C31: the witness is slow, sends invalid responses, gets duplicate votes or loses its store. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { other, startControlPlane, stopControlPlane } from "../../lab/cluster.ts";
import { waitFor } from "../../lab/command.ts";
import { stepClock } from "../../lab/wall-clock.ts";
import { WITNESS_FAILURES } from "../../lab/witness-fault.ts";
import { asExtra, type Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, SHORT_WAIT_MS, type World } from "./world.ts";

const slowControlPlane: Scenario = {
  id: "C28",
  title: "a slow control plane changes no role, and still confirms a primary",
  async run(world, primary) {
    const fromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      for (const delayMs of [500, 5_000, 2_000, 20_000].slice(0, shortOrLong(2, 4))) {
        world.proxy.fault({ kind: "slow", delayMs });
        await sleep(shortOrLong(1_000, 30_000));
      }
    });
    world.recordMetric("C28", "longest silence", world.clients.longestSilenceMs(fromMs));
    const isolatedFromMs = Date.now();
    await world.expectNoFailover(primary, async () => {
      world.proxy.fault({ kind: "slow", delayMs: 500 });
      await world.isolate(other(primary));
      await world.waitUntilRecordedAlone(primary);
      await world.clients.waitForAcks(5, SHORT_WAIT_MS);
      world.recordMetric(
        "C28",
        "and without the secondary",
        world.clients.longestSilenceMs(isolatedFromMs),
      );
      await sleep(shortOrLong(1_000, 60_000));
      const idleNode = { hasVip: false, probe: 404, processIds: [], running: [] };
      expect(await world.observe(other(primary))).toEqual(idleNode);
      expect((await world.localModule(other(primary)))?.state).toMatch(/WAIT|SECOND/);
      await world.lab.network.heal();
    });
    world.proxy.fault({ kind: "none" });
  },
};

/** Less than the backdating of certificates, or new TLS connections would fail. */
const CLOCK_BACK_SECONDS = -240;

/**
 * A primary that is fenced without its secondary keeps polling the control plane. None of the nine
 * failures may count as a lease or stop the module. The wall clock also steps back, because the
 * retry schedule must not depend on it.
 */
const invalidResponses: Scenario = {
  id: "C29",
  needsClock: true,
  title: "nine kinds of invalid response all count as an unreachable control plane",
  async run(world, primary) {
    await world.expectNoFailover(primary, async () => {
      world.proxy.fault({ kind: "fail", how: "500" });
      const fromMs = Date.now();
      await world.isolate(other(primary));
      const fence = await world.waitUntilFenced(primary);
      for (const how of WITNESS_FAILURES) {
        world.proxy.fault({ kind: "fail", how });
        await sleep(shortOrLong(1_200, 2_500));
        // Reports back off, so there may have been none in so short a time.
        if (how === "403") {
          const log = () => world.machine(primary).log("agent");
          const isLogged = () => log().includes("rejects this node (HTTP 403");
          await waitFor("the rejection in the agent's log", isLogged, LONG_WAIT_MS);
        }
        const { hasVip, probe, running } = await world.observe(primary);
        expect({ how, hasVip, probe, running }).toEqual({
          how,
          hasVip: false,
          probe: 503,
          running: [],
        });
        if (how === "500") stepClock(world.machine(primary), CLOCK_BACK_SECONDS);
      }
      const seconds = (Date.now() - fromMs) / 1000;
      const requestsByPath = Map.groupBy(
        world.proxy
          .requests()
          .filter(({ atMs, from }) => atMs >= fromMs && from.includes(world.address(primary))),
        ({ path }) => path.split("?")[0] ?? path,
      );
      for (const [path, requests] of requestsByPath) {
        world.recordMetric("C29", `requests in 10 s, ${path}`, (requests.length * 10) / seconds);
        // A short burst, then one request a second with jitter, for every kind of failure.
        expect(requests.length, path).toBeLessThanOrEqual(3 + 1.4 * seconds);
      }
      world.proxy.fault({ kind: "none" });
      world.recordMetric("C29", "thawed after", await world.waitUntilThawed(fence));
      await world.lab.network.heal();
      stepClock(world.machine(primary), 0);
    });
  },
};

/** The HTTP client retries a lost response at once, so only a second loss reaches the caller. */
const VOTE_FAULTS = [
  { kind: "lose-reply", votes: 2, did: /^reply lost \(200\)$/ },
  { kind: "double", votes: 1, did: /^doubled \(200, [0-9]+\)$/ },
  { kind: "late", votes: 1, did: /^late \((200|401|409)/ },
] as const;

/** Each fault hits a promotion, the vote with the largest effect. */
const faultyVotes: Scenario = {
  id: "C30",
  title: "a vote that is retried, duplicated or delayed counts once",
  async run(world, primary) {
    let currentPrimary = primary;
    const delayMs = shortOrLong(3_000, 60_000);
    for (const { kind, votes, did: effect } of VOTE_FAULTS) {
      await world.waitUntilInSync();
      const [mark, fromMs] = [await world.mark(), Date.now()];
      world.proxy.fault({ kind, vote: "promote", votes, delayMs });
      await world.cluster.command({ kind: "switchover" });
      currentPrimary = other(currentPrimary);
      expect(await world.waitUntilInSync()).toBe(currentPrimary);
      const affected = () =>
        world.proxy
          .requests()
          .filter(({ atMs, did: effect }) => atMs >= fromMs && /lost|doubled|late/.test(effect));
      await world.timeUntil(kind, async () => affected().length === votes, delayMs + SHORT_WAIT_MS);
      for (const request of affected()) expect(request.did).toMatch(effect);
      const epochs = await world.eventsSince("epochChanged", mark);
      expect(epochs.map(({ data }) => data?.["toNode"])).toEqual([currentPrimary]);
      world.recordMetric("C30", kind, world.clients.longestSilenceMs(fromMs));
      world.proxy.fault({ kind: "none" });
    }
  },
};

const DATABASE = "/srv/mirrorfarm/control-plane.db";
const BACKUP = "/srv/backup";

/** Stops the control plane, runs `script` on its machine, and starts it again. */
async function withStoreReplaced(world: World, script: string): Promise<void> {
  await stopControlPlane(world.lab);
  await world.machine("control").mustExec(["sh", "-ec", script]);
  startControlPlane(world.lab, "default");
  await world.timeUntil(
    "the control plane to answer",
    async () => (await world.cluster.api.snapshot()).ok,
  );
}

const restoreScript = `rm -f ${DATABASE}* && cp -a ${BACKUP}/* /srv/mirrorfarm/`;

/** As docs/guides/self-host.md instructs: a new store ID lets the nodes detect the restore. */
async function deleteStoreId(world: World): Promise<void> {
  const script = `const database = new (require("node:sqlite").DatabaseSync)("${DATABASE}");
    database.exec("DELETE FROM meta WHERE key='storeId'");
    database.close();`;
  await world.machine("control").mustExec([process.execPath, "-e", script]);
}

const storeLost: Scenario = {
  id: "C31",
  title:
    "a restored control plane learns the epoch from the nodes, and a wiped one changes no role",
  async run(world, primary) {
    const save = `rm -rf ${BACKUP} && mkdir ${BACKUP} && cp -a ${DATABASE}* ${BACKUP}/`;
    await withStoreReplaced(world, save);
    await world.cluster.command({ kind: "switchover" });
    const currentPrimary = other(primary);
    expect(await world.waitUntilInSync()).toBe(currentPrimary);
    const epoch = await world.epoch();
    await world.expectNoFailover(currentPrimary, async () => {
      await withStoreReplaced(world, `rm -f ${DATABASE}*`);
      await sleep(shortOrLong(2_000, 60_000));
    });
    await world.expectNoFailover(currentPrimary, async () => {
      await stopControlPlane(world.lab);
      await world.machine("control").mustExec(["sh", "-ec", restoreScript]);
      await deleteStoreId(world);
      startControlPlane(world.lab, "default");
      // The witness promotes no node until both have reported their state.
      await world.timeUntil(
        "the witness to learn the epoch",
        async () => {
          const { witness } = await world.cluster.view();
          return witness?.epoch === epoch && witness.primary === currentPrimary;
        },
        LONG_WAIT_MS,
      );
    });
    await world.waitUntilInSync();
    await world.cluster.command({ kind: "switchover" });
    expect(await world.waitUntilInSync()).toBe(primary);
    expect(await world.epoch()).toBe(epoch + 1);
  },
};

export const witnessScenarios: readonly Scenario[] = [
  slowControlPlane,
  asExtra(invalidResponses),
  asExtra(faultyVotes),
];
export const storeScenarios: readonly Scenario[] = [asExtra(storeLost)];
