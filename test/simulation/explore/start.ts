/** The initial state of the search: a serving pair in sync. */

import { NO_FAULTS } from "./budgets.ts";
import { Driver } from "./driver.ts";
import { freshWorld, IDS, type Id, peersOf, type World } from "./explored-world.ts";
import { isServedInSync } from "./in-sync.ts";
import { losePower } from "./moves/crashes.ts";
import { withCut } from "./moves/move.ts";
import { withoutWitness } from "./moves/witness.ts";
import { eachMove } from "./moves.ts";

export type StartOptions = {
  /** Turns the tie-breaker on, and starts with both nodes cut from the witness at no cost. */
  readonly hasTieBreaker?: boolean;
  /** Starts after a power cut of the primary and the witness, which return without their link. */
  readonly isHostLost?: boolean;
};

export function initialWorld(primary: Id, { hasTieBreaker, isHostLost }: StartOptions): World {
  const w = inSyncWorld(primary);
  if (!isHostLost) return hasTieBreaker ? withoutWitness(w) : w;
  const driver = new Driver({ hasSharedClock: true, resetsWhenIdle: false });
  return withCut(losePower(driver, w, primary), ["a>b", "b>a", `${peersOf(primary)[0]}>w`]);
}

/** Two nodes after their first start, once they are in sync. */
export function inSyncWorld(primary: Id): World {
  // A shared clock reaches this state in the fewest moves.
  const driver = new Driver({ hasSharedClock: true, resetsWhenIdle: false });
  const queue: World[] = [startedWorld(driver, primary)];
  const seen = new Set<string>();
  for (let w = queue.shift(); w !== undefined; w = queue.shift()) {
    const isSettled = IDS.every((id) => isQuiet(w, id));
    if (isServedInSync(w) && isSettled) return w;
    eachMove(driver, w, NO_FAULTS, ({ after }) => {
      if (after instanceof Error) throw after;
      const text = JSON.stringify(after);
      if (!seen.has(text) && (after.record?.epoch ?? 0) <= 1) queue.push(after);
      seen.add(text);
    });
  }
  throw new Error("no sequence of moves brings the nodes in sync");
}

/** The node has no pending request, and its stream is attached. */
function isQuiet(w: World, id: Id): boolean {
  const node = w.nodes[id];
  if (node.kind === "dead" || node.state.witness.pending !== null) return false;
  const links = Object.values(node.shell.links);
  return links.length > 0 && links.every((link) => link === "live");
}

function startedWorld(driver: Driver, primary: Id): World {
  let w = freshWorld();
  for (const id of IDS) {
    w = driver.apply(w, id, "boot", () => ({ kind: "booted", data: "hasData" }));
    const command = { kind: "start", dataFrom: primary } as const;
    w = driver.apply(w, id, "start", () => ({ kind: "commanded", command }));
  }
  return w;
}
