import { afterEach, beforeEach, expect, test } from "vitest";
import type { CommandResult, NodeCommand } from "#model/contract/agent/commands.ts";
import { err, ok } from "#model/shared/result.ts";
import { type CommandTarget, runCommand } from "../modules/mirror/commands/run-command.ts";
import { ModuleRig } from "../modules/mirror/testing/module-rig.ts";
import { CommandPoller } from "./command-poller.ts";

const stopping = { current: new AbortController() };
let rig: ModuleRig;
let isInstalled = true;
/** The result of each poll; null is a failed poll. Later polls return no commands. */
let polls: (readonly NodeCommand[] | null)[] = [];
let known: (readonly string[])[] = [];
let acknowledged: CommandResult[] = [];
let isReachable = true;
let lookups = 0;
let stops = 0;
let started: Promise<boolean>;
let polling: Promise<void>;

beforeEach(async () => {
  stopping.current = new AbortController();
  [isInstalled, isReachable] = [true, true];
  [polls, known, acknowledged] = [[], [], []];
  [lookups, stops] = [0, 0];
  started = Promise.resolve(true);
  rig = new ModuleRig();
  await rig.module.start("asBefore");
});
afterEach(async () => {
  stopping.current.abort();
  await polling;
  await rig.close();
});

const command = (id: string, overrides: Partial<NodeCommand> = {}): NodeCommand => ({
  id,
  operationId: id,
  moduleId: "shop",
  kind: "stop",
  actor: "person:ann",
  remainingMs: 10_000,
  ...overrides,
});

function target(): CommandTarget {
  return {
    module: rig.module,
    started,
    until: async (isTrue) => {
      stops += 1;
      return isTrue();
    },
    requireFullResync: () => undefined,
    repair: async () => ({ outcome: "refused", text: "no secondary is in sync" }),
    hold: () => undefined,
    heldUntilMs: null,
    comparisons: { begin: async () => "no secondary is attached", cancel: () => false },
    isFullyStopped: true,
    isEnding: false,
  };
}

function follow(...results: typeof polls): void {
  polls = results;
  const { signal } = stopping.current;
  const poller = new CommandPoller({
    client: {
      commands: async (ids) => {
        known.push(ids);
        const next = polls.shift();
        if (next === null) return err({ kind: "unknown", detail: "connection refused" });
        // An empty poll must yield, or the poller would spin.
        await new Promise((resolve) => setImmediate(resolve));
        return ok({ commands: [...(next ?? [])] });
      },
      acknowledge: async (results) => {
        acknowledged.push(...results);
        return isReachable
          ? ok({ taken: 1, ignored: 0 })
          : err({ kind: "unknown", detail: "connection refused" });
      },
    },
    signal,
    isConfigured: (id) => id === "slow",
    find: () => {
      lookups += 1;
      return isInstalled ? { command: (received) => runCommand(received, target()) } : null;
    },
    jitter: (durationMs) => durationMs,
    sleep: () => new Promise((resolve) => setImmediate(resolve)),
    reachability: { noteFailure: () => undefined },
    log: () => undefined,
  });
  polling = poller.follow();
}

test("a command that is delivered repeatedly runs once, and later polls list it as known", async () => {
  follow([command("a")], [command("a")], null, [command("a"), command("b")]);
  await expect.poll(() => acknowledged.length).toBe(2);
  await expect.poll(() => polls.length).toBe(0);
  expect(acknowledged.map(({ id, outcome }) => `${id} ${outcome}`)).toEqual(["a done", "b done"]);
  expect(stops).toBe(2);
  await expect.poll(() => known.at(-1)).toEqual(["a", "b"]);
});

test("a result is sent again until the control plane has received it", async () => {
  isReachable = false;
  follow([command("a")]);
  await expect.poll(() => acknowledged.length).toBeGreaterThan(2);
  isReachable = true;
  const [pollCount, before] = [known.length, acknowledged.length];
  await expect.poll(() => known.length).toBeGreaterThan(pollCount + 20);
  // One request may have been in flight.
  expect(acknowledged.length).toBeLessThanOrEqual(before + 1);
  expect(new Set(acknowledged.map(({ outcome }) => outcome))).toEqual(new Set(["done"]));
});

test("a command waits for a module that is being installed", async () => {
  isInstalled = false;
  follow([command("a")]);
  await expect.poll(() => lookups).toBeGreaterThan(3);
  expect(acknowledged).toEqual([]);
  isInstalled = true;
  await expect.poll(() => acknowledged).toMatchObject([{ id: "a", outcome: "done" }]);
});

test("a command for a module that is never installed is refused after its timeout", async () => {
  isInstalled = false;
  follow([command("a", { remainingMs: 20 })]);
  await expect.poll(() => acknowledged).toMatchObject([{ id: "a", outcome: "refused" }]);
});

test("a slow command is reported as running, and is not repeated by a later agent", async () => {
  const opened = Promise.withResolvers<boolean>();
  started = opened.promise;
  follow([command("slow", { remainingMs: 20 }), command("old", { remainingMs: 0 })]);
  const results = () => acknowledged.map(({ id, outcome }) => `${id} ${outcome}`);
  await expect.poll(results).toEqual(["old unknown", "slow running"]);
  opened.resolve(true);
  await expect.poll(results).toContain("slow done");
  expect(stops).toBe(1);
});

test("a command that throws is reported as failed, and the next command still runs", async () => {
  rig.module.control.command = () => {
    throw new Error("broken on purpose");
  };
  follow([command("a")]);
  await expect
    .poll(() => acknowledged)
    .toMatchObject([{ id: "a", outcome: "failed", text: "broken on purpose" }]);
  polls.push([command("b", { moduleId: "other" })]);
  await expect.poll(() => acknowledged.map(({ id }) => id)).toEqual(["a", "b"]);
});

test("a start waits for a slow installation, until a later command arrives", async () => {
  isInstalled = false;
  const slow = { moduleId: "slow", remainingMs: 1 };
  follow([command("a", { ...slow, kind: "start" })]);
  await expect.poll(() => acknowledged).toMatchObject([{ id: "a", outcome: "running" }]);
  const before = lookups;
  await expect.poll(() => lookups).toBeGreaterThan(before + 3);
  polls.push([command("b", slow)]);
  await expect.poll(() => acknowledged.filter(({ id }) => id === "a").length).toBe(2);
});
