import { describe, expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import { beginFarm, decideFarm } from "./decide-farm.ts";
import {
  type FarmContext,
  type FarmDecision,
  type FarmEvent,
  type FarmState,
  NEW_FARM,
} from "./farm-state.ts";
import { weightNow } from "./weights.ts";

const DRAIN_MS = 15_000;
const at = (nowMs: number, isInMaintenance = false): FarmContext => ({
  nowMs,
  drainMs: DRAIN_MS,
  isInMaintenance,
});

/** A fake script runner. */
class Scripts {
  target: "STOP" | "WAIT" | "UP" = "STOP";
  state: "STOP" | "WAIT" | "UP" = "STOP";
  isRestarting = false;
  /** Completion is reported even if no script had to run. */
  isBusy = false;

  apply({ effects }: FarmDecision): void {
    for (const effect of effects) {
      this.isBusy = true;
      if (effect.kind === "restart") this.isRestarting = true;
      else this.target = effect.state;
    }
  }

  finish(): FarmEvent {
    this.isBusy = false;
    this.isRestarting = false;
    this.state = this.target;
    return { kind: ({ STOP: "inStop", WAIT: "inWait", UP: "inUp" } as const)[this.state] };
  }
}

/** In `steps`, `…` lets the scripts finish and a number advances the clock. */
function runScenario(...steps: readonly (FarmEvent["kind"] | "…" | number)[]) {
  const scripts = new Scripts();
  let state: FarmState = NEW_FARM;
  let nowMs = 1_000;
  const messages: string[] = [];
  const post = (event: FarmEvent) => {
    const decision = decideFarm(state, event, at(nowMs));
    state = decision.state;
    scripts.apply(decision);
    messages.push(...[decision.reason ?? "", decision.refusal ?? ""].filter((text) => text !== ""));
  };
  for (const step of steps) {
    if (step === "…") while (scripts.isBusy) post(scripts.finish());
    else if (typeof step !== "number") post(eventOf(step));
    else {
      nowMs += step;
      post({ kind: "ticked" });
    }
  }
  return { state, scripts, messages, nowMs };
}

function eventOf(kind: FarmEvent["kind"]): FarmEvent {
  if (kind === "blocked") return { kind, blocker: "intf.eth0 is down" };
  if (kind === "stopCalled" || kind === "stopStartCalled") return { kind, reason: "by maxloop" };
  return { kind };
}

describe("a farm node", () => {
  test("starts, serves, drains and stops", () => {
    const { messages, state } = runScenario("start", "…", "stop", DRAIN_MS, "…");
    expect(messages).toEqual([
      ...["starting", "starting the application", "serving"],
      ...["draining; stopping in 15 s", "stopping", "stopped"],
    ]);
    expect(state).toMatchObject({ phase: "stopped", isWanted: false });
  });

  test("stays stopped and reports the reason after a checker stops it", () => {
    const { state, messages } = runScenario("start", "…", "stopCalled", "…");
    expect(state).toMatchObject({ phase: "stopped", isWanted: false });
    expect(messages.at(-1)).toBe("stopped: by maxloop");
  });

  test("restarts in place on request, and stops and starts for a checker", () => {
    expect(runScenario("start", "…", "restart", DRAIN_MS).scripts).toMatchObject({
      isRestarting: true,
    });
    expect(runScenario("start", "…", "stopStartCalled", "…").state.phase).toBe("up");
  });

  test("when drained takes no new clients, stops at once, and resumes on start", () => {
    const drained = runScenario("start", "…", "drain", DRAIN_MS);
    expect(drained.state.phase).toBe("up");
    expect(weightNow(drained.state, 100, 0, drained.nowMs)).toBe(0);
    expect(runScenario("start", "…", "drain", DRAIN_MS, "stop").state.phase).toBe("stopping");
    const resumed = runScenario("start", "…", "drain", DRAIN_MS, "start");
    expect(weightNow(resumed.state, 100, 0, resumed.nowMs)).toBe(100);
  });

  test("stays drained across a checker's restart and an agent shutdown", () => {
    expect(
      runScenario("start", "…", "drain", "stopStartCalled", "…").state.drainedSinceMs,
    ).not.toBeNull();
    const afterShutdown = runScenario("start", "…", "drain", "leave", DRAIN_MS, "…").state;
    expect(afterShutdown).toMatchObject({ phase: "stopped", isWanted: true });
    expect(afterShutdown.drainedSinceMs).not.toBeNull();
  });

  test("follows the latest request", () => {
    expect(runScenario("start", "…", "stop", "start").state.phase).toBe("up");
    expect(runScenario("start", "…", "stop", DRAIN_MS, "start", "…").state.phase).toBe("up");
    expect(runScenario("start", "stop", "…").state.phase).toBe("stopped");
    // A checker event does not cancel a requested stop.
    const between = runScenario("start", "…", "stop", "blocked", "…", "unblocked", "…");
    expect(between.state.phase).toBe("stopped");
    expect(runScenario("start", "…", "restart", "stop", DRAIN_MS, "…").state.phase).toBe("stopped");
  });

  test("rejects drain and restart unless it is serving", () => {
    expect(runScenario("drain").messages).toEqual([
      "the module is not running on this node: start it first",
    ]);
    expect(runScenario("start", "restart").messages.at(-1)).toBe(
      "the module is not serving yet: wait until it is UP",
    );
  });

  test("ignores checkers until maintenance ends", () => {
    const { state } = runScenario("start", "…");
    const held = decideFarm(state, { kind: "blocked", blocker: "x" }, at(2_000, true));
    expect(held.state.phase).toBe("up");
    expect(decideFarm(held.state, { kind: "ticked" }, at(3_000)).state.phase).toBe("entering");
  });

  test("adopts a running application after an agent restart, unless a stop was requested", () => {
    const found = { isWanted: true, isDrained: false, isServing: true };
    expect(beginFarm(found, at(5_000))).toMatchObject({ state: { phase: "up" }, effects: [] });
    const unwanted = beginFarm({ ...found, isWanted: false }, at(5_000));
    expect(unwanted.state.phase).toBe("stopping");
    expect(beginFarm({ ...found, isServing: false }, at(5_000)).state.phase).toBe("entering");
  });
});

test("a weight rises in steps after a start", () => {
  const { state, nowMs } = runScenario("start", "…");
  const weights = [0, 1_500, 9_999, 10_000].map((ms) => weightNow(state, 100, 10_000, nowMs + ms));
  expect(weights).toEqual([10, 20, 100, 100]);
});

const KINDS = [
  ...(["start", "stop", "restart", "drain", "leave", "stopStartCalled", "stopCalled"] as const),
  ...(["blocked", "unblocked", "ticked"] as const),
];

test("after any events, only a running node gets clients and the last request takes effect", async () => {
  const step = fc.oneof(
    fc.constantFrom(...KINDS),
    fc.constantFrom("…" as const),
    fc.integer({ min: 1, max: 2 * DRAIN_MS }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const { state, scripts, nowMs } = runScenario(...steps);
      if (weightNow(state, 100, 0, nowMs) > 0) expect(scripts.target).toBe("UP");
      const stopped = runScenario(...steps, "stop", DRAIN_MS, "…", DRAIN_MS, "…");
      expect([stopped.state.phase, stopped.scripts.state]).toEqual(["stopped", "STOP"]);
      const started = runScenario(...steps, "unblocked", "start", "…");
      expect([started.state.phase, started.scripts.state]).toEqual(["up", "UP"]);
      expect(started.state.drainedSinceMs).toBeNull();
    }),
  );
});
