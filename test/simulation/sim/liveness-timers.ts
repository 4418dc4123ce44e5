import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { SimModule } from "./sim-module.ts";
import type { SimReplica } from "./sim-replica.ts";

const POLL_MS = 100;

/**
 * Measures how long the protocol alone has delayed service (L1), a pair in sync (L2)
 * and a correct address (S6). Faults and legitimate waits restart these timers.
 */
export class LivenessTimers {
  readonly #module: SimModule;
  #polledMs = Number.NEGATIVE_INFINITY;
  /** The last time at which the module was served or had a legitimate reason to wait. */
  #serviceSinceMs = 0;
  #syncSinceMs = 0;
  #isHealthy = false;
  #addressSinceMs = 0;
  #addressTarget = "";
  /** End of the longest announced pause, during which the peer waits on purpose. */
  #pauseEndsMs = 0;

  constructor(module: SimModule) {
    this.#module = module;
  }

  /** Since when a connected majority has included a node that can serve, or null. */
  get serviceSinceMs(): number | null {
    return this.#isHealthy ? this.#serviceSinceMs : null;
  }

  /** Since when both nodes have been healthy and connected, or null. */
  get syncSinceMs(): number | null {
    return this.#isHealthy ? this.#syncSinceMs : null;
  }

  /** Since when the reconciler has been able to move the address, or null. */
  get addressSinceMs(): number | null {
    return this.#addressSinceMs === this.#polledMs ? null : this.#addressSinceMs;
  }

  poll(): void {
    const { world } = this.#module;
    const { nowMs } = world.clock;
    if (nowMs - this.#polledMs < POLL_MS) return;
    this.#polledMs = nowMs;
    for (const { hosted } of this.#module.both()) {
      const patienceMs = hosted?.here.patienceMs ?? 0;
      if (patienceMs > 0) this.#pauseEndsMs = nowMs + patienceMs;
    }
    const isHealthy = this.#module.both().some((replica) => this.#canServe(replica));
    if (isHealthy !== this.#isHealthy) this.#module.emit({ ev: "healthy", on: isHealthy });
    this.#isHealthy = isHealthy;
    const isServed = this.#module.leader() !== null;
    if (!isHealthy || isServed || this.#legitimateWait() !== null) this.#serviceSinceMs = nowMs;
    this.#serviceSinceMs = Math.max(this.#serviceSinceMs, world.disturbedMs);
    const areBothUp = this.#module
      .both()
      .every(
        (replica) => (replica.isOperational || replica.awaitsModule) && !replica.isInMaintenance,
      );
    // S14 checks that an operator is really needed.
    const awaitsChoice = this.#module.both().some(({ isDiverged }) => isDiverged);
    if (!isHealthy || !areBothUp || awaitsChoice) this.#syncSinceMs = nowMs;
    this.#syncSinceMs = Math.max(this.#syncSinceMs, world.disturbedMs);
    if (!this.#canMoveAddress()) this.#addressSinceMs = nowMs;
  }

  /** The cloud is healthy, no earlier call is in flight, and the witness knows the primary. */
  #canMoveAddress(): boolean {
    const { world, record, committed, isWitnessCurrent } = this.#module;
    const { driver, isHealthy, faults, configuration } = world.controlPlane;
    if (configuration.rolledBackModules.has(this.#module.id)) return false;
    const addressTarget = `${record?.epoch} ${record?.primary}`;
    const isNew = addressTarget !== this.#addressTarget;
    this.#addressTarget = addressTarget;
    if (driver.fault !== null || driver.movesInFlight > 0 || !isHealthy || faults.isDown)
      return false;
    return !isNew && isWitnessCurrent && record?.epoch === committed.epoch;
  }

  /** The node is healthy, connected, and up to date by both the committed set and its own state. */
  #canServe(replica: SimReplica): boolean {
    const { world, committed, isWitnessCurrent } = this.#module;
    const { quorum } = replica;
    if (!replica.isOperational || quorum === null || quorum.outdated) return false;
    if (!committed.inSync.includes(replica.id) || world.activeFaults > 0) return false;
    if (this.#module.restores.has(replica.id)) return false;
    // The stated price of the tie-breaker: only the primary can return a lent vote.
    if (quorum.lentVote !== undefined && !this.#mayReturnVote(replica.peer)) return false;
    if (!isWitnessCurrent && !replica.peer.isOperational) return false;
    return world.net.isHealthy && !world.sockets.isBlocked && world.controlPlane.isHealthy;
  }

  #mayReturnVote(primary: SimReplica): boolean {
    return primary.isOperational && primary.quorum?.outdated === false;
  }

  /** A legitimate, bounded reason for the lack of service, or null. */
  #legitimateWait(): string | null {
    const { world, record } = this.#module;
    const timers = TIMER_PROFILES[world.profile];
    const grant = record?.grant ?? null;
    const both = this.#module.both().filter((replica) => this.#canServe(replica));
    // A node whose OS crashed yields to a node that may have more data.
    const clean = both.filter((replica) => replica.quorum?.isUnclean === false);
    const candidates = clean.length > 0 ? clean : both;
    if (grant !== null && candidates.every((replica) => replica.id !== grant.holder)) {
      const endsMs = grant.expiresAtMs + timers.witnessMarginMs;
      if (world.controlPlane.nowUnixMs < endsMs) return "another node holds the witness's lease";
    }
    const isBooting = candidates.every((replica) => replica.startedForMs < timers.bootWaitMs);
    if (isBooting) return "bootWait has not expired";
    if (this.#module.both().some((replica) => replica.isStopping))
      return "the application is stopping";
    if (candidates.some((replica) => replica.isInMaintenance)) return "maintenance";
    if (world.clock.nowMs < this.#pauseEndsMs) return "an announced pause";
    return null;
  }
}
