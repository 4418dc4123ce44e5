/** Fault scenarios C01, C35 and C44: Mirrorfarm's own processes are killed or upgraded. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { agentProcessId, dataProcessId, guardProcessId } from "../../lab/agent-process.ts";
import { type NodeName, other } from "../../lab/cluster.ts";
import { waitFor } from "../../lab/command.ts";
import { installRelease } from "../../lab/release.ts";
import { stableProcesses } from "./observe-node.ts";
import { asExtra, type Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, SHORT_WAIT_MS, type World } from "./world.ts";

function sendSignal(id: number | null, name: NodeJS.Signals): void {
  if (id === null) throw new Error("there is no such process");
  process.kill(id, name);
}

/** Calls `stopAgent`, and returns the time until a new agent reports the module. */
async function replaceAgent(world: World, node: NodeName, stopAgent: () => void): Promise<number> {
  const machine = world.machine(node);
  const oldPid = agentProcessId(machine);
  stopAgent();
  return await world.timeUntil(`another agent on ${node}`, async () => {
    const currentPid = agentProcessId(machine);
    if (currentPid === null || currentPid === oldPid) return false;
    return (await world.localModule(node).catch(() => undefined)) !== undefined;
  });
}

/**
 * Expects the application, the data process and the epoch to survive an agent restart. With the
 * default timers a lease can expire on a slow host, and a failover is then correct.
 */
async function expectSurvival(
  world: World,
  scenarioId: string,
  node: NodeName,
  stopAgent: () => void,
): Promise<void> {
  const primary = await world.waitUntilInSync();
  const snapshot = async () => ({
    epoch: await world.epoch(),
    processes: stableProcesses(world.lab, primary),
    data: dataProcessId(world.machine(primary)),
  });
  const before = await snapshot();
  const fromMs = Date.now();
  const downMs = await replaceAgent(world, node, stopAgent);
  await world.clients.waitForAcks(5, SHORT_WAIT_MS);
  await world.waitUntilInSync();
  const role = node === primary ? "primary" : "secondary";
  world.recordMetric(scenarioId, `${role}: agent down`, downMs);
  world.recordMetric(
    scenarioId,
    `${role}: longest silence`,
    world.clients.longestSilenceMs(fromMs),
  );
  const after = await snapshot();
  world.recordMetric(scenarioId, `${role}: role changes`, after.epoch - before.epoch);
  const isTolerant = world.timers === "tolerant";
  if (isTolerant || after.epoch === before.epoch) expect(after).toEqual(before);
}

const killed: Scenario = {
  id: "C01 agent",
  title: "a killed agent restarts and adopts the running application, on either node",
  async run(world, primary) {
    for (let round = 1; round <= shortOrLong(1, 25); round += 1) {
      for (const node of [primary, other(primary)]) {
        const stopAgent = () => sendSignal(agentProcessId(world.machine(node)), "SIGKILL");
        await expectSurvival(world, "C01 agent", node, stopAgent);
      }
    }
  },
};

const upgraded: Scenario = {
  id: "C35",
  title: "upgrading the agents to the next release, secondary first, stops nothing",
  async run(world, primary) {
    // Downgrades again, because the next scenario expects the original release.
    for (const releasesAhead of [1, 0]) {
      for (const node of [other(primary), primary]) {
        installRelease(world.machine(node), releasesAhead);
        await expectSurvival(world, "C35", node, () =>
          sendSignal(guardProcessId(world.machine(node)), "SIGHUP"),
        );
      }
    }
  },
};

const twoReleasesApart: Scenario = {
  id: "C35 too new",
  title: "agents two releases apart both log the mismatch, and the primary keeps serving",
  async run(world, primary) {
    const machine = world.machine(other(primary));
    const replace = (releasesAhead: number) => {
      installRelease(machine, releasesAhead);
      sendSignal(guardProcessId(machine), "SIGHUP");
    };
    replace(2);
    try {
      await world.waitUntilRecordedAlone(primary);
      await world.clients.waitForAcks(5, SHORT_WAIT_MS);
      for (const [node, message] of [
        [primary, "more than one release newer"],
        [other(primary), "more than one release older"],
      ] as const) {
        const isLogged = async () => world.machine(node).log("agent").includes(message);
        await world.timeUntil(`${node} to log: ${message}`, isLogged);
      }
    } finally {
      replace(0);
    }
    expect(await world.waitUntilInSync()).toBe(primary);
  },
};

const dataKilled: Scenario = {
  id: "C01 data",
  title: "after the data process is killed, the application gets errors and is restarted",
  async run(world, primary) {
    for (const node of [primary, other(primary)]) {
      const fromMs = Date.now();
      const oldPid = dataProcessId(world.machine(node));
      sendSignal(oldPid, "SIGKILL");
      await world.timeUntil(`another data process on ${node}`, async () => {
        const currentPid = dataProcessId(world.machine(node));
        return currentPid !== null && currentPid !== oldPid;
      });
      await world.clients.waitForAcks(5, LONG_WAIT_MS);
      world.recordMetric(
        "C01 data",
        "longest silence for a client",
        world.clients.longestSilenceMs(fromMs),
      );
      await world.waitUntilInSync();
    }
  },
};

/** Kills every agent that starts on the node for `durationMs`. */
async function withoutAgent(world: World, node: NodeName, durationMs: number): Promise<void> {
  const untilMs = performance.now() + durationMs;
  await waitFor(
    `the end of ${durationMs} ms`,
    () => {
      if (performance.now() > untilMs) return true;
      const id = agentProcessId(world.machine(node));
      if (id !== null) process.kill(id, "SIGKILL");
      return null;
    },
    durationMs + SHORT_WAIT_MS,
    20,
  );
}

/** Reads the ledger, and returns the result, or "blocked" if the read is still blocked. */
async function readWithin(world: World, node: NodeName, waitMs: number): Promise<unknown> {
  const limitMs = 2 * LONG_WAIT_MS;
  const reading = world.machine(node).exec(["head", "-c", "1", "/srv/data/ledger"], { limitMs });
  return await Promise.race([reading.catch((error: unknown) => error), sleep(waitMs, "blocked")]);
}

/**
 * Expects the application to be frozen and reads to block. The guard counts from the last lease
 * reported to it. The agent may have held a later one, under which a read may still succeed.
 */
async function expectFrozen(world: World, node: NodeName): Promise<void> {
  await world.timeUntil(`${node} to be frozen`, async () => {
    const { hasVip, running } = await world.observe(node);
    return !hasVip && running.length === 0;
  });
  const results: unknown[] = [];
  await world.timeUntil(`reads on ${node} to block`, async () => {
    const result = await readWithin(world, node, 300);
    if (result !== "blocked") results.push(result);
    return result === "blocked";
  });
  for (const result of results) expect(result).toMatchObject({ code: 0 });
}

const downLongerThanLease: Scenario = {
  id: "C44",
  title: "a primary whose agent is down for longer than its lease is fenced and replaced",
  async run(world, primary) {
    const outage = withoutAgent(world, primary, shortOrLong(6_000, 30_000));
    await expectFrozen(world, primary);
    await world.timeUntil("the other node to take over", async () =>
      ["ALONE", "PRIM"].includes((await world.localModule(other(primary)))?.state ?? ""),
    );
    await outage;
    expect(await world.waitUntilInSync()).toBe(other(primary));
  },
};

const neverReturns: Scenario = {
  id: "C44 permanent",
  title: "the guard takes down a primary whose agent cannot start again",
  async run(world, primary) {
    const machine = world.machine(primary);
    // Without its identity a new agent refuses to start, and the guard gives up.
    const paths = ["/srv/mirrorfarm/node.json", "/srv/mirrorfarm/node.aside"];
    await machine.mustExec(["mv", ...paths]);
    sendSignal(agentProcessId(machine), "SIGKILL");
    await world.cluster.waitForStates({ [other(primary)]: "ALONE" });
    expect(await world.observe(primary)).toMatchObject({ hasVip: false, running: [] });
    await world.timeUntil(
      "the guard to end",
      async () => guardProcessId(machine) === null,
      LONG_WAIT_MS,
    );
    expect((await world.observe(primary)).processIds).toEqual([]);
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    await machine.mustExec(["mv", ...paths.toReversed()]);
    await world.bootNode(primary);
  },
};

const downInMaintenance: Scenario = {
  id: "C44 maintenance",
  title: "in maintenance, a primary without an agent freezes its application and later resumes it",
  async run(world, primary) {
    await world.cluster.command({ kind: "maintenance-on", forMs: 600_000, reason: "an upgrade" });
    const processes = stableProcesses(world.lab, primary);
    const outage = withoutAgent(world, primary, shortOrLong(4_000, 20_000));
    await expectFrozen(world, primary);
    await outage;
    await world.clients.waitForAcks(5, LONG_WAIT_MS);
    expect(stableProcesses(world.lab, primary)).toEqual(processes);
    await world.cluster.command({ kind: "maintenance-off" });
    expect(await world.waitUntilInSync()).toBe(primary);
  },
};

/** Agent restarts that must cause no failover. A busy host can verify that only with the tolerant timers. */
export const agentRestartScenarios: readonly Scenario[] = [killed, upgraded];
/** These scenarios wait for a lease to expire, so they need the short default timers. */
export const agentDownScenarios: readonly Scenario[] = [
  dataKilled,
  asExtra(twoReleasesApart),
  downLongerThanLease,
  asExtra(neverReturns),
  asExtra(downInMaintenance),
];
