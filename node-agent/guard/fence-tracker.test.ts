import { describe, expect, test } from "vitest";
import type { GuardedModule } from "../platform/fence-order.ts";
import {
  DEAD_AGENT_GRACE_MS,
  FenceTracker,
  HELD_MS_MAX,
  HUNG_AGENT_KILL_MS,
  isPause,
  LIVE_AGENT_GRACE_MS,
} from "./fence-tracker.ts";

const TARGETS = { addresses: [], cgroupPath: "/c", processMark: null, ownMounts: [] };
const LEASE_END = 10_000;

const shop = (change: Partial<GuardedModule> = {}): GuardedModule => ({
  moduleId: "shop",
  leaseUntilBootMs: LEASE_END,
  isFencedByAgent: false,
  targets: TARGETS,
  ...change,
});

function trackerWith(module: GuardedModule, atMs = 9_000): FenceTracker {
  const tracker = new FenceTracker();
  tracker.note({ isMainHung: false, modules: [module] }, atMs);
  return tracker;
}

function trackerWithDeadAgent(module: GuardedModule): FenceTracker {
  const tracker = trackerWith(module);
  tracker.noteAgentDied();
  return tracker;
}

/** Sends a report at `atMs`, and returns whether the module must be fenced then. */
function isDueWithLiveAgent(tracker: FenceTracker, module: GuardedModule, atMs: number): boolean {
  tracker.note({ isMainHung: false, modules: [module] }, atMs);
  return tracker.due(true, atMs).length > 0;
}

describe("with a live agent", () => {
  test("a fence is due only after the agent's grace period", () => {
    const tracker = trackerWith(shop());
    expect(isDueWithLiveAgent(tracker, shop(), LEASE_END + LIVE_AGENT_GRACE_MS - 1)).toBe(false);
    expect(isDueWithLiveAgent(tracker, shop(), LEASE_END + LIVE_AGENT_GRACE_MS)).toBe(true);
  });

  test("no fence is due for a module that the agent has fenced", () => {
    const fenced = shop({ isFencedByAgent: true });
    expect(isDueWithLiveAgent(trackerWith(shop()), fenced, LEASE_END + 60_000)).toBe(false);
  });

  test("the grace period restarts when the agent lifts its own fence", () => {
    const unfencedAt = LEASE_END + 60_000;
    const tracker = trackerWith(shop());
    tracker.note({ isMainHung: false, modules: [shop({ isFencedByAgent: true })] }, unfencedAt - 1);
    expect(isDueWithLiveAgent(tracker, shop(), unfencedAt)).toBe(false);
    expect(isDueWithLiveAgent(tracker, shop(), unfencedAt + LIVE_AGENT_GRACE_MS - 1)).toBe(false);
    expect(isDueWithLiveAgent(tracker, shop(), unfencedAt + LIVE_AGENT_GRACE_MS)).toBe(true);
  });

  test("a lease that is no longer reported counts as expired", () => {
    const tracker = trackerWith(shop());
    const gone = shop({ leaseUntilBootMs: null });
    expect(isDueWithLiveAgent(tracker, gone, 9_100)).toBe(false);
    expect(isDueWithLiveAgent(tracker, gone, 9_100 + LIVE_AGENT_GRACE_MS)).toBe(true);
  });

  test("no fence is due before the first lease", () => {
    const waiting = shop({ leaseUntilBootMs: null });
    expect(isDueWithLiveAgent(trackerWith(waiting), waiting, 60_000)).toBe(false);
  });

  test("an unresponsive agent counts as frozen, so a fence is due when the lease ends", () => {
    const tracker = trackerWith(shop({ isFencedByAgent: true }));
    expect(tracker.due(true, LEASE_END + DEAD_AGENT_GRACE_MS - 1)).toEqual([]);
    expect(tracker.due(true, LEASE_END + DEAD_AGENT_GRACE_MS)).toEqual([
      { moduleId: "shop", targets: TARGETS, step: "hold", isOrphan: false },
    ]);
  });

  test("with a module held, the agent is killed only after reporting nothing for longer than the pause limit", () => {
    const tracker = trackerWith(shop({ pauseMs: 1_100 }), LEASE_END - 1);
    tracker.noteHeld("shop", LEASE_END + 600);
    expect(tracker.isAgentUnresponsive(LEASE_END + 1_099)).toBe(false);
    expect(tracker.isAgentUnresponsive(LEASE_END + 1_100)).toBe(true);
  });

  test("a hung agent is killed after a timeout, unless it recovers", () => {
    const tracker = new FenceTracker();
    const hung = { isMainHung: true, modules: [] };
    tracker.note(hung, 1_000);
    tracker.note(hung, 900 + HUNG_AGENT_KILL_MS);
    expect(tracker.isAgentUnresponsive(900 + HUNG_AGENT_KILL_MS)).toBe(false);
    expect(tracker.isAgentUnresponsive(1_000 + HUNG_AGENT_KILL_MS)).toBe(true);
    tracker.note({ isMainHung: false, modules: [] }, 20_000);
    expect(tracker.isAgentUnresponsive(60_000)).toBe(false);
  });
});

describe("after a pause of the whole machine", () => {
  const RESUMED = LEASE_END + 4_000;
  const trackerAfterPause = (): FenceTracker => {
    const tracker = trackerWith(shop(), LEASE_END - 500);
    tracker.notePause({ fromBootMs: LEASE_END - 480, toBootMs: RESUMED });
    return tracker;
  };

  test("the agent's grace period for an expired lease counts from the end of the pause", () => {
    const tracker = trackerAfterPause();
    expect(tracker.due(true, RESUMED)).toEqual([]);
    expect(isDueWithLiveAgent(tracker, shop(), RESUMED + LIVE_AGENT_GRACE_MS - 1)).toBe(false);
    expect(isDueWithLiveAgent(tracker, shop(), RESUMED + LIVE_AGENT_GRACE_MS)).toBe(true);
  });

  test("no fence is due if the agent then fences the module", () => {
    const tracker = trackerAfterPause();
    const fenced = shop({ isFencedByAgent: true });
    expect(isDueWithLiveAgent(tracker, fenced, RESUMED + 20)).toBe(false);
    expect(isDueWithLiveAgent(tracker, fenced, RESUMED + 60_000)).toBe(false);
  });

  test("an agent that stops reporting counts as frozen", () => {
    const tracker = trackerAfterPause();
    expect(tracker.due(true, RESUMED + 500)).toEqual([]);
    expect(tracker.due(true, RESUMED + 501)).toHaveLength(1);
  });

  test("a dead agent gets no grace period", () => {
    const tracker = trackerAfterPause();
    tracker.noteAgentDied();
    expect(tracker.due(false, RESUMED)).toHaveLength(1);
  });

  test("a second pause does not extend the deadline", () => {
    const tracker = trackerAfterPause();
    tracker.notePause({ fromBootMs: RESUMED + 100, toBootMs: RESUMED + 5_000 });
    expect(tracker.due(true, RESUMED + 5_000)).toHaveLength(1);
  });
});

describe("after the agent's death", () => {
  test("the module runs until its lease ends", () => {
    const tracker = trackerWithDeadAgent(shop());
    expect(tracker.due(false, LEASE_END)).toEqual([]);
    expect(tracker.due(false, LEASE_END + DEAD_AGENT_GRACE_MS)).toHaveLength(1);
  });

  test("a module that the agent had fenced is fenced by the guard", () => {
    const tracker = trackerWithDeadAgent(shop({ isFencedByAgent: true }));
    expect(tracker.due(false, LEASE_END + DEAD_AGENT_GRACE_MS)).toHaveLength(1);
  });

  test("a module without a lease is fenced at once", () => {
    const tracker = trackerWithDeadAgent(shop({ leaseUntilBootMs: null }));
    expect(tracker.due(false, 9_000 + DEAD_AGENT_GRACE_MS)).toHaveLength(1);
  });

  test("a module with a standing vote is never fenced", () => {
    const tracker = trackerWithDeadAgent(shop({ leaseUntilBootMs: Number.MAX_SAFE_INTEGER }));
    expect(tracker.due(false, 1e12)).toEqual([]);
  });

  test("a new agent that does not report the module leaves the deadline unchanged", () => {
    const tracker = trackerWithDeadAgent(shop());
    tracker.note({ isMainHung: false, modules: [] }, LEASE_END + DEAD_AGENT_GRACE_MS);
    expect(tracker.due(true, LEASE_END + LIVE_AGENT_GRACE_MS)).toHaveLength(1);
  });

  test("a new agent that renews the lease in time keeps the application", () => {
    const tracker = trackerWithDeadAgent(shop());
    const renewed = shop({ leaseUntilBootMs: LEASE_END + 5_000 });
    expect(isDueWithLiveAgent(tracker, renewed, LEASE_END + 2_000)).toBe(false);
  });
});

describe("a module that the guard has frozen (held)", () => {
  const held = (): FenceTracker => {
    const tracker = trackerWithDeadAgent(shop());
    const atMs = LEASE_END + DEAD_AGENT_GRACE_MS;
    expect(tracker.due(false, atMs)).toMatchObject([{ step: "hold", isOrphan: true }]);
    tracker.noteHeld("shop", atMs);
    return tracker;
  };
  const HOLD_END = LEASE_END + DEAD_AGENT_GRACE_MS + HELD_MS_MAX;

  test("is taken down if no agent adopts it", () => {
    expect(held().due(false, HOLD_END - 1)).toEqual([]);
    expect(held().due(false, HOLD_END)).toMatchObject([{ step: "takeDown" }]);
  });

  test("is left to the agent that adopts it, until that agent dies too", () => {
    const tracker = held();
    const adopted = shop({ leaseUntilBootMs: null, isFencedByAgent: true });
    expect(isDueWithLiveAgent(tracker, adopted, HOLD_END + 60_000)).toBe(false);
    tracker.noteAgentDied();
    expect(tracker.due(false, HOLD_END + 60_000)).toMatchObject([{ step: "takeDown" }]);
  });

  test("is held again when a new lease has ended", () => {
    const tracker = held();
    const renewed = shop({ leaseUntilBootMs: 20_000 });
    expect(isDueWithLiveAgent(tracker, renewed, 19_000)).toBe(false);
    tracker.noteAgentDied();
    expect(tracker.due(false, 20_000 + DEAD_AGENT_GRACE_MS)).toMatchObject([{ step: "hold" }]);
  });

  test("is taken down when the guard exits", () => {
    expect(held().due(false, Number.MAX_VALUE)).toHaveLength(1);
  });
});

test("a module that was taken down is fenced again only after another lease", () => {
  const tracker = trackerWith(shop());
  expect(isDueWithLiveAgent(tracker, shop(), LEASE_END + LIVE_AGENT_GRACE_MS)).toBe(true);
  tracker.noteFenced("shop");
  expect(isDueWithLiveAgent(tracker, shop(), LEASE_END + 60_000)).toBe(false);
  const renewed = shop({ leaseUntilBootMs: 100_000 });
  expect(isDueWithLiveAgent(tracker, renewed, 90_000)).toBe(false);
  expect(isDueWithLiveAgent(tracker, renewed, 100_000 + LIVE_AGENT_GRACE_MS)).toBe(true);
});

test("a module that is reported without targets is no longer guarded", () => {
  const tracker = trackerWith(shop());
  expect(isDueWithLiveAgent(tracker, shop({ targets: null }), LEASE_END + 60_000)).toBe(false);
});

describe("a module that is held for a dead agent", () => {
  function held(change: Partial<GuardedModule> = {}): FenceTracker {
    const tracker = trackerWithDeadAgent(shop(change));
    tracker.noteHeld("shop", LEASE_END);
    return tracker;
  }

  test("is taken down after its own giveUpAfter", () => {
    const tracker = held({ giveUpMs: 80_000 });
    expect(tracker.due(false, LEASE_END + 79_999)).toEqual([]);
    expect(tracker.due(false, LEASE_END + 80_000)).toMatchObject([{ step: "takeDown" }]);
  });

  test("is not taken down earlier because the guard was paused", () => {
    const tracker = held();
    tracker.notePause({ fromBootMs: LEASE_END, toBootMs: LEASE_END + 60_000 });
    expect(tracker.due(false, LEASE_END + 60_000)).toEqual([]);
    expect(tracker.due(false, LEASE_END + 60_000 + HELD_MS_MAX)).toHaveLength(1);
  });

  test.each([
    [2, 0],
    [3, 1],
  ])(
    "with a new agent running, after %i times the hold limit, has %i takedowns due",
    (factor, count) => {
      const tracker = held();
      const nowMs = LEASE_END + factor * HELD_MS_MAX;
      tracker.note({ isMainHung: false, modules: [] }, nowMs);
      expect(tracker.due(true, nowMs)).toHaveLength(count);
    },
  );
});

test("a frozen agent is replaced although its module has a standing vote, and the module keeps running", () => {
  const tracker = trackerWith(
    shop({ leaseUntilBootMs: Number.MAX_SAFE_INTEGER, pauseMs: 2000 }),
    0,
  );
  expect(tracker.isAgentUnresponsive(HELD_MS_MAX)).toBe(false);
  expect(tracker.isAgentUnresponsive(HELD_MS_MAX + 1)).toBe(true);
  tracker.noteAgentDied();
  expect(tracker.isAgentUnresponsive(2 * HELD_MS_MAX)).toBe(false);
  expect(tracker.due(false, 2 * HELD_MS_MAX)).toEqual([]);
});

describe("the guard may sleep", () => {
  test("only until a dead agent's module would be due", () => {
    const tracker = trackerWith(shop());
    expect(tracker.isQuietUntil(LEASE_END + DEAD_AGENT_GRACE_MS - 1)).toBe(true);
    expect(tracker.isQuietUntil(LEASE_END + DEAD_AGENT_GRACE_MS)).toBe(false);
  });

  test("neither while it holds a module, nor while the main thread is hung", () => {
    const [held, hung] = [trackerWith(shop()), trackerWith(shop())];
    held.noteHeld("shop", 9_000);
    hung.note({ isMainHung: true, modules: [shop()] }, 9_000);
    expect([held.isQuietUntil(9_001), hung.isQuietUntil(9_001)]).toEqual([false, false]);
  });
});

test.each([50, 300])("with a tick of %i ms, only its own delay makes a pause", (tickMs) => {
  const lateBy = (ms: number) => isPause({ fromBootMs: 0, toBootMs: tickMs + ms }, tickMs);
  expect([lateBy(0), lateBy(450), lateBy(451)]).toEqual([false, false, true]);
});
