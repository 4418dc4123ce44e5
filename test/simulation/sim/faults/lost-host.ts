import { cutLinks, type Fault, nextStep, powerCycle, secondaryReplica } from "./fault.ts";

/**
 * One host carries the primary and the witness, and fails. An operator forces the secondary, and the
 * host then boots before its link is up.
 */
export const hostLost: Fault = {
  name: "hostLost",
  caseIds: [],
  lastsMs: [20_000, 70_000],
  begin: (world, prng) => {
    const survivor = secondaryReplica(world, prng);
    const { node } = survivor;
    const { controlPlane } = world;
    const reconnect = cutLinks(world, [
      ["a", "b"],
      [node.id, "W"],
    ]);
    const bootHost = (): void => {
      if (controlPlane.faults.isDown) controlPlane.restart();
      controlPlane.faults.isDown = false;
      node.peer.boot();
    };
    node.peer.powerCut();
    controlPlane.faults.isDown = true;
    const force = { reason: "the other host is lost", withoutWitness: true };
    nextStep(world, prng.between(1000, 6000), () => survivor.sendCommand("force-primary", force));
    nextStep(world, prng.between(3000, 10_000), bootHost);
    const complication = prng.pick([
      () => undefined,
      () => powerCycle(world, node, prng.between(1000, 20_000)),
      () => powerCycle(world, node.peer, 1000),
      () => survivor.sendCommand("stop"),
      () => survivor.peer.sendCommand("force-primary", force),
    ]);
    nextStep(world, prng.between(10_000, 20_000), complication);
    return () => {
      reconnect();
      bootHost();
    };
  },
};
