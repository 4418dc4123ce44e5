import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { ConfigurationFollower } from "../../../node-agent/cluster/configuration/follow-configuration.ts";
import { Peering } from "../../../node-agent/cluster/peer/peering.ts";
import type { HostedMirror } from "../../../node-agent/modules/mirror/hosted-mirror.ts";
import type { Lifetime } from "./machine.ts";
import { SimHeartbeats } from "./sim-heartbeats.ts";
import { SimHosted } from "./sim-hosted.ts";
import { SimLink } from "./sim-link.ts";
import type { SimNode } from "./sim-node.ts";

export const CLUSTER = "cluster1";
const FETCH_MS = 1_000;

/**
 * One agent process on a simulated node: the production components, wired as in agent-main.ts and
 * agent.ts. Its pending promises never settle after it dies.
 */
export class SimAgent {
  readonly node: SimNode;
  readonly number: number;
  readonly lifetime: Lifetime = { isAlive: true };
  readonly heartbeats: SimHeartbeats;
  readonly link: SimLink;
  readonly peering: Peering;
  /** Crashes the agent after this many more crash points. */
  crashCountdown: number | null = null;
  /** Crashes the agent after it has saved a change of this quorum field, before it acts on it. */
  crashAfterField: string | null = null;
  isLeaving = false;
  readonly #startedBootMs: number;
  readonly #isOlder: boolean;
  readonly #hosts = new Map<string, SimHosted>();
  readonly #follower: ConfigurationFollower;

  constructor(node: SimNode, number: number) {
    this.node = node;
    this.number = number;
    const { world, machine } = node;
    this.#startedBootMs = machine.bootMs();
    this.#isOlder = node.runsOlderVersion;
    this.heartbeats = this.#newHeartbeats();
    this.heartbeats.onDatagram = (datagram) => node.peer.deliver(machine.id, datagram);
    this.link = new SimLink(machine, this.lifetime, world.net);
    this.peering = new Peering({
      peerId: node.peerId,
      peerAddresses: { default: node.peerId },
      link: this.link,
      heartbeats: this.heartbeats,
      nowBootMs: machine.bootMs,
      detectAfterMs: TIMER_PROFILES[world.profile].detectAfterMs,
    });
    this.#follower = this.#newFollower();
    void this.#follower.begin().then(() => this.#follower.follow());
  }

  /** Null until the agent has a configuration. */
  get configuration(): NodeConfiguration | null {
    return this.#follower.newest;
  }

  /** The agent's identity for the control plane. An older version sends none. */
  get run(): AgentRun | null {
    const { machine } = this.node;
    if (this.#isOlder) return null;
    return {
      instanceId: `${machine.id}-${this.number}`,
      bootId: machine.bootId,
      generation: 1,
      machineId: `machine-${machine.id}`,
      hears: this.peering.heard,
      startedBootMs: this.#startedBootMs,
    };
  }

  #newFollower(): ConfigurationFollower {
    const { node, lifetime } = this;
    const { world, machine, id } = node;
    const { configuration } = world.controlPlane;
    return new ConfigurationFollower({
      store: {
        read: () => node.configuration,
        write: (next) => {
          node.configuration = next;
        },
      },
      poll: (known, waitMs) => configuration.ask(node, lifetime, known, waitMs),
      apply: async (next) => {
        configuration.checkUpdate(next, this.configuration);
        for (const module of next.modules) {
          if (this.#hosts.has(module.id)) continue;
          this.#hosts.set(module.id, new SimHosted(this, node.replica(module.id)));
        }
        return true;
      },
      pause: async () => {
        const { promise, resolve } = Promise.withResolvers<void>();
        machine.after(lifetime, "main", "work", FETCH_MS, resolve);
        await promise;
      },
      isStopped: () => !lifetime.isAlive || this.isLeaving,
      onFailure: () => undefined,
      onOlderVersion: (offered, known) => {
        world.markCovered("an older configuration refused");
        world.note(`${id} runs configuration ${known} and is offered ${offered}`);
      },
      onUnknownModule: (moduleId) => {
        world.markCovered("a module that the control plane forgot");
        world.note(`${id} keeps running ${moduleId}, which the control plane does not know`);
      },
    });
  }

  /** The modules, in the form that agent.ts passes to the announcement watch. */
  get modules(): ReadonlyMap<string, HostedMirror> {
    return new Map([...this.#hosts].map(([id, { hosted }]) => [id, hosted]));
  }

  host(moduleId: string): SimHosted | null {
    return this.#hosts.get(moduleId) ?? null;
  }

  /** A point at which the process may crash. Returns true if it is dead. */
  crashPoint(name: string): boolean {
    if (!this.lifetime.isAlive) return true;
    if (this.crashCountdown === null) return false;
    this.crashCountdown -= 1;
    if (this.crashCountdown >= 0) return false;
    this.node.world.markDisturbed();
    this.node.world.markCovered(`crash at ${name}`);
    this.node.killAgent(`crashed at ${name}`);
    return true;
  }

  die(): void {
    this.lifetime.isAlive = false;
    for (const host of this.#hosts.values()) host.die();
  }

  /** Shuts down gracefully and is then restarted, as in an upgrade. */
  async leave(): Promise<void> {
    if (this.isLeaving) return;
    this.isLeaving = true;
    const { world, id } = this.node;
    const leaving = [...this.#hosts.values()].map(async ({ hosted, replica }) => {
      try {
        await hosted.leave("agentEnds");
      } catch (error) {
        // As in agent.ts, the agent exits even if the graceful shutdown fails.
        world.note(`${id} cannot shut down gracefully: ${String(error)}`, replica.module.id);
      }
    });
    await Promise.all(leaving);
    if (this.lifetime.isAlive) this.node.killAgent("shut down gracefully");
  }

  #newHeartbeats(): SimHeartbeats {
    const { node, lifetime } = this;
    const { world, machine } = node;
    const { heartbeatMs, hangAfterMs } = TIMER_PROFILES[world.profile];
    return new SimHeartbeats({
      machine,
      lifetime,
      net: world.net,
      peer: node.peerId,
      heartbeatMs,
      hangAfterMs,
      instanceId: `${machine.id}-${this.number}`,
      isOlder: this.#isOlder,
      onGuardReport: (report) => {
        if (lifetime.isAlive) node.guard?.note(report);
      },
      onPublish: (moduleId, state) => {
        if (!lifetime.isAlive) return true;
        world.module(moduleId).onPublish(node.replica(moduleId), state);
        return this.crashPoint("publish");
      },
      onGrantLeases: (moduleId, epoch) => {
        if (!lifetime.isAlive) return true;
        world.module(moduleId).onGrantLeases(node.replica(moduleId), epoch);
        return this.crashPoint("promise");
      },
      onSent: () => world.onMessage(node),
    });
  }
}
