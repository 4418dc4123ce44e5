import { describe, expect, test } from "vitest";
import { moduleOf } from "../testing/module-of.ts";
import { NOW_MS, type Scenario, snapshotOf } from "../testing/scenarios.ts";
import { type ActionIntent, commandLine, planAction, requestOf } from "./action-plan.ts";
import { operationItems } from "./operation-items.ts";

const intent = (kind: ActionIntent["kind"], node: string | null = null): ActionIntent => ({
  moduleId: "shop",
  kind,
  node,
});
const plan = (scenario: Scenario, action: ActionIntent) =>
  planAction(action, { module: moduleOf(scenario), operations: [], nowMs: NOW_MS });

describe("action plans for a mirror", () => {
  test.each([
    ["normal", intent("switchover"), "consequences"],
    ["normal", intent("stop", "node2"), "simple"],
    ["normal", intent("stop", "node1"), "consequences"],
    ["normal", intent("stop"), "consequences"],
    ["normal", intent("restart"), "simple"],
    ["unprotected", intent("start", "node2"), "none"],
    ["stopped", intent("start"), "none"],
    ["first-start", intent("start"), "choice"],
    ["down", intent("force-primary", "node2"), "typed"],
    ["normal", intent("maintenance-on"), "duration"],
    ["maintenance", intent("maintenance-on"), "duration"],
    ["maintenance", intent("maintenance-off"), "simple"],
  ] as const)("%s, %o: confirmation %s, not blocked", (scenario, action, level) => {
    expect(plan(scenario, action)).toMatchObject({ level, blocked: null });
  });

  const [switchover, force] = [intent("switchover"), intent("force-primary", "node2")];
  test.each([
    ["normal", intent("start"), "none", "The module is already started."],
    ["normal", intent("switchover", "node1"), "simple", "node1 is already the primary."],
    ["unprotected", switchover, "consequences", "Cannot switch over: node2 is not SECOND."],
    [
      "recovering",
      switchover,
      "consequences",
      "Cannot switch over: node2 is not in the in-sync set.",
    ],
    ["stopped", intent("stop"), "simple", "The module is already stopped."],
    ["stopped", intent("restart"), "simple", "The module is not running on the selected nodes."],
    ["down", switchover, "simple", "There is no primary to switch over from."],
    ["normal", force, "typed", "node1 is the active primary: switch over instead."],
    ["normal", intent("maintenance-off"), "simple", "The module is not in maintenance."],
  ] as const)("%s, %o: confirmation %s, blocked: %s", (scenario, action, level, blocked) => {
    expect(plan(scenario, action)).toMatchObject({ level, blocked });
  });

  test("a switchover lists its preconditions", () => {
    expect(plan("normal", intent("switchover")).checks).toEqual([
      { text: "node2 is SECOND", isMet: true },
      { text: "node2 is in sync (lag 3 ms)", isMet: true },
      { text: "no resync is running", isMet: true },
    ]);
  });

  test("a forced promotion reports the possible data loss, quantified if known", () => {
    const known = plan("down", intent("force-primary", "node2"));
    const loss = known.loss.join(" ");
    expect(loss).toContain("node2 may lack writes acknowledged after 2026-11-23 11:57:00 UTC");
    expect(loss).toContain("Up to 3 min of writes may be lost.");
    expect(loss).toContain("At least 214 changes (3.0 MiB) are missing.");
    expect(known.sentences.join(" ")).toContain("node1 last reported 42 s ago as PRIM");
    // A node in the in-sync set has no data loss to warn about.
    expect(plan("down", intent("force-primary", "node1")).loss.join(" ")).toContain("no data loss");
    expect(plan("first-start", intent("force-primary", "node1")).loss.join(" ")).toContain(
      "possible data loss is unknown",
    );
  });

  test("maintenance is sent with its duration, and plans explain its effects", () => {
    const action = intent("maintenance-on");
    expect(plan("maintenance", action).sentences.join(" ")).toContain(
      "replaces the current maintenance window",
    );
    const stopped = plan("maintenance", intent("stop", "node1")).sentences.join(" ");
    expect(stopped).toContain("Failover is disabled during maintenance: switch over first.");
    expect(requestOf(action, 41, null, 7_200_000)).toEqual({
      kind: "maintenance-on",
      forMs: 7_200_000,
    });
    expect(commandLine(action, null, 7_200_000)).toBe(
      "mirrorfarm module maintenance on shop --for 2h",
    );
    expect(requestOf(intent("maintenance-off"), 41, null)).toEqual({ kind: "maintenance-off" });
  });

  test("a running operation blocks only another of the same kind", () => {
    const running = { state: "running", kind: "switchover", moduleId: "shop", node: "node2" };
    const context = { module: moduleOf("normal"), operations: [running], nowMs: NOW_MS };
    const blocked = (action: ActionIntent) => planAction(action, context as never).blocked;
    expect(blocked(intent("switchover"))).toBe("This operation is already in progress.");
    expect(blocked(intent("stop"))).toBe(null);
  });

  test.each([
    [intent("start"), "node1", "mirrorfarm module start shop --data-from node1 --keep-version"],
    [intent("stop", "node2"), null, "mirrorfarm module stop shop --node node2"],
    [intent("switchover", "node2"), null, "mirrorfarm module switch shop --to node2"],
    [intent("force-primary", "node2"), null, "mirrorfarm module force-primary shop --to node2"],
    [intent("maintenance-off"), null, "mirrorfarm module maintenance off shop"],
  ] as const)("%o has an equivalent CLI command", (action, dataFrom, line) => {
    expect(commandLine(action, dataFrom)).toBe(line);
  });
});

describe("the flash bar", () => {
  const operation = {
    id: "op1",
    moduleId: "shop",
    kind: "switchover",
    state: "running",
    text: "",
    actor: "person:ann",
    createdAtMs: NOW_MS,
    deadlineMs: NOW_MS,
    finishedAtMs: null,
    steps: [],
  } as const;
  const shop = { id: "shop", health: "Protected", sinceMs: NOW_MS + 1 } as const;
  const items = (changes: object, dismissed: string[] = []) =>
    operationItems([{ ...operation, ...changes }], new Set(dismissed), NOW_MS + 60_000, [shop]);

  test("shows a running operation with its current step", () => {
    const step = { id: "s", nodeId: "node1", phase: 0, kind: "switchover" };
    const steps = [{ ...step, state: "running", text: "stop_prim", updatedAtMs: NOW_MS }];
    expect(items({ steps })).toMatchObject([
      { type: "in-progress", header: "Switching over shop", content: "node1 running: stop_prim" },
    ]);
  });

  test("hides a success after a while, and keeps a failure until it is dismissed", () => {
    expect(items({ state: "done", finishedAtMs: NOW_MS })).toEqual([]);
    expect(items({ state: "done", finishedAtMs: NOW_MS + 50_000 })).toHaveLength(1);
    const failed = { state: "failed", finishedAtMs: NOW_MS, text: "node2 said no" };
    expect(items(failed)).toMatchObject([{ type: "error", content: "node2 said no" }]);
    expect(items(failed, ["op1"])).toEqual([]);
    const unknown = { state: "unknown", finishedAtMs: NOW_MS, text: "node2 did not say" };
    expect(items(unknown)).toMatchObject([{ type: "warning", content: "node2 did not say" }]);
  });

  test("shows a failure with its time until it is superseded", () => {
    const failed = { ...operation, steps: [], state: "failed" as const, finishedAtMs: NOW_MS };
    const retry = { ...operation, steps: [], id: "op2", createdAtMs: NOW_MS + 5 };
    expect(items(failed)).toMatchObject([{ atMs: NOW_MS }]);
    expect(operationItems([retry, failed], new Set(), NOW_MS, [shop])).toMatchObject([
      { id: "op2" },
    ]);
    expect(items({ ...failed, kind: "start" })).toEqual([]);
    expect(items({ ...failed, moduleId: "uninstalled" })).toEqual([]);
  });

  test("omits internal operations", () => {
    expect(items({ kind: "announce-address" })).toEqual([]);
  });
});

describe("action plans for a farm", () => {
  const web = snapshotOf("farm").modules.find(({ id }) => id === "web");
  const planOf = (kind: ActionIntent["kind"], node: string | null) => {
    if (web === undefined) throw new Error("no farm");
    return planAction(
      { moduleId: "web", kind, node },
      { module: web, operations: [], nowMs: NOW_MS },
    );
  };
  test.each([
    ["start", null, "none", null],
    ["start", "node1", "none", "The module is already started."],
    ["start", "node2", "none", null],
    ["stop", "node1", "consequences", null],
    ["stop", "node2", "simple", null],
    ["stop", "node3", "simple", "The module is already stopped."],
    ["restart", null, "simple", null],
    ["restart", "node3", "simple", "The module is not running on the selected nodes."],
    ["drain", "node1", "consequences", null],
    ["drain", "node2", "simple", "The node is already drained."],
    ["switchover", null, "simple", "Only mirror modules have a primary; web is a farm module."],
    ["maintenance-on", null, "duration", null],
  ] as const)("%s on %s: confirmation %s, blocked: %s", (kind, node, level, blocked) => {
    expect(planOf(kind, node)).toMatchObject({ level, blocked });
  });
});
