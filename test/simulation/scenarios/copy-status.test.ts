import { describe, expect, test } from "vitest";
import type { Finding } from "#model/directories/identity.ts";
import { Scenario } from "../sim/testing/scenario.ts";
import type { ScenarioNode } from "../sim/testing/scenario-node.ts";
import { force } from "./force-command.ts";

/** Which node becomes primary when the check of the replicated directories reports a problem. */

const LONG_MS = 25_000;
const INVALID = ["missing", "unconfirmed", "replaced"] as const;

type CopyStatus = readonly Finding[] | Promise<readonly Finding[]> | "edited";

const findingsOf = (kind: Finding["kind"], hasFiles = true): readonly Finding[] => [
  { kind, path: "/data", text: kind, hasFiles },
];
const added = (data: "empty" | "hasData"): CopyStatus => [
  ...UNCHANGED,
  ...findingsOf("added", data === "hasData"),
];
const UNCHANGED = findingsOf("same");

function setCopy({ replica }: ScenarioNode, copy: CopyStatus): void {
  replica.disk.isEdited = copy === "edited";
  replica.disk.findings = copy === "edited" ? UNCHANGED : copy;
}

async function restart(node: ScenarioNode, copy: CopyStatus): Promise<void> {
  setCopy(node, copy);
  await node.boot();
}

/** Both agents died while a was primary and b was in sync. */
async function afterAgentCrashes(): Promise<Scenario> {
  const world = await Scenario.inSync();
  world.allowWaiting();
  for (const node of world.nodes) node.killAgent();
  return world;
}

/** Stopped one node at a time, which leaves b outdated, and started again. */
async function afterRestart(
  a: CopyStatus,
  b: CopyStatus,
  dataFrom: string | null = null,
): Promise<Scenario> {
  const world = await Scenario.inSync();
  world.allowWaiting();
  for (const node of [world.b, world.a]) {
    node.command({ kind: "stop" });
    await world.runUntil("stopped", () => node.isStopped);
  }
  setCopy(world.a, a);
  setCopy(world.b, b);
  for (const node of world.nodes) node.command({ kind: "start", dataFrom });
  return world;
}

async function settledPrimary(world: Scenario): Promise<string | null> {
  await world.runFor(LONG_MS);
  return world.leader();
}

describe.each(INVALID)("the last primary's copy is %s", (kind) => {
  test.each([true, false])(
    "the in-sync secondary is promoted (witness reachable: %s)",
    async (hasWitness) => {
      const world = await afterAgentCrashes();
      if (!hasWitness) world.cutWitness();
      await restart(world.a, findingsOf(kind));
      await restart(world.b, UNCHANGED);
      expect(await settledPrimary(world)).toBe("b");
      expect(world.a.published?.role).toBe(kind === "replaced" ? "following" : "waiting");
    },
  );

  test("an outdated secondary is not promoted, and the primary resumes when its disk is back", async () => {
    const world = await afterRestart(findingsOf(kind), UNCHANGED);
    expect(await settledPrimary(world)).toBeNull();
    expect(world.a.reason).toBe(kind);
    setCopy(world.a, UNCHANGED);
    expect(await settledPrimary(world)).toBe("a");
    expect(world.record).toMatchObject({ epoch: 1, inSync: ["a", "b"] });
  });

  test("force-primary waits for the check and accepts the copy only if it can be mounted", async () => {
    const check = Promise.withResolvers<readonly Finding[]>();
    const world = await afterRestart(check.promise, UNCHANGED);
    world.a.command(force(1));
    expect(await settledPrimary(world)).toBeNull();
    check.resolve(findingsOf(kind));
    expect(await settledPrimary(world)).toBe(kind === "missing" ? null : "a");
    expect(world.record?.epoch).toBe(kind === "missing" ? 1 : 2);
  });
});

test.each(INVALID)("a %s secondary is not promoted", async (kind) => {
  const world = await afterAgentCrashes();
  await restart(world.b, findingsOf(kind));
  expect(await settledPrimary(world)).toBeNull();
  setCopy(world.b, UNCHANGED);
  expect(await settledPrimary(world)).toBe("b");
});

test("a secondary is promoted only after its check", async () => {
  const world = await afterAgentCrashes();
  const check = Promise.withResolvers<readonly Finding[]>();
  await restart(world.b, check.promise);
  expect(await settledPrimary(world)).toBeNull();
  check.resolve(UNCHANGED);
  expect(await settledPrimary(world)).toBe("b");
});

test("an edited secondary is not promoted", async () => {
  const world = await afterAgentCrashes();
  await restart(world.b, "edited");
  expect(await settledPrimary(world)).toBeNull();
  expect(world.b.reason).toContain("changed while it was not replicated");
});

test("force-primary on the secondary succeeds once the stopped primary's lease expires", async () => {
  const world = await afterRestart(findingsOf("replaced"), UNCHANGED);
  await world.runFor(500);
  world.b.command(force(1));
  expect(await settledPrimary(world)).toBe("b");
});

test("the last primary resumes if both copies were edited while stopped", async () => {
  expect(await settledPrimary(await afterRestart("edited", "edited"))).toBe("a");
});

describe("an added directory", () => {
  test.each([
    ["empty", "empty", null, "a"],
    ["hasData", "empty", null, "a"],
    ["empty", "hasData", null, null],
    ["hasData", "hasData", null, null],
    ["hasData", "hasData", "a", "a"],
    ["empty", "hasData", "b", null],
  ] as const)(
    "primary %s, outdated peer %s, data from %s: new primary %s",
    async (a, b, dataFrom, leader) => {
      expect(await settledPrimary(await afterRestart(added(a), added(b), dataFrom))).toBe(leader);
    },
  );

  test("waits while the peer's content is unknown", async () => {
    expect(
      await settledPrimary(await afterRestart(added("empty"), new Promise(() => undefined))),
    ).toBeNull();
  });

  test("can be copied from either node if it is new on both, as after a reinstall", async () => {
    const status = findingsOf("added");
    expect(await settledPrimary(await afterRestart(status, status, "b"))).toBe("b");
  });
});
