import type { Driver } from "../driver.ts";
import { type LiveNode, survivingPlane } from "../explored-node.ts";
import { durableOf, type Id, peersOf, type World } from "../explored-world.ts";
import { withPowerLoss } from "../ledger.ts";
import type { Offer } from "./move.ts";

export function bootMoves(driver: Driver, w: World, id: Id, offer: Offer): void {
  const hasFiles = w.ledger.placements.length > 0 || (durableOf(w.nodes[id])?.epoch ?? 0) > 0;
  const key = hasFiles ? "boot" : "bootEmpty";
  const data = hasFiles ? "hasData" : "empty";
  offer(`${id} boots`, null, (from) =>
    driver.apply(from, id, key, () => ({ kind: "booted", data })),
  );
}

export function crashMoves(driver: Driver, id: Id, node: LiveNode, offer: Offer): void {
  const dead = { durable: durableOf(node), runsService: node.shell.runsService, plane: null };
  offer(`the agent of ${id} dies, and its data process`, "crashes", (from) =>
    driver.crash(from, id, { kind: "dead", ...dead, hasLostPower: false }),
  );
  const plane = survivingPlane(node.shell);
  if (plane !== null) {
    offer(`the agent of ${id} dies`, "crashes", (from) =>
      driver.crash(from, id, { kind: "dead", ...dead, plane, hasLostPower: false }),
    );
  }
  offer(`${id} loses power`, "crashes", (from) => losePower(driver, from, id));
}

export function losePower(driver: Driver, w: World, id: Id): World {
  const off = { durable: durableOf(w.nodes[id]), runsService: false, plane: null };
  const next = driver.crash(w, id, { kind: "dead", ...off, hasLostPower: true });
  const others = peersOf(id).filter((peer) => isInSet(w, peer));
  return { ...next, ledger: withPowerLoss(next.ledger, id, others) };
}

const isInSet = (w: World, id: Id): boolean =>
  w.record?.inSync.includes(id) === true && durableOf(w.nodes[id])?.outdated === false;
