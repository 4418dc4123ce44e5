import { beforeEach, expect, test } from "vitest";
import type { DurableState } from "#model/quorum/durable-state.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { NodeConfig, NodeEffect, NodeEvent } from "#model/quorum/types.ts";
import { QUORUM } from "../testing/module-rig.ts";
import { QuorumLoop } from "./quorum-loop.ts";

const CONFIG: NodeConfig = { ...QUORUM, timers: TIMER_PROFILES.default };
const STARTED: NodeEvent = {
  kind: "started",
  durable: null,
  isStateLost: false,
  bootId: "boot1",
  incarnation: "run1",
  data: "empty",
  atBoot: "asBefore",
  newHistoryId: "history1",
};
const START: NodeEvent = { kind: "commanded", command: { kind: "start", dataFrom: null } };

let log: string[];
let persist: (durable: DurableState) => void;
let run: (effect: Exclude<NodeEffect, { kind: "persist" }>) => void;
let loop: QuorumLoop;
beforeEach(() => {
  log = [];
  persist = () => log.push("persist");
  run = (effect) => log.push(effect.kind);
  loop = new QuorumLoop({
    config: CONFIG,
    nowBootMs: () => 1_000,
    persist: (durable) => persist(durable),
    run: (effect) => run(effect),
    onDecided: () => log.push("decided"),
  });
});

test("events before `started` are ignored", () => {
  loop.post(START);
  expect(log).toEqual([]);
  loop.post(STARTED);
  expect(log).toContain("persist");
  expect(log.at(-1)).toBe("decided");
});

test("an event posted by an effect is decided after all effects of the current decision", () => {
  run = (effect) => {
    log.push(effect.kind);
    if (effect.kind === "setTarget" && log.length < 20) loop.post({ kind: "serviceStopped" });
  };
  loop.post(STARTED);
  const first = log.indexOf("decided");
  expect(log.indexOf("setTarget")).toBeLessThan(first);
  expect(log.filter((entry) => entry === "decided")).toHaveLength(2);
});

test("a failed write drops the later effects and leaves `durable` unchanged", () => {
  loop.post(STARTED);
  const before = loop.durable;
  persist = () => {
    throw new Error("no space left");
  };
  log = [];
  loop.post(START);
  expect(loop.durable).toBe(before);
  expect(loop.durable.isStartWanted).toBe(false);
  // The first decision ends at its write; the second is about the failure.
  expect(log[0]).toBe("decided");
  expect(log).toContain("report");
});

test("after an effect has thrown, every later post throws the same error", () => {
  run = () => {
    throw new Error("a bug");
  };
  expect(() => loop.post(STARTED)).toThrow("a bug");
  run = () => undefined;
  expect(() => loop.post({ kind: "ticked" })).toThrow("a bug");
});

test("a closed loop decides nothing", () => {
  loop.post(STARTED);
  loop.close();
  log = [];
  loop.post(START);
  expect(log).toEqual([]);
});
