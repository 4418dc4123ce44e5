/**
 * The contract of all address drivers, tested with the real reconciler, the official cloud clients
 * and emulators with fault injection. The address must always end up on the primary of the highest
 * epoch.
 */
// Preloaded, because the import takes seconds on a busy machine and would count towards a move.
import "@aws-sdk/client-ec2";
import { extraUnless } from "#model/testing/length.ts";
import "@aws-sdk/client-elastic-load-balancing-v2";
import "@aws-sdk/client-route-53";
import { afterAll, describe, expect, test } from "vitest";
import type { CloudServer } from "../../../demo/cloud-emulator/core/cloud-server.ts";
import type { FaultKind } from "../../../demo/cloud-emulator/core/faults.ts";
import { type CloudTime, SteppedTime } from "../../../demo/cloud-emulator/core/time.ts";
import { AWS_RIGS } from "./address-drivers/aws-rigs.ts";
import { AZURE_RIGS } from "./address-drivers/azure-rigs.ts";
import { GCP_RIGS } from "./address-drivers/gcp-rigs.ts";
import { LOCAL_PROXY_RIG, SCRIPT_RIG } from "./address-drivers/local-proxy-rig.ts";
import { Mover } from "./address-drivers/mover.ts";
import { NODES_RIGS } from "./address-drivers/nodes-rigs.ts";
import type { DriverWorld } from "./address-drivers/rig.ts";

/** Waits of minutes pass in seconds. */
const TIME_FACTOR = 10;

const READ_FAULTS: readonly FaultKind[] = [
  ...(["throttled", "serverError", "forbidden", "expired", "hang", "reset", "stale"] as const),
];
const MOVE_FAULTS: readonly FaultKind[] = [
  ...(["throttled", "serverError", "forbidden", "expired", "hang", "reset"] as const),
  ...(["loseReply", "landLate"] as const),
];
const CALL_DELAY_MS = 8_000;

interface Fixture {
  readonly mover: Mover;
  readonly world: DriverWorld;
  readonly cloud: CloudServer;
  readonly time: CloudTime;
}

const RIGS = [
  ...[LOCAL_PROXY_RIG, SCRIPT_RIG, ...NODES_RIGS],
  ...[...AWS_RIGS, ...AZURE_RIGS, ...GCP_RIGS],
];

/** The tests mostly wait, so they run concurrently, each with its own cloud and control plane. */
describe.concurrent.each(RIGS)("$name", (rig) => {
  const called = new Set<string>();
  /** The core tests a different quarter of the faults on each driver, so each fault still reaches every cloud. */
  const sample = (at: number) => extraUnless((at + RIGS.indexOf(rig)) % 4 === 0);

  async function withCloud(run: (fixture: Fixture) => Promise<void>): Promise<void> {
    const time = new SteppedTime(TIME_FACTOR);
    const world = await rig.open(time);
    const mover = await Mover.open(time, world);
    const { cloud } = world;
    try {
      await run({ mover, world, cloud, time });
    } finally {
      mover.close();
      await world.stop();
      time.stop();
    }
    for (const { operation } of cloud.calls) called.add(operation);
    expect(cloud.violations).toEqual([]);
  }

  test("leaves a correct address unchanged, and moves it to a new primary", () =>
    withCloud(async ({ mover, cloud }) => {
      mover.setPrimary(1, "node1");
      await mover.settled();
      expect(cloud.calls.filter(({ operation }) => rig.moves.includes(operation))).toEqual([]);
      mover.setPrimary(2, "node2");
      await mover.settled();
      mover.setPrimary(3, "node1");
      await mover.settled();
      const confirmations = (await mover.events()).filter(
        ({ kind }) => kind === "addressConfirmed",
      );
      expect(confirmations.map(({ data }) => data?.["toNode"])).toEqual([
        "node1",
        "node2",
        "node1",
      ]);
    }));

  for (const [at, kind] of READ_FAULTS.entries())
    test(`converges despite the read fault ${kind}`, sample(at), () =>
      withCloud(async ({ mover, cloud }) => {
        mover.setPrimary(1, "node1");
        await mover.settled();
        for (const operation of rig.reads) {
          cloud.faults.plan({ kind, operation, times: 2, delayMs: 5_000 });
        }
        mover.setPrimary(2, "node2");
        await mover.settled();
      }),
    );

  const moveFaults =
    rig.isLongRunning === true ? [...MOVE_FAULTS, "failLater" as const] : MOVE_FAULTS;
  for (const [at, kind] of moveFaults.entries())
    test(`converges despite the write fault ${kind}`, sample(at), () =>
      withCloud(async ({ mover, cloud }) => {
        for (const operation of rig.moves) {
          cloud.faults.plan({ kind, operation, times: 2, delayMs: CALL_DELAY_MS });
        }
        mover.setPrimary(2, "node2");
        await mover.settled();
      }),
    );

  test("restores an address that was deleted externally", () =>
    withCloud(async ({ mover, world }) => {
      mover.setPrimary(1, "node1");
      await mover.settled();
      if (world.unassign === undefined) return;
      world.unassign();
      await mover.until(() => world.reached().join() !== "node1");
      await mover.settled();
    }));

  test("updates the other resources when one of them fails", () =>
    withCloud(async ({ mover, world, cloud }) => {
      const { isForOneResource: when } = world;
      if (when === undefined) return;
      for (const operation of rig.moves) {
        cloud.faults.plan({ kind: "forbidden", operation, when, times: Number.POSITIVE_INFINITY });
      }
      mover.setPrimary(2, "node2");
      await mover.until(async () => {
        const states = new Set((await mover.view())?.objects?.map(({ state }) => state));
        return states.has("agrees") && states.has("differs");
      });
      cloud.faults.heal();
      await mover.settled();
    }));

  test("detects missing permissions in a preflight, without moving the address", () =>
    withCloud(async ({ mover, world, cloud }) => {
      mover.setPrimary(1, "node1");
      await mover.settled();
      const outcomes = async () =>
        new Set((await mover.preflight("node2")).map(({ outcome }) => outcome));
      expect(await outcomes()).not.toContain("red");
      expect(world.reached()).toEqual(["node1"]);
      const hasPreflight = (await mover.preflight("node2")).length > 0;
      for (const operation of [...rig.reads, ...rig.moves]) {
        cloud.faults.plan({ kind: "forbidden", operation, times: Number.POSITIVE_INFINITY });
      }
      if (hasPreflight) expect(await outcomes()).toContain("red");
      cloud.faults.heal();
      await mover.settled();
    }));

  const correctsDelayedCall = (): Promise<void> =>
    withCloud(async ({ mover, cloud, time }) => {
      for (const operation of rig.moves) {
        cloud.faults.plan({ kind: "landLate", operation, delayMs: CALL_DELAY_MS });
      }
      mover.setPrimary(2, "node2");
      await mover.until(() => cloud.calls.some(({ fault }) => fault === "landLate"));
      const appliedAtMs = time.nowMs() + CALL_DELAY_MS;
      mover.setPrimary(3, "node1");
      await mover.settled();
      await mover.until(() => time.nowMs() > appliedAtMs + 1_000);
      await mover.settled();
    });
  // If health checks move the traffic, there is no API call to delay.
  if (!rig.isProbeDriven) {
    test("corrects an older call that takes effect after a newer one", correctsDelayedCall);
  }

  // Checked after all the concurrent tests have finished.
  afterAll(() => {
    const declared = [...rig.reads, ...rig.moves].sort();
    expect([...called].sort(), "the driver makes exactly its declared calls").toEqual(declared);
  });
});
