import type { DurableState } from "#model/quorum/durable-state.ts";
import { RESTORED } from "#model/quorum/node/watermark-facts.ts";
import type { Watermarks } from "#model/quorum/watermarks.ts";
import type { InstalledModule } from "../../../node-agent/cluster/configuration/module-store.ts";
import { down, up } from "../../../node-agent/modules/checkers/checker.ts";
import { HostedMirror } from "../../../node-agent/modules/mirror/hosted-mirror.ts";
import type { MirrorPorts } from "../../../node-agent/modules/mirror/open-mirror.ts";
import type { Witness } from "../../../node-agent/modules/mirror/quorum/witness.ts";
import type { Containment } from "../../../node-agent/modules/processes/containment.ts";
import type { NodeTimers } from "../../../node-agent/platform/clock.ts";
import { MEMORY_BYTES } from "../../../node-agent/platform/module-memory.ts";
import type { ModuleEvent } from "../../../node-agent/platform/reports/module-event.ts";
import { Violation } from "./checkers/checker.ts";
import { INCOMPLETE } from "./engine/resync-run.ts";
import { type EngineHost, SimEngine } from "./engine/sim-engine.ts";
import type { SimAgent } from "./sim-agent.ts";
import type { SimReplica } from "./sim-replica.ts";
import { simServiceParts } from "./sim-service.ts";

/** One module in one agent process: the production `HostedMirror` on simulated ports. */
export class SimHosted {
  readonly replica: SimReplica;
  readonly engines = new Set<SimEngine>();
  readonly hosted: HostedMirror;
  readonly #agent: SimAgent;
  readonly #onDeath: (() => void)[] = [];
  #ids = 0;
  #engines = 0;
  #hasReportPlanned = false;

  constructor(agent: SimAgent, replica: SimReplica) {
    this.#agent = agent;
    this.replica = replica;
    const { config, id } = replica.module;
    const { machine } = replica.node;
    const installed: InstalledModule = {
      moduleId: id,
      version: 1,
      sha256: "0".repeat(64),
      config,
      folder: `/modules/${id}`,
      warnings: [],
    };
    const opened = HostedMirror.open({
      ports: this.#ports(),
      peering: agent.peering,
      installed,
      config,
      nodes: ["a", "b"],
      folder: `/state/${id}`,
      nowUnixMs: machine.unixMs,
      emit: (event) => this.#logEvent(event),
      onChanged: () => this.#reportSoon(),
    });
    if (!opened.ok) throw new Error(opened.error);
    this.hosted = opened.value;
    opened.value.start().then(
      () => this.#reportSoon(),
      (error: unknown) => replica.node.world.fail(error),
    );
  }

  /** Called when the agent process dies. */
  die(): void {
    for (const cleanUp of this.#onDeath) cleanUp();
  }

  #ports(): MirrorPorts {
    const { node, disk, module } = this.replica;
    const { machine, world } = node;
    const { lifetime } = this.#agent;
    const timers: NodeTimers = {
      after: (delayMs, fire) => {
        // These delays identify the module's periodic ticks.
        const kind = delayMs <= 100 || delayMs === 600 ? "routine" : "work";
        return { cancel: machine.after(lifetime, "main", kind, delayMs, fire) };
      },
    };
    return {
      nodeId: machine.id,
      timers,
      heartbeats: this.#agent.heartbeats,
      witness: this.#witness(),
      cluster: world.settings,
      clock: { bootMs: machine.bootMs, unixMs: machine.unixMs },
      bootId: machine.bootId,
      stateDirectory: "/state",
      productDirectory: "/product",
      commandsDirectory: "/commands",
      sparedProcessIds: () => [],
      // Surviving data processes are not simulated: everything dies with the agent.
      newMemory: () => new SharedArrayBuffer(MEMORY_BYTES),
      findSurvivor: () => null,
      replicationListen: { host: machine.id, port: 7410 },
      tieBreakerAfterMs: () => world.tieBreakerAfterMs,
      isRevoked: () => node.isRevoked,
      sign: (text) => signatureOf(machine.id, text),
      newId: () => this.#newId(),
      newEngine: () => new SimEngine(this.#engineHost()),
      restartAgent: (reason) => {
        world.note(`${machine.id} restarts its agent: ${reason}`, module.id);
        node.killAgent(reason);
      },
      machine: {
        openContainment: () => CONTAINMENT,
        openStore: () => ({
          read: () => disk.readQuorum(),
          write: (quorum) => this.#persist(quorum),
          readWatermarks: () => disk.watermarks,
          writeWatermarks: (watermarks) => this.#saveWatermarks(watermarks),
        }),
        isOutOfDescriptors: () => disk.faults.stateError === "EMFILE",
        makeFolder: () => undefined,
        inspectData: () => this.replica.inspectData(),
        directories: {
          check: () => disk.checkDirectories(),
          adopt: async () => undefined,
          forget: () => undefined,
        },
        requireFullResync: () => undefined,
        readComparison: () => null,
        writeComparison: () => undefined,
        hourOf: (atMs) => Math.floor(atMs / 3_600_000) % 24,
        ping: async (host) =>
          world.net.wire(node.id, host).isCut ? down("no reply") : up("answered"),
        preflight: () => [],
        syncData: () => this.#syncData(),
        isHalfWritten: () => disk.markers.has(INCOMPLETE),
        serviceParts: () =>
          simServiceParts({
            machine,
            lifetime,
            config: module.config,
            timers,
            application: this.replica.application,
            prng: this.#forkPrng("service"),
            startMs: module.startMs,
            stopMs: module.stopMs,
            onAddress: () => module.onAddress(),
          }),
      },
    };
  }

  async #syncData(): Promise<boolean> {
    const { disk, node } = this.replica;
    const mark = disk.tree.mark();
    const { promise, resolve } = Promise.withResolvers<void>();
    const takesMs = Math.min(SYNC_MS_MAX, SYNC_MS + disk.faults.slowMs);
    node.machine.after(this.#agent.lifetime, "helper", "work", takesMs, resolve);
    await promise;
    if (disk.faults.dataError !== null || takesMs === SYNC_MS_MAX) return false;
    disk.tree.flushAll(mark);
    return true;
  }

  async #saveWatermarks(watermarks: Watermarks): Promise<void> {
    const { disk, node } = this.replica;
    const { promise, resolve } = Promise.withResolvers<void>();
    node.machine.after(this.#agent.lifetime, "main", "work", SYNC_MS, resolve);
    await promise;
    disk.writeWatermarks(watermarks);
  }

  #newId(): string {
    const { node, module } = this.replica;
    this.#ids += 1;
    return `${node.id}-${module.id}-${this.#agent.number}-${this.#ids}`;
  }

  #forkPrng(what: string) {
    const { node, module } = this.replica;
    return node.world.prng.fork(`${what} ${node.id} ${module.id} ${this.#agent.number}`);
  }

  #persist(durable: DurableState): void {
    const { node } = this.replica;
    if (this.#agent.crashPoint("persist")) return;
    const previous = this.replica.disk.quorum;
    this.replica.disk.writeQuorum(durable);
    const agent = this.#agent;
    if (agent.crashCountdown !== null || agent.crashAfterField !== null) {
      const fields = changedFields(previous, durable);
      if (agent.crashAfterField !== null && fields.includes(agent.crashAfterField))
        agent.crashCountdown = 0;
      if (agent.crashCountdown === 0)
        for (const field of fields) node.world.markCovered(`crash after ${field}`);
    }
    agent.crashPoint("persisted");
  }

  #witness(): Witness {
    const { node, module } = this.replica;
    const agent = this.#agent;
    return {
      ask: (request, timeoutMs) => {
        const { promise, resolve } = Promise.withResolvers<Awaited<ReturnType<Witness["ask"]>>>();
        if (agent.crashPoint("ask")) return promise;
        node.world.onMessage(node);
        module.onVoteRequest(this.replica, request);
        node.world.controlPlane.ask(node, agent.lifetime, request, timeoutMs, (outcome) => {
          if (outcome.kind === "answered") module.restores.onHeard(node.id, "witness");
          resolve(outcome);
        });
        agent.crashPoint("asked");
        return promise;
      },
    };
  }

  #engineHost(): EngineHost {
    const { replica } = this;
    const { node, module, disk } = replica;
    const { world, machine } = node;
    this.#engines += 1;
    return {
      machine,
      lifetime: this.#agent.lifetime,
      disk,
      sockets: world.sockets,
      oracle: module.oracle,
      // One random stream per engine: attachment ids name durable points and must never repeat.
      prng: this.#forkPrng(`engine ${this.#engines}`),
      resyncFileMs: module.resyncFileMs,
      onIssued: (op) => module.onIssued(replica, op),
      onReply: (call, reply, wasExecuted) => module.onReply(replica, call, reply, wasExecuted),
      onFlushed: (server) => module.onFlushed(server),
      onApplied: (applied) => module.onApplied(replica, applied),
      onPhase: (phase) => {
        replica.enterPhase(phase);
        if (["delta", "full", "continued"].includes(phase)) world.markCovered(`a ${phase} resync`);
      },
      onDeath: (closeAll) => {
        this.#onDeath.push(closeAll);
      },
      onOpened: (engine) => this.engines.add(engine),
      onClosed: (engine) => this.engines.delete(engine),
    };
  }

  #logEvent(event: ModuleEvent): void {
    const { node, module } = this.replica;
    module.note(`${node.id} ${event.severity} ${event.text}`);
    if (!event.text.startsWith(RESTORED)) return;
    node.world.markCovered("a restore detected");
    if (node.hasOriginalDisk)
      node.world.fail(new Violation("S13", `${node.id} was never restored`));
  }

  #reportSoon(): void {
    const { lifetime } = this.#agent;
    if (this.#hasReportPlanned || !lifetime.isAlive) return;
    this.#hasReportPlanned = true;
    const { machine } = this.replica.node;
    machine.after(lifetime, "main", "work", REPORT_MS, () => {
      this.#hasReportPlanned = false;
      void this.#report();
    });
  }

  async #report(): Promise<void> {
    const { node } = this.replica;
    node.world.controlPlane.report(node, await this.hosted.report());
  }
}

const REPORT_MS = 40;
/** Duration of a sync on a healthy disk, and the timeout on a faulty one. */
const SYNC_MS = 5;
const SYNC_MS_MAX = 60_000;

/** A fake signature with the length of a real one. It detects mix-ups, but can be forged. */
export function signatureOf(node: string, text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return `${node}-${(hash >>> 0).toString(16)}-${text.length}-`.padEnd(86, "s");
}

const CONTAINMENT: Containment = {
  kind: "marked",
  cgroupPath: "/cgroup/module",
  warnings: [],
  environment: {},
  wrap: (command) => command,
  processIds: () => [],
  isEmpty: () => true,
  freeze: async () => ({ isComplete: true, stuckProcessIds: [] }),
  thaw: () => undefined,
  kill: async () => ({ isComplete: true, stuckProcessIds: [] }),
  remove: () => undefined,
};

function changedFields(previous: DurableState | null, next: DurableState): readonly string[] {
  const before = new Map<string, unknown>(Object.entries(previous ?? {}));
  return Object.entries(next)
    .filter(([field, value]) => JSON.stringify(before.get(field)) !== JSON.stringify(value))
    .map(([field]) => field);
}
