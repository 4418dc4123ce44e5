import type { Command } from "#model/quorum/types.ts";
import type { FaultKind } from "../budgets.ts";
import type { Driver } from "../driver.ts";
import type { LiveNode } from "../explored-node.ts";
import { type Id, peersOf } from "../explored-world.ts";
import type { Offer } from "./move.ts";

const IDLE: readonly string[] = ["waiting", "following", "candidate", "stopped"];

export function operatorCommands(driver: Driver, id: Id, node: LiveNode, offer: Offer): void {
  const { role, durable } = node.state;
  const offerCommand = (key: string, command: Command, fault: FaultKind | null) =>
    offer(`an operator runs "${key}" on ${id}`, fault, (from) =>
      driver.apply(from, id, key, () => ({ kind: "commanded", command })),
    );
  if (!durable.isStartWanted) {
    offerCommand("start", { kind: "start", dataFrom: null }, null);
  } else {
    offerCommand("stop", { kind: "stop" }, "orders");
    if (role.kind === "following") {
      offerCommand("stop the module", { kind: "stop", withPeer: true }, "orders");
    }
    // The second phase of that order.
    if (node.state.outputs?.peerStates[peersOf(id)[0]]?.stopsWithPeer) {
      offerCommand("stop after the secondary", { kind: "stop", withPeer: true }, null);
    }
    if (role.kind === "leading" && role.hasServed && role.handover === null) {
      offerCommand("switch over", { kind: "switchover" }, "orders");
    }
  }
  if (!IDLE.includes(role.kind)) return;
  const seenEpoch = durable.epoch;
  const fields = { seenEpoch, historyId: `forced-${id}`, by: "ann", reason: "lost" };
  const force = { kind: "forcePrimary", ...fields } as const;
  if (durable.diverged !== undefined) {
    // Status asks for this decision, so it is no fault.
    offerCommand("keep the peer's history", { kind: "giveUpHistory", by: "ann" }, null);
    offerCommand(
      "keep this history",
      { ...force, historyId: `kept-${id}`, withoutWitness: false },
      null,
    );
    return;
  }
  offerCommand("force", { ...force, withoutWitness: false }, "forces");
  offerCommand("force without the witness", { ...force, withoutWitness: true }, "forces");
}
