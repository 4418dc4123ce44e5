import { describe, expect, test } from "vitest";
import { putCluster } from "../../operations/configuration/configure.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { moduleEntry, putClusterWith } from "../../testing/put-cluster.ts";
import { report } from "../../testing/test-report.ts";
import { witnessRecord } from "../../testing/witness-record.ts";
import {
  type AddressDriver,
  CALL_MS_MAX,
  type DesiredAddress,
  type Observation,
  type Step,
} from "./address-driver.ts";
import {
  RECHECK_DELAYS_MS,
  RETRY_MS,
  RETRY_MS_MAX,
  Reconciler,
  VERIFIED_AFTER_MS,
} from "./reconciler.ts";
import { needsPass, reconcileOnce } from "./single-pass.ts";

/** Timers that fire only in `advance`. */
function manualTimers() {
  const waitingTarget: { atMs: number; fire: () => void; isCancelled: boolean }[] = [];
  const clock = { now: 1_800_000_000_000, nowMs: () => clock.now };
  const timers = {
    after(delayMs: number, fire: () => void) {
      const entry = { atMs: clock.now + delayMs, fire, isCancelled: false };
      waitingTarget.push(entry);
      return {
        cancel: () => {
          entry.isCancelled = true;
        },
      };
    },
  };
  /** Fires the due timers in order, and lets the work of each settle. */
  const advance = async (byMs: number) => {
    const endMs = clock.now + byMs;
    for (;;) {
      const [next] = waitingTarget
        .filter((entry) => !entry.isCancelled && entry.atMs <= endMs)
        .sort((a, b) => a.atMs - b.atMs);
      if (next === undefined) break;
      next.isCancelled = true;
      clock.now = Math.max(clock.now, next.atMs);
      next.fire();
      await settle();
    }
    clock.now = endMs;
  };
  return { clock, timers, advance };
}
/** The memory stores do no I/O, so a few event loop turns are enough. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i += 1) await new Promise((resolve) => setImmediate(resolve));
}

const recordOf = (epoch: number, primary: string) =>
  witnessRecord(epoch, primary, { inSync: [primary] });

async function open() {
  const time = manualTimers();
  const cp = memoryControlPlane(time.clock, time.timers);
  const nodes = ["node1", "node2"].map((id) => ({
    id,
    addresses: { default: `10.0.0.${id.at(-1)}` },
  }));
  await putClusterWith(cp, "prod", { nodes, addressDriver: "arp" }, moduleEntry("shop"));
  const state = { record: recordOf(1, "node1"), addressOn: "nowhere", stepWorks: true };
  const log: string[] = [];
  const driver: AddressDriver = {
    kind: "fake",
    async observe(desired: DesiredAddress): Promise<Observation> {
      const kind = state.addressOn === desired.nodeId ? "agrees" : "differs";
      return { kind, address: "10.0.0.50", text: `on ${state.addressOn}` };
    },
    async step(desired: DesiredAddress): Promise<Step> {
      log.push(`${desired.nodeId}@${desired.epoch}`);
      if (state.stepWorks) state.addressOn = desired.nodeId;
      return { kind: state.stepWorks ? "done" : "retry", text: "tried" };
    },
  };
  const arbiter = {
    vote: () => Promise.reject(new Error("not here")),
    record: async () => state.record,
    remove: async () => {},
  };
  const deps = { cp, arbiter, driverOf: () => driver };
  const reconciler = new Reconciler(deps);
  const view = async () => (await cp.addresses.read("prod", "shop"))?.value;
  const reconcile = async () => {
    reconciler.request("prod", "shop");
    await settle();
  };
  const logged = async (kind: string) =>
    (await cp.events.after("prod", 0, 100)).filter((event) => event.kind === kind);
  return { ...time, deps, cp, state, log, driver, reconciler, reconcile, view, logged };
}

/** Makes the cloud request a retry delay of 30 s. Returns the epoch of each refused call. */
function throttle(driver: AddressDriver, call: "observe" | "step"): number[] {
  const calls: number[] = [];
  const refuse = ({ epoch }: DesiredAddress) => {
    calls.push(epoch);
    return { kind: "retry", text: "too many requests", retryAfterMs: 30_000 } as const;
  };
  if (call === "step") driver.step = async (desired) => refuse(desired);
  else
    driver.observe = async (desired) => ({
      kind: "unknown",
      address: null,
      text: "",
      problem: refuse(desired),
    });
  return calls;
}

describe("a single pass", () => {
  const ref = { clusterId: "prod", moduleId: "shop" };

  test("respects the retry delay that the cloud gave an earlier pass", async () => {
    const { deps, driver, advance } = await open();
    const calls = throttle(driver, "step");
    await reconcileOnce(deps, ref, 0);
    await advance(10_000);
    expect(await needsPass(deps, ref)).toBe(false);
    expect(await reconcileOnce(deps, ref, 0)).toEqual({ retryMs: 20_000, hasMoved: false });
    await advance(20_000);
    await reconcileOnce(deps, ref, 1);
    expect(calls).toEqual([1, 1]);
  });

  test("moves the address without waiting, and leaves no timer behind", async () => {
    const { deps, log, state, advance } = await open();
    expect(await reconcileOnce(deps, ref, 0)).toEqual({ retryMs: null, hasMoved: true });
    expect(await reconcileOnce(deps, ref, 0)).toEqual({ retryMs: null, hasMoved: false });
    expect(await needsPass(deps, ref)).toBe(false);
    state.addressOn = "node2";
    expect(await needsPass(deps, ref)).toBe(true);
    await advance(60_000);
    expect(log).toEqual(["node1@1"]);
  });

  test("continues the backoff of earlier passes", async () => {
    const { deps, state } = await open();
    state.stepWorks = false;
    expect((await reconcileOnce(deps, ref, 0)).retryMs).toBeLessThanOrEqual(500);
    expect((await reconcileOnce(deps, ref, 4)).retryMs).toBeGreaterThanOrEqual(4_000);
  });

  test("abandons a hung call for a newer epoch", async () => {
    const { deps, driver, state, log, advance } = await open();
    const step: typeof driver.step = (desired, call, observed) =>
      desired.epoch === 1 ? new Promise(() => {}) : driver.step(desired, call, observed);
    const pass = reconcileOnce({ ...deps, driverOf: () => ({ ...driver, step }) }, ref, 0);
    await settle();
    state.record = recordOf(2, "node2");
    await advance(1_000);
    expect(log).toEqual(["node2@2"]);
    expect(await pass).toMatchObject({ hasMoved: true });
  });
});

const LAST_RECHECK_MS = Math.max(...RECHECK_DELAYS_MS.afterMove);
const GAP_MS_MAX = 15_000;

describe("the reconciler", () => {
  test("rechecks after a move and repairs the effect of a delayed older call", async () => {
    const { reconcile, log, state, advance } = await open();
    await reconcile();
    for (let steps = 2; steps < 6; steps += 1) {
      state.addressOn = "node2";
      await advance(GAP_MS_MAX);
      expect(log).toHaveLength(steps);
    }
    await advance(LAST_RECHECK_MS);
    expect(log).toHaveLength(5);
  });

  test("retries a failing step with backoff until it succeeds", async () => {
    const { reconcile, log, state, advance, view } = await open();
    state.stepWorks = false;
    await reconcile();
    expect(log).toHaveLength(1);
    await advance(RETRY_MS);
    expect(log).toHaveLength(2);
    await advance(10 * 60_000);
    const tries = log.length;
    expect(tries).toBeGreaterThan(15);
    // Jitter shortens each delay by up to half.
    expect(tries).toBeLessThan((10 * 60_000) / (RETRY_MS_MAX / 2) + 10);
    expect(await view()).toMatchObject({ state: "requested" });
    state.stepWorks = true;
    await advance(RETRY_MS_MAX);
    expect(await view()).toMatchObject({ state: "confirmed" });
  });

  test("rereads the record before each step, so a newer epoch takes over midway", async () => {
    const { reconcile, log, state, driver, view } = await open();
    const step = driver.step.bind(driver);
    driver.step = async (desired, ...rest) => {
      const stepped = await step(desired, ...rest);
      if (desired.epoch === 1) state.record = recordOf(2, "node2");
      return stepped;
    };
    await reconcile();
    expect(log).toEqual(["node1@1", "node2@2"]);
    expect(await view()).toMatchObject({ state: "confirmed", wantedNode: "node2", epoch: 2 });
  });

  test("takes no step while the state is unknown", async () => {
    const { reconcile, log, driver, view } = await open();
    driver.observe = async () => ({ kind: "unknown", address: null, text: "no answer" });
    await reconcile();
    expect(log).toEqual([]);
    expect(await view()).toMatchObject({ state: "unknown" });
  });

  test("aborts an older epoch's call when a newer epoch begins", async () => {
    const { reconcile, driver, state, log, view } = await open();
    const { step } = driver;
    let ended = 0;
    driver.step = (desired, call, observed) => {
      if (desired.epoch > 1) return step(desired, call, observed);
      return new Promise((_, reject) => {
        call.signal.addEventListener("abort", () => {
          ended += 1;
          reject(new Error("aborted"));
        });
      });
    };
    await reconcile();
    await reconcile();
    expect(ended).toBe(0);
    state.record = recordOf(2, "node2");
    await reconcile();
    expect(ended).toBe(1);
    expect(log).toEqual(["node2@2"]);
    expect(await view()).toMatchObject({ state: "confirmed", epoch: 2 });
  });

  test("repeats a step that shows no effect after a pause, not at once", async () => {
    const { reconcile, driver, state, log, advance } = await open();
    driver.step = async ({ epoch }) => {
      log.push(`accepted@${epoch}`);
      return { kind: "done", text: "accepted" };
    };
    await reconcile();
    expect(log).toHaveLength(1);
    state.addressOn = "node1";
    await advance(RETRY_MS);
    expect(log).toHaveLength(1);
  });

  test("logs a configuration error once and keeps retrying", async () => {
    const { reconcile, driver, state, logged, advance, view } = await open();
    const { step } = driver;
    driver.step = async () => ({ kind: "config", text: "there is no such interface" });
    await reconcile();
    await advance(60_000);
    expect(await view()).toMatchObject({ state: "failed", text: "there is no such interface" });
    expect(await logged("addressFailed")).toHaveLength(1);
    driver.step = step;
    await advance(RETRY_MS_MAX);
    expect(state.addressOn).toBe("node1");
    expect(await view()).toMatchObject({ state: "confirmed" });
  });

  test("keeps showing a configuration error during a retry", async () => {
    const { reconcile, driver, advance, view } = await open();
    const text = "under way";
    driver.step = async () => ({ kind: "config", text: "there is no such interface" });
    await reconcile();
    driver.observe = async () => ({
      kind: "differs",
      address: null,
      text,
      problem: { kind: "wait", text },
    });
    await advance(60_000);
    expect(await view()).toMatchObject({ state: "failed", text: "there is no such interface" });
  });

  test.each(["observe", "step"] as const)(
    "after a throttled %s, no recheck or request calls the cloud before its retry delay",
    async (call) => {
      const { reconcile, driver, state, advance } = await open();
      const calls = throttle(driver, call);
      await reconcile();
      await advance(29_999);
      await reconcile();
      expect(calls).toEqual([1]);
      await advance(1);
      expect(calls).toEqual([1, 1]);
      // A failover does not wait, because its calls may concern other resources.
      state.record = recordOf(2, "node2");
      await reconcile();
      expect(calls).toEqual([1, 1, 2]);
    },
  );

  test("coalesces requests and runs one check per module at a time", async () => {
    const { reconciler, driver } = await open();
    let running = 0;
    let maxRunning = 0;
    let observations = 0;
    driver.observe = async () => {
      running += 1;
      observations += 1;
      maxRunning = Math.max(maxRunning, running);
      await settle();
      running -= 1;
      return { kind: "agrees", address: null, text: "" };
    };
    for (let i = 0; i < 50; i += 1) reconciler.request("prod", "shop");
    await settle();
    await settle();
    expect(maxRunning).toBe(1);
    expect(observations).toBeLessThanOrEqual(2);
  });

  test("repairs the effect of a previous process's delayed call, even if the first check agreed", async () => {
    const { reconcile, state, advance, log } = await open();
    state.addressOn = "node1";
    await reconcile();
    expect(log).toEqual([]);
    await advance(100_000);
    state.addressOn = "node2";
    await advance(GAP_MS_MAX);
    expect(log).toEqual(["node1@1"]);
  });

  test("moves nothing while a restored witness record is recovering", async () => {
    const { reconcile, state, log } = await open();
    for (const restored of [{ isRecovering: true }, { storeId: "store-0" }]) {
      state.record = { ...recordOf(1, "node1"), ...restored };
      await reconcile();
      expect(log).toEqual([]);
    }
    state.record = recordOf(1, "node1");
    await reconcile();
    expect(log).toEqual(["node1@1"]);
  });

  test.each([{ isRecovering: true }, { storeId: "store-0" }])(
    "withdraws the confirmation while the record has %o",
    async (restored) => {
      const { deps, reconcile, advance, state, log, view } = await open();
      const ref = { clusterId: "prod", moduleId: "shop" };
      await reconcile();
      expect(await view()).toMatchObject({ state: "confirmed" });
      state.record = { ...state.record, ...restored };
      state.addressOn = "node2";
      expect(await needsPass(deps, ref)).toBe(true);
      expect(await reconcileOnce(deps, ref, 0)).toEqual({ retryMs: null, hasMoved: false });
      expect(await needsPass(deps, ref)).toBe(false);
      await advance(600_000);
      expect(await view()).toMatchObject({
        state: "unknown",
        text: "the address is not checked until every node has reported to the restored witness",
      });
      expect(log).toEqual(["node1@1"]);
      state.record = recordOf(1, "node1");
      await reconcile();
      expect(await view()).toMatchObject({ state: "confirmed", text: "on node1" });
    },
  );

  test("moves the address within 10 s after a long cloud outage", async () => {
    const { reconcile, state, advance } = await open();
    state.stepWorks = false;
    await reconcile();
    await advance(10 * 60_000);
    state.stepWorks = true;
    await advance(10_000);
    expect(state.addressOn).toBe("node1");
  });

  test("abandons a hung call and repairs its effect when it completes", async () => {
    const { reconcile, state, driver, advance, view, timers, log } = await open();
    const { step } = driver;
    driver.step = async (desired, ...rest) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      timers.after(120_000, resolve);
      await promise;
      return await step(desired, ...rest);
    };
    await reconcile();
    await advance(CALL_MS_MAX);
    expect(await view()).toMatchObject({ state: "requested" });
    // The cloud has recovered, and another node is primary.
    driver.step = step;
    state.record = recordOf(2, "node2");
    await advance(10_000);
    expect(state.addressOn).toBe("node2");
    await advance(100_000);
    expect(state.addressOn).toBe("node2");
    expect(log).toContain("node1@1");
  });

  test("logs and repairs address drift", async () => {
    const { reconcile, state, advance, logged, log } = await open();
    await reconcile();
    state.addressOn = "node2";
    await advance(GAP_MS_MAX);
    expect(log).toEqual(["node1@1", "node1@1"]);
    expect((await logged("addressDrifted")).map(({ text }) => text)).toEqual([
      "restoring the virtual IP, which moved away from the primary node1: on node2",
    ]);
  });

  test("rechecks once no call of an older epoch can be in flight", async () => {
    const { reconcile, driver, advance } = await open();
    let observations = 0;
    const observe = driver.observe.bind(driver);
    driver.observe = async (...all) => {
      observations += 1;
      return await observe(...all);
    };
    await reconcile();
    await advance(VERIFIED_AFTER_MS - 1);
    const before = observations;
    await advance(1);
    expect(observations).toBe(before + 1);
  });

  test("waits for the new primary's service if addressMoves is afterStart", async () => {
    const { reconciler, cp, clock, advance, log, view } = await open();
    await putCluster(cp, "prod", { addressMoves: "afterStart" }, "person:ann");
    const sendReport = async (readiness: "Ready" | "Transient") => {
      const { events, ...nodeReport } = report("ALONE", { readiness });
      const version = (await cp.reports.read("prod", "node1"))?.version ?? 0;
      const receipt = { receivedAtMs: clock.nowMs(), offsetMs: 0, errorMs: 5, silenceTold: false };
      await cp.reports.write("prod", "node1", version, { report: nodeReport, ...receipt });
      for (const module of nodeReport.modules) reconciler.onReport("prod", "node1", module);
      await settle();
    };
    await sendReport("Transient");
    expect(log).toEqual([]);
    expect((await view())?.text).toContain("when the service on node1 is up");
    await advance(1_000);
    await sendReport("Ready");
    expect(log).toEqual(["node1@1"]);
  });

  test("survives a driver that throws, and tries again", async () => {
    const { reconcile, driver, advance } = await open();
    let observations = 0;
    driver.observe = async () => {
      observations += 1;
      throw new Error("broken");
    };
    await reconcile();
    await advance(RETRY_MS);
    expect(observations).toBe(2);
  });
});
