import { describe, expect, test } from "vitest";
import type { CopyStatus } from "#model/quorum/copy-status.ts";
import type { SimNode } from "#model/quorum/testing/sim-node.ts";
import { World } from "#model/quorum/testing/world.ts";

/** Who leads when the check of the replicated directories finds something. */

const LONG_MS = 40_000;
const INVALID = ["unusable", "unconfirmed", "replaced"] as const;

const found = (kind: Exclude<CopyStatus["kind"], "added">): CopyStatus => ({ kind, reason: kind });
const added = (data: "empty" | "hasData", areAllNew = false): CopyStatus => ({
  kind: "added",
  reason: "added",
  data,
  areAllNew,
});

function restart(node: SimNode, status: CopyStatus | null): void {
  node.boot(false);
  node.tell({ kind: "copyChecked", status });
}

/** Both agents died while a was primary and b was in sync. */
function crashed(): World {
  const world = new World();
  world.startInSync();
  for (const node of world.nodes) node.crash();
  return world;
}

/** Stopped as `module stop` does it, which leaves b outdated, and started again. */
function restarted(a: CopyStatus, b: CopyStatus | null, dataFrom: string | null = null): World {
  const world = new World();
  world.startInSync();
  for (const node of [world.b, world.a]) {
    node.command({ kind: "stop" });
    world.runUntil("stopped", () => node.state?.role.kind === "stopped");
  }
  world.a.tell({ kind: "copyChecked", status: a });
  world.b.tell({ kind: "copyChecked", status: b });
  for (const node of world.nodes) node.command({ kind: "start", dataFrom });
  return world;
}

function leaderOf(world: World): string | null {
  world.runFor(LONG_MS);
  return world.leader()?.id ?? null;
}

function force(node: SimNode): void {
  node.command({
    kind: "forcePrimary",
    seenEpoch: 1,
    historyId: "forced",
    by: "ann",
    reason: "restore",
    withoutWitness: false,
  });
}

describe.each(INVALID)("the last primary's copy is %s", (kind) => {
  test.each([true, false])("the in-sync secondary leads (witness reachable: %s)", (hasWitness) => {
    const world = crashed();
    if (!hasWitness) world.cutWitness();
    restart(world.a, found(kind));
    restart(world.b, null);
    expect(leaderOf(world)).toBe("b");
    expect(world.a.state?.role.kind).toBe(kind === "replaced" ? "following" : "waiting");
  });

  test("an outdated secondary does not lead, and the primary resumes when its disk is back", () => {
    const world = restarted(found(kind), null);
    expect(leaderOf(world)).toBeNull();
    expect(world.a.reason).toBe(kind);
    world.a.tell({ kind: "copyChecked", status: null });
    expect(leaderOf(world)).toBe("a");
    expect(world.record).toMatchObject({ epoch: 1, inSync: ["a", "b"] });
  });

  test("force-primary waits for the check and accepts the copy only if it can be mounted", () => {
    const world = restarted(found("checking"), null);
    force(world.a);
    expect(leaderOf(world)).toBeNull();
    world.a.tell({ kind: "copyChecked", status: found(kind) });
    expect(leaderOf(world)).toBe(kind === "unusable" ? null : "a");
    expect(world.record?.epoch).toBe(kind === "unusable" ? 1 : 2);
  });
});

test.each([...INVALID, "checking", "edited"] as const)("a %s secondary is not promoted", (kind) => {
  const world = crashed();
  restart(world.b, found(kind));
  expect(leaderOf(world)).toBeNull();
  world.b.tell({ kind: "copyChecked", status: null });
  expect(leaderOf(world)).toBe("b");
});

test("force-primary on the other node outlasts the lease of a primary that just stopped", () => {
  const world = restarted(found("replaced"), null);
  world.runFor(500);
  force(world.b);
  expect(leaderOf(world)).toBe("b");
});

test("the last primary leads with its edits", () => {
  expect(leaderOf(restarted(found("edited"), found("edited")))).toBe("a");
});

describe("an added directory", () => {
  test.each([
    ["empty", "empty", null, "a"],
    ["hasData", "empty", null, "a"],
    ["empty", "hasData", null, null],
    ["hasData", "hasData", null, null],
    ["hasData", "hasData", "a", "a"],
    ["empty", "hasData", "b", null],
  ] as const)("primary %s, outdated peer %s, data from %s: leader %s", (a, b, dataFrom, leader) => {
    expect(leaderOf(restarted(added(a), added(b), dataFrom))).toBe(leader);
  });

  test("waits while the peer's content is unknown", () => {
    expect(leaderOf(restarted(added("empty"), found("checking")))).toBeNull();
  });

  test("after a reinstall either node can be named", () => {
    const status = added("hasData", true);
    expect(leaderOf(restarted(status, status, "b"))).toBe("b");
  });
});
