import type { Client } from "./client.ts";
import { NO_FAULTS } from "./sim-disk.ts";
import type { SimModule } from "./sim-module.ts";
import type { SimNode } from "./sim-node.ts";
import type { SimReplica } from "./sim-replica.ts";
import type { World } from "./world.ts";

/** The application writes until the pair is in sync again, and for at least this long. */
const WRITES_MS = 10_000;
const WRITES_MS_MAX = 3_600_000;
/** Limit on the wait for delayed duplicates and other pending work. */
const SETTLE_MS_MAX = 30_000;
const SETTLED_MS = 3_000;
/** Longer than two counting windows of checkers/l3-messages.ts, and than any protocol wait. */
const IDLE_MS = 21_000;
/** Only ends a run that makes no progress. The liveness checkers enforce the real time limits. */
const NO_PROGRESS_MS = 120_000;
/** An operator steps in after no node has been able to serve for this long. */
const OPERATOR_STEPS_IN_MS = 15_000;
/** Attempts of `startAll` between two choices, so that a command can take effect. */
const CHOICE_EVERY = 8;
const FORCE_MS_MAX = 90_000;

/** Ends all faults, then requires service, a pair in sync and equal copies, in that order. */
export async function healAndVerify(
  world: World,
  clients: readonly Client[],
  isMajorityFirst: boolean,
): Promise<void> {
  world.isHealing = true;
  endFaults(world);
  const firstNode = isMajorityFirst ? promotableNode(world) : null;
  heal(world, firstNode);
  world.logFault(firstNode === null ? "everything is healed" : `W and ${firstNode.id} are healed`);
  const writtenUntilMs = world.clock.trueMs + WRITES_MS;
  for (const client of clients) client.burst(WRITES_MS_MAX, 2);
  const deferred: SimModule[] = [];
  for (const module of world.modules) {
    await awaitPrimary(module);
    // A request of the other node that was still in transit may have dropped this one from the set.
    if (firstNode !== null && !module.committed.inSync.includes(firstNode.id))
      deferred.push(module);
    else await requireService(module);
  }
  if (firstNode !== null) {
    heal(world, null);
    world.logFault("the other node is healed too");
  }
  for (const module of deferred) await awaitService(module);
  await world.runWhile(() => !world.isInSync(), NO_PROGRESS_MS);
  await world.runUntil(Math.max(writtenUntilMs, world.clock.trueMs));
  for (const client of clients) client.stop();
  await settleAndCheck(world);
}

async function awaitService(module: SimModule): Promise<void> {
  await awaitPrimary(module);
  await requireService(module);
}

async function awaitPrimary(module: SimModule): Promise<void> {
  const { world } = module;
  const { clock } = world;
  const endMs = clock.trueMs + NO_PROGRESS_MS;
  let serviceDueMs = clock.trueMs;
  const shouldWait = (): boolean => {
    if (module.serviceDueSinceMs !== null) serviceDueMs = clock.trueMs;
    return module.leader() === null && clock.trueMs - serviceDueMs < OPERATOR_STEPS_IN_MS;
  };
  await world.runWhile(shouldWait, endMs - clock.trueMs);
}

/** A node must serve by now, unless a copy was lost: then an operator chooses one. */
async function requireService(module: SimModule): Promise<void> {
  if (module.leader() !== null) return;
  const circumstances = { isCopyLost: module.world.needsOperator, isForced: false };
  module.forEachChecker((checker) => checker.onNoPrimary?.(module, circumstances));
  await forceBestCopy(module);
}

/** Repairs all faults between two episodes. */
export function repairAll(world: World): void {
  if (world.isHealing) return;
  endFaults(world);
  world.logFault("all faults are repaired");
  heal(world, null);
}

function endFaults(world: World): void {
  world.repairCount += 1;
  for (const end of [...world.pendingUndos]) end();
}

/** A node that is in every module's committed set and may therefore become primary, or null. */
function promotableNode(world: World): SimNode | null {
  if (world.modules.some(({ isWitnessCurrent }) => !isWitnessCurrent)) return null;
  const isComplete = (node: SimNode): boolean =>
    node.replicas.every(
      ({ module, quorum }) =>
        !module.restores.has(node.id) &&
        module.committed.inSync.includes(node.id) &&
        quorum?.outdated === false &&
        quorum.lentVote === undefined,
    );
  return world.both().find(isComplete) ?? null;
}

function heal(world: World, onlyNode: SimNode | null): void {
  world.net.heal();
  world.sockets.isBlocked = false;
  world.controlPlane.heal();
  for (const node of world.both()) {
    node.machine.resume();
    for (const thread of ["main", "data"] as const) node.machine.unhang(thread);
    node.machine.setRate(1);
    for (const { application } of node.replicas) {
      application.isHung = false;
      application.failsToStart = false;
    }
    if (node.agent !== null)
      Object.assign(node.agent, { crashCountdown: null, crashAfterField: null });
    Object.assign(node.faults, NO_FAULTS);
    // A node with a disk fault stays out until an operator repairs the disk and restarts it.
    if (node.hadDiskFault) node.killAgent("restarted after its disk was repaired");
    node.hadDiskFault = false;
    if (onlyNode !== null && node !== onlyNode) node.powerCut();
    else node.boot();
  }
  endMaintenance(world);
  startAll(world);
}

/** The final healing retries, because an agent that is restarting loses the command. */
function endMaintenance(world: World, attempts = 60): void {
  const replicas = world.replicas().filter(({ isInMaintenance }) => isInMaintenance);
  for (const replica of replicas) replica.sendCommand("maintenance-off");
  if (!world.isHealing || attempts === 0 || (replicas.length === 0 && world.isInSync())) return;
  world.clock.after("calendar", 1000, () => endMaintenance(world, attempts - 1));
}

/**
 * Starts the stopped modules. Retries, because an agent that is still starting takes no command.
 */
function startAll(world: World, attempts = 60): void {
  for (const replica of world.replicas()) {
    const { hosted } = replica;
    if (hosted !== null && !hosted.module.control.isStartWanted) {
      replica.sendCommand("start");
    }
    if (replica.isDiverged && attempts % CHOICE_EVERY === 1) chooseHistory(replica);
  }
  if (world.isInSync() || attempts === 0) return;
  world.clock.after("calendar", 1000, () => startAll(world, attempts - 1));
}

/** An operator runs one of the two commands that the status of a diverged copy prints. */
function chooseHistory(replica: SimReplica): void {
  const { world } = replica.module;
  const keepsPeer = replica.peer.acceptsCalls && world.prng.fork(world.newId()).chance(0.5);
  world.logFault(`an operator keeps the history of ${keepsPeer ? replica.peer.id : replica.id}`);
  replica.sendCommand(keepsPeer ? "full-resync" : "force-primary");
}

/** After data loss, an operator forces the best remaining copy to be primary. */
async function forceBestCopy(module: SimModule): Promise<void> {
  const { world } = module;
  const endMs = world.clock.trueMs + FORCE_MS_MAX;
  for (let attempt = 0; module.leader() === null && world.clock.trueMs < endMs; attempt += 1) {
    const best = [...module.both()].sort((a, b) => freshnessOf(b) - freshnessOf(a))[attempt % 2];
    if (best !== undefined) {
      world.logFault(`an operator forces ${best.id} to be primary of ${module.id}`);
      const epoch = Math.max(...module.both().map((replica) => replica.quorum?.epoch ?? 0));
      best.sendCommand("force-primary", { epoch, reason: "the other copy is lost" });
    }
    await world.runWhile(() => module.leader() === null, 10_000);
  }
  const circumstances = { isCopyLost: true, isForced: true };
  module.forEachChecker((checker) => checker.onNoPrimary?.(module, circumstances));
}

const freshnessOf = ({ id, module, quorum }: SimReplica): number =>
  (quorum?.epoch ?? 0) * 4 +
  (module.committed.inSync.includes(id) ? 2 : 0) +
  (quorum?.outdated === false ? 1 : 0);

/** With the writes stopped, waits for late effects, repairs them, and runs the final checks. */
async function settleAndCheck(world: World): Promise<void> {
  await world.idle.awaitIdle(SETTLED_MS, SETTLE_MS_MAX / 2);
  for (const module of world.modules) module.isIdle = module.isInSync;
  await world.idle.awaitIdle(IDLE_MS, SETTLE_MS_MAX);
  // A late effect, such as the restart limit, may have stopped a node since the pair was in sync.
  if (!world.isInSync()) {
    startAll(world);
    for (const module of world.modules) await awaitService(module);
  }
  await world.runWhile(() => !world.isInSync(), NO_PROGRESS_MS);
  for (const module of world.modules) module.forEachChecker((checker) => checker.onEnd?.(module));
  await world.runFor(1);
}
