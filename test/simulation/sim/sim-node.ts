import type { Buffer } from "node:buffer";
import type { NodeCommand, NodeCommandKind } from "#model/contract/agent/commands.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { FenceTargets } from "../../../node-agent/platform/fence-order.ts";
import { Machine } from "./machine.ts";
import type { Prng } from "./prng.ts";
import { SimAgent } from "./sim-agent.ts";
import { type DiskFaults, NO_FAULTS } from "./sim-disk.ts";
import { SimGuard } from "./sim-guard.ts";
import { SimPlatform } from "./sim-platform.ts";
import { SimReplica } from "./sim-replica.ts";
import type { World } from "./world.ts";

/** A data node: its machine, disk, guard and agent, and its replica of each module. */
export class SimNode {
  readonly id: "a" | "b";
  readonly world: World;
  readonly machine: Machine;
  /** Faults of the disk, which all modules share. */
  readonly faults: DiskFaults = { ...NO_FAULTS };
  readonly replicas: readonly SimReplica[];
  readonly platform = new SimPlatform(this);
  guard: SimGuard | null = null;
  agent: SimAgent | null = null;
  /** The configuration cached on its disk. */
  configuration: NodeConfiguration | null;
  /** The next agent is an older version, without the optional wire fields. */
  runsOlderVersion = false;
  /** The disk has failed since the last repair. */
  hadDiskFault = false;
  hasOriginalDisk = true;
  isRevoked = false;
  readonly #prng: Prng;
  #agents = 0;

  constructor(world: World, id: "a" | "b", unixOffsetMs: number, phaseMs: number) {
    this.world = world;
    this.id = id;
    this.machine = new Machine(id, world.clock, unixOffsetMs, phaseMs);
    this.replicas = world.modules.map((module) => new SimReplica(this, module));
    this.configuration = world.controlPlane.configuration.onDisk(true);
    this.#prng = world.prng.fork(`orders ${id}`);
  }

  get peerId(): "a" | "b" {
    return this.id === "a" ? "b" : "a";
  }

  get peer(): SimNode {
    return this.world.node(this.peerId);
  }

  replica(moduleId: string): SimReplica {
    const found = this.replicas.find((replica) => replica.module.id === moduleId);
    if (found === undefined) throw new Error(`there is no module ${moduleId}`);
    return found;
  }

  get shop(): SimReplica {
    return this.replica("shop");
  }

  /** A random replica, if there are several. */
  anyReplica(): SimReplica {
    return this.replicas.length === 1 ? this.shop : this.#prng.pick(this.replicas);
  }

  /** Sends an operator's command for one of its modules. It is dropped if no agent runs. */
  sendCommand(kind: NodeCommandKind, more: Partial<NodeCommand> = {}): void {
    this.anyReplica().sendCommand(kind, more);
  }

  boot(): void {
    if (this.machine.isOn) return;
    this.machine.powerOn();
    this.world.markDisturbed();
    const { machine } = this;
    this.guard = new SimGuard({
      machine,
      startAgent: () => this.#startAgent(),
      killAgent: () => this.killAgent("the guard killed it"),
      feed: () => this.agent?.heartbeats.feedGuard(),
      takeDown: (moduleId, targets) => this.#takeDown(moduleId, targets),
    });
  }

  /** Ends all processes and drops the page cache. */
  powerCut(): void {
    if (!this.machine.isOn) return;
    this.agent?.die();
    this.agent = null;
    if (this.guard !== null) this.guard.lifetime.isAlive = false;
    this.guard = null;
    this.machine.powerOff();
    const prng = this.world.prng.fork(`power ${this.id} ${this.machine.bootNumber}`);
    for (const replica of this.replicas) {
      replica.application.kill();
      replica.application.hasAddress = false;
      replica.module.onAddress();
      replica.module.forEachChecker((checker) =>
        checker.onPowerCut?.(replica.module.view(this.id), replica.module),
      );
      replica.disk.losePower(prng);
      replica.module.onLoss(replica, "cached");
    }
  }

  replaceDisk(): void {
    this.configuration = null;
    this.hasOriginalDisk = false;
    for (const replica of this.replicas) {
      replica.disk.replace();
      replica.module.onDiskReplaced(replica);
      replica.module.onLoss(replica, "all");
    }
  }

  /** Only the data disk survives. */
  replaceMachine(): void {
    this.configuration = null;
    this.hasOriginalDisk = false;
    for (const replica of this.replicas) replica.disk.replaceState();
  }

  /** Takes a disk snapshot, and returns the function that restores it. */
  snapshotDisk(): () => void {
    const restores = this.replicas.map((replica) => replica.disk.snapshot());
    const { configuration } = this;
    return () => {
      this.configuration = configuration;
      this.hasOriginalDisk = false;
      for (const restore of restores) restore();
      for (const replica of this.replicas) {
        replica.module.restores.onRestored(replica);
        replica.module.onDiskReplaced(replica);
        // Flushed writes stay required even if no copy has them: serving without them needs an
        // operator.
        replica.module.onLoss(replica, "cached");
      }
    };
  }

  /** Ends the agent process and its mounts. The application and the address remain. */
  killAgent(reason: string): void {
    const { agent } = this;
    if (agent === null) return;
    this.world.note(`${this.id} agent ended: ${reason}`);
    this.agent = null;
    agent.die();
    this.guard?.agentDied();
    this.world.noteActivity();
  }

  deliver(from: string, datagram: Buffer): void {
    const { machine } = this;
    const { agent } = this;
    if (!machine.isOn || agent === null || machine.freeze === "paused") return;
    const bytes = this.world.net.damaged(from, this.id, datagram);
    machine.run(agent.lifetime, "heartbeat", () => agent.heartbeats.receive(bytes));
  }

  #startAgent(): void {
    this.#agents += 1;
    this.agent = new SimAgent(this, this.#agents);
    void this.platform.follow(this.agent);
  }

  #takeDown(moduleId: string, targets: FenceTargets): void {
    this.world.note(`${this.id} guard takes down`, moduleId);
    this.world.markCovered("guard fences");
    const replica = this.replica(moduleId);
    if (targets.addresses.length > 0) replica.application.hasAddress = false;
    replica.module.onAddress();
    replica.application.kill();
    for (const engine of replica.engines) engine.detachMount();
  }
}
