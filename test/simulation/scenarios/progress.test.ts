import { describe, expect, test } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { Scenario } from "../sim/testing/scenario.ts";

/**
 * Liveness under permanent cuts: if both nodes are up and a node with every write can reach another
 * voter, a node serves within 90 s. Combines each such cut with each common fault.
 */
const CUTS = {
  nothing: [],
  "a from the witness": ["a>W", "W>a"],
  "b from the witness": ["b>W", "W>b"],
  "the witness from both": ["a>W", "W>a", "b>W", "W>b"],
  "the nodes from each other": ["a>b", "b>a"],
  "a from both voters": ["a>b", "b>a", "a>W", "W>a"],
  "b from both voters": ["a>b", "b>a", "b>W", "W>b"],
  "from a to b only": ["a>b"],
  "from b to a only": ["b>a"],
  "the witness's replies to a": ["W>a"],
  "the witness's replies to b": ["W>b"],
} as const;

const restartAgents = async (w: Scenario, ids: readonly ("a" | "b")[]) => {
  for (const id of ids) w.node(id).killAgent();
  await w.runFor(800);
  for (const id of ids) await w.node(id).boot();
};
const rebootMachines = async (w: Scenario, ids: readonly ("a" | "b")[]) => {
  for (const id of ids) w.node(id).losePower();
  await w.runFor(800);
  for (const id of ids) await w.node(id).boot();
};
const FAULTS: Readonly<Record<string, (w: Scenario) => void | Promise<void>>> = {
  nothing: () => undefined,
  "a's agent restarts": (w) => restartAgents(w, ["a"]),
  "b's agent restarts": (w) => restartAgents(w, ["b"]),
  "both agents restart": (w) => restartAgents(w, ["a", "b"]),
  "a's machine restarts": (w) => rebootMachines(w, ["a"]),
  "b's machine restarts": (w) => rebootMachines(w, ["b"]),
  "both machines restart": (w) => rebootMachines(w, ["a", "b"]),
  "the role is switched over": (w) => w.a.command({ kind: "switchover" }),
  "a is frozen for 3 s": async (w) => {
    w.a.freeze();
    await w.runFor(3000);
    w.a.unfreeze();
  },
  "b's disk hangs for 9 s": async (w) => {
    w.b.machine.hang("data");
    await w.runFor(9000);
    w.b.machine.unhang("data");
  },
};

/** Whether a node of the in-sync set reaches another voter in both directions. */
function mayServe(w: Scenario): boolean {
  const reach = (x: string, y: string) =>
    !w.world.net.wire(x, y).isCut && !w.world.net.wire(y, x).isCut;
  return w.nodes.some((node) => {
    const isIn = w.record?.inSync.includes(node.id) === true && node.durable?.outdated === false;
    return isIn && (reach(node.id, "W") || reach("a", "b"));
  });
}

describe.each(Object.keys(CUTS) as (keyof typeof CUTS)[])("cut: %s", (cut) => {
  // The core pairs each cut with two faults, so that every fault occurs at least twice.
  const row = Object.keys(CUTS).indexOf(cut);

  for (const [column, fault] of Object.keys(FAULTS).entries())
    test(
      `a node serves after this fault: ${fault}`,
      extraUnless((row + column) % 5 === 4),
      async () => {
        for (const isCutFirst of [true, false]) {
          const w = await Scenario.inSync();
          await w.runFor(2000);
          if (isCutFirst) {
            w.cut(...CUTS[cut]);
            await w.runFor(10_000);
          }
          await FAULTS[fault]?.(w);
          w.cut(...CUTS[cut]);
          if (!mayServe(w)) continue;
          await w.runUntil(
            `a node serves, cut first: ${isCutFirst}`,
            () => w.leader() !== null,
            90_000,
          );
          w.heal();
          await w.runUntilInSync(90_000);
          expect(w.acknowledgedCount).toBeGreaterThan(0);
        }
      },
    );
});
