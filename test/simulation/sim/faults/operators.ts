import { ADDRESS_FAULTS } from "../sim-address-driver.ts";
import {
  cutLinks,
  type Fault,
  instant,
  nextStep,
  primaryOrAny,
  primaryReplica,
  secondaryReplica,
  weightedNode,
} from "./fault.ts";
import { hostLost } from "./lost-host.ts";
import { disturbances } from "./processes.ts";

export const addresses: readonly Fault[] = [
  {
    name: "addressInterface",
    caseIds: [],
    lastsMs: [5000, 90_000],
    begin: (world, prng) => {
      const { driver } = world.controlPlane;
      driver.fault = prng.pick(ADDRESS_FAULTS);
      if (world.isMovedByCloud) {
        world.markCovered("C36");
        world.markCovered(`address ${driver.fault}`);
      }
      if (prng.chance(0.6)) primaryOrAny(world, prng).sendCommand("switchover");
      return () => driver.heal();
    },
  },
  instant("swapsInARow", ["C38"], (world, prng) => {
    for (let n = 0; n < 5; n += 1) {
      nextStep(world, n * prng.between(3000, 12_000), () =>
        world.leader()?.sendCommand("switchover"),
      );
    }
  }),
];

/** Stops and starts both nodes in the control plane's order, with a fault at any point. */
export const moduleStop: Fault = {
  name: "moduleStop",
  caseIds: ["C40"],
  lastsMs: [500, 60_000],
  begin: (world, prng) => {
    const primary = primaryReplica(world, prng);
    const replicas = [primary.peer, primary];
    let isOver = false;
    const after = (delayMs: number, action: () => void) =>
      nextStep(world, delayMs, () => {
        if (!isOver) action();
      });
    const stopMs = prng.pick([0, 300, 3000]);
    const startMs = stopMs + prng.between(0, 10_000);
    primary.peer.sendCommand("stop", { withPeer: true });
    after(stopMs, () => primary.sendCommand("stop", { withPeer: true }));
    if (prng.chance(0.7)) {
      const atMs = prng.pick([stopMs, startMs]) + prng.between(0, 1500);
      after(atMs, () => prng.pick(disturbances)(world, prng.pick(replicas).node));
    }
    for (const replica of replicas) {
      const atMs = startMs + prng.between(0, 2000);
      after(atMs, () => replica.sendCommand("start", { withPeer: true }));
    }
    return () => {
      isOver = true;
      world.net.heal();
      for (const replica of replicas) replica.sendCommand("start");
    };
  },
};

export const operators: readonly Fault[] = [
  instant("switchover", ["C43"], (world, prng) => {
    weightedNode(world, prng).sendCommand("switchover");
  }),
  {
    name: "stopStart",
    caseIds: ["C40"],
    lastsMs: [500, 30_000],
    begin: (world, prng) => {
      if (prng.fork("module").chance(0.5)) return moduleStop.begin(world, prng);
      const nodes = prng.chance(0.4) ? world.both() : [weightedNode(world, prng)];
      const replicas = nodes.map((node) => node.anyReplica());
      const remainingMs = prng.pick([300, 60_000]);
      for (const replica of replicas) replica.sendCommand("stop", { remainingMs });
      return () => {
        for (const replica of replicas) replica.sendCommand("start");
      };
    },
  },
  {
    name: "applicationStoppedHung",
    caseIds: ["C46"],
    lastsMs: [3000, 30_000],
    begin: (world, prng) => {
      const replica = primaryReplica(world, prng);
      const { application } = replica;
      application.isHung = application.isRunning;
      replica.sendCommand("switchover");
      return () => {
        application.isHung = false;
      };
    },
  },
  {
    name: "forceInIsolation",
    caseIds: ["C27"],
    lastsMs: [5000, 60_000],
    begin: (world, prng) => {
      if (prng.fork("host").chance(0.5)) return hostLost.begin(world, prng);
      const replica = secondaryReplica(world, prng);
      const { node } = replica;
      const remainingMs = prng.pick([1000, 60_000]);
      const undo = cutLinks(world, [["a", "b"]]);
      if (prng.chance(0.6)) node.peer.powerCut();
      nextStep(world, prng.between(2000, 10_000), () => {
        replica.sendCommand("force-primary", { reason: "the other is lost", remainingMs });
      });
      return () => {
        undo();
        node.peer.boot();
      };
    },
  },
  {
    name: "maintenance",
    caseIds: ["C43"],
    lastsMs: [2000, 30_000],
    begin: (world, prng) => {
      const id = world.newId();
      const forMs = prng.int(2000, 40_000);
      const more = { operationId: id, forMs, reason: "new disks" };
      for (const replica of prng.pick(world.modules).both())
        replica.sendCommand("maintenance-on", more);
      if (prng.chance(0.5)) prng.pick(disturbances)(world, weightedNode(world, prng));
      return () => {
        world.net.heal();
        for (const replica of world.replicas()) replica.sendCommand("maintenance-off");
      };
    },
  },
  instant("restartInPlace", ["C43"], (world, prng) => {
    primaryReplica(world, prng).sendCommand("restart");
  }),
];
