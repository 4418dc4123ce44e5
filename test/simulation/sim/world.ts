import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { type Checker, Violation } from "./checkers/checker.ts";
import { IdleSkipper } from "./idle-skipper.ts";
import type { MajorityDecision } from "./majority.ts";
import { type ModuleOptions, moduleConfig } from "./module-config.ts";
import { Prng } from "./prng.ts";
import { CLUSTER } from "./sim-agent.ts";
import { SimControlPlane } from "./sim-control-plane.ts";
import { LinkBroker } from "./sim-link.ts";
import { SimModule } from "./sim-module.ts";
import { SimNet } from "./sim-net.ts";
import { SimNode } from "./sim-node.ts";
import type { SimReplica } from "./sim-replica.ts";
import { SimSockets } from "./sim-sockets.ts";
import { summaryOf } from "./summary.ts";
import { Trace } from "./trace.ts";
import { VirtualClock } from "./virtual-clock.ts";

const DRIVERS = { nodes: "none", probe: "azure-load-balancer", cloud: "local-proxy" } as const;

export type WorldOptions = ModuleOptions & {
  readonly seed: number;
  readonly checkers: (moduleId: string) => readonly Checker[];
  readonly profile?: "fast" | "default" | "tolerant";
  /** Turns the tie-breaker on. */
  readonly tieBreakerAfterMs?: number | undefined;
  readonly addressMovedBy?: keyof typeof DRIVERS;
  /** Adds a second module on the same nodes, which prefers the other node. @default false */
  readonly hasSecondModule?: boolean;
  readonly write?: (line: string) => void;
  /** Skips idle time. @default true */
  readonly skipsIdleTime?: boolean;
  /** A negative control: the witness's store returns stale reads, which must cause a violation. */
  readonly staleReads?: boolean;
};

/**
 * The simulated world: two data nodes, the control plane, the network and the checkers. The nodes
 * and the control plane run production code on simulated ports.
 */
export class World {
  readonly clock = new VirtualClock();
  readonly prng: Prng;
  readonly net: SimNet;
  readonly sockets: SimSockets;
  readonly trace: Trace;
  readonly profile: "fast" | "default" | "tolerant";
  readonly settings: ClusterSettings;
  readonly isMovedByCloud: boolean;
  readonly tieBreakerAfterMs: number | undefined;
  readonly modules: readonly SimModule[];
  readonly controlPlane: SimControlPlane;
  readonly a: SimNode;
  readonly b: SimNode;
  /** The coverage labels (coverage.ts) that this history has hit. */
  readonly covered = new Set<string>();
  faultsBegun = 0;
  /** The final healing has begun, so no new fault is injected. */
  isHealing = false;
  /** Incremented by each repair, which cancels the delayed steps of earlier faults. */
  repairCount = 0;
  /** The functions that end the active faults. */
  readonly pendingUndos = new Set<() => void>();
  /** World time of the last injected fault or repair. */
  disturbedMs = 0;
  /** While this is above 0, no time is skipped and the liveness limits are suspended. */
  activeFaults = 0;
  /** A copy or a quorum file is permanently lost, so recovery may need an operator. */
  needsOperator = false;
  /** Voters that have lost their state since the pair was last in sync. */
  readonly #votersWithLostState = new Set<string>();
  readonly #broker: LinkBroker;
  readonly idle: IdleSkipper;
  #ids = 0;

  constructor(options: WorldOptions) {
    this.prng = new Prng(options.seed);
    this.profile = options.profile ?? "default";
    this.net = new SimNet(this.clock, this.prng.fork("network"));
    this.sockets = new SimSockets(this.net);
    this.trace = new Trace(() => this.clock.trueMs, options.write ?? null);
    this.idle = new IdleSkipper(this, options.skipsIdleTime ?? true);
    this.tieBreakerAfterMs = options.tieBreakerAfterMs;
    this.isMovedByCloud = options.addressMovedBy === "cloud";
    this.settings = settings(this.profile, DRIVERS[options.addressMovedBy ?? "nodes"]);
    const random = this.prng.fork("world");
    this.modules = this.#newModules(options, random);
    this.controlPlane = new SimControlPlane(this);
    if (options.staleReads === true) this.controlPlane.store.staleForMs = 5000;
    this.a = new SimNode(this, "a", random.between(-3_600_000, 3_600_000), random.int(0, 49));
    this.b = new SimNode(this, "b", random.between(-3_600_000, 3_600_000), random.int(0, 49));
    for (const module of this.modules) {
      module.setReplicas([this.a.replica(module.id), this.b.replica(module.id)]);
    }
    this.#broker = new LinkBroker(this.net, this.prng.fork("link"), () => [
      this.a.agent?.link ?? null,
      this.b.agent?.link ?? null,
    ]);
    this.#pollBroker();
    void this.controlPlane.begin().catch((error: unknown) => this.fail(error));
  }

  #newModules(options: WorldOptions, random: Prng) {
    const { checkers, sync = "write", hasSecondModule } = options;
    const config = moduleConfig(options);
    const shop = new SimModule(this, "shop", checkers("shop"), random, config);
    this.markCovered(`sync=${sync}`);
    if (hasSecondModule !== true) return [shop];
    this.markCovered("two modules");
    const other = moduleConfig({ defaultPrimary: "b" });
    return [shop, new SimModule(this, "bank", checkers("bank"), this.prng.fork("bank"), other)];
  }

  get shop(): SimModule {
    const [shop] = this.modules;
    if (shop === undefined) throw new Error("a world has a module");
    return shop;
  }

  /** The last majority decision about `shop`. */
  get committed(): MajorityDecision {
    return this.shop.committed;
  }

  module(id: string): SimModule {
    const found = this.modules.find((module) => module.id === id);
    if (found === undefined) throw new Error(`there is no module ${id}`);
    return found;
  }

  node(id: "a" | "b"): SimNode {
    return id === "a" ? this.a : this.b;
  }

  both(): readonly SimNode[] {
    return [this.a, this.b];
  }

  replicas(): readonly SimReplica[] {
    return this.modules.flatMap((module) => module.both());
  }

  /** The node that serves the first module. */
  leader(): SimNode | null {
    return this.shop.leader()?.node ?? null;
  }

  /** Every module is served and has both copies in its in-sync set. */
  isInSync(): boolean {
    return this.modules.every((module) => module.isInSync);
  }

  get isServed(): boolean {
    return this.modules.every((module) => module.leader() !== null);
  }

  /** Runs until that true time. Rejects with the first violation. */
  runUntil(trueMs: number): Promise<void> {
    return this.clock.runUntil(trueMs, () => this.#afterStep());
  }

  async runFor(durationMs: number): Promise<void> {
    await this.runUntil(this.clock.trueMs + durationMs);
  }

  /** Runs until `isPending` is false. Returns false on timeout. */
  async runWhile(isPending: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = this.clock.trueMs + limitMs;
    while (isPending()) {
      if (this.clock.trueMs >= endMs) return false;
      await this.runUntil(Math.min(endMs, this.clock.trueMs + 100));
    }
    return true;
  }

  /**
   * Returns false if another voter has lost its state, because the protocol tolerates only one such
   * loss. Otherwise registers this voter's loss.
   */
  tryLoseState(voter: string): boolean {
    if ([...this.#votersWithLostState].some((other) => other !== voter)) return false;
    this.#votersWithLostState.add(voter);
    return true;
  }

  /** Once all modules are in sync again, the protocol tolerates another loss of state. */
  onBothInSync(): void {
    if (this.replicas().some(({ id, module }) => module.restores.has(id))) return;
    if (this.modules.every(({ committed }) => committed.inSync.length === 2)) {
      this.#votersWithLostState.clear();
    }
  }

  newId(): string {
    this.#ids += 1;
    return `order-${this.#ids}`;
  }

  markCovered(what: string): void {
    this.covered.add(what);
  }

  note(text: string, moduleId = "shop"): void {
    this.checkText(text);
    this.trace.add({ ev: "note", text }, moduleId);
  }

  /** Restarts the liveness timers. */
  markDisturbed(): void {
    this.idle.noteActivity();
    this.disturbedMs = this.clock.nowMs;
  }

  logFault(text: string): void {
    this.markDisturbed();
    this.trace.add({ ev: "fault", text });
  }

  /** Passes text that users could see to the checkers. */
  checkText(text: string): void {
    this.shop.forEachChecker((checker) => checker.onText?.(text));
  }

  /** Fails the run with a violation, or with an exception that would crash a production agent. */
  fail(error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.clock.fail(error instanceof Violation ? error : new Violation("BUG", text));
  }

  onStoreRestored(record: WitnessRecord | null): void {
    this.markCovered("W restored");
    this.note(`the store was restored to epoch ${record?.epoch ?? 0}`);
  }

  /** Called when the node sends a heartbeat, a heartbeat reply or a request. */
  onMessage(node: SimNode): void {
    const { shop } = this;
    shop.forEachChecker((checker) => checker.onMessage?.(shop.view(node.id), shop));
  }

  /** Includes the whole idle periods that were skipped. */
  get simulatedMs(): number {
    return this.clock.trueMs - this.idle.droppedMs;
  }

  noteActivity(): void {
    this.idle.noteActivity();
  }

  summary(): string {
    return summaryOf(this);
  }

  #afterStep(): void {
    const isRoutine = this.clock.running === "routine";
    for (const module of this.modules) module.afterStep(isRoutine);
    if (!isRoutine) this.idle.noteActivity();
  }

  #pollBroker(): void {
    this.clock.after("routine", this.#broker.poll(), () => this.#pollBroker());
  }
}

const settings = (
  timers: ClusterSettings["timers"],
  addressDriver: ClusterSettings["addressDriver"],
): ClusterSettings => ({
  id: CLUSTER,
  networks: ["default"],
  nodes: ["a", "b"].map((id, index) => ({ id, addresses: { default: `10.0.0.${index + 1}` } })),
  timers,
  addressDriver,
});
