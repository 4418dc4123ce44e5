import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { putModule } from "../../../functions/operations/configuration/configure.ts";
import { configurationOf } from "../../../functions/operations/configuration/node-configuration.ts";
import type { ControlPlane } from "../../../functions/state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../../functions/state/records.ts";
import { nodeTopic } from "../../../functions/state/signals.ts";
import { processReport } from "../../../functions/witness/reports.ts";
import type { CallFailure } from "../../../node-agent/cluster/control-plane/signed-caller.ts";
import type { Lifetime } from "./machine.ts";
import { CLUSTER } from "./sim-agent.ts";
import type { SimNode } from "./sim-node.ts";
import type { World } from "./world.ts";

/** An unanswered call times out this long after its requested wait, as in the agent's client. */
const SLACK_MS = 5_000;
const LOST_MS = 1_000;
const RETRY_MS = 1_000;
/** Longer than any fault lasts. */
const TRIES_MAX = 600;
const FOREVER_MS = 1e9;
const UNANSWERED = { kind: "unknown", detail: "no answer" } as const;

/**
 * The cluster configuration: the nodes' long polls, its rollback, and its repair by an operator.
 */
export class SimConfiguration {
  readonly #world: World;
  readonly #cp: ControlPlane;
  /** Triggers the reconciler, as the route in functions/api/operators/module-routes.ts does. */
  readonly #onInstalled: (moduleId: string) => void;
  readonly #neverAborted = new AbortController().signal;
  /** Modules that a rollback removed from the control plane, which moves no address for them. */
  readonly rolledBackModules = new Set<string>();
  /** Serialises rollbacks and reinstalls, which may retry for long while the store fails. */
  #queue: Promise<void> = Promise.resolve();

  constructor(world: World, cp: ControlPlane, onInstalled: (moduleId: string) => void) {
    this.#onInstalled = onInstalled;
    this.#world = world;
    this.#cp = cp;
  }

  /** The cluster record before or after the modules were installed. */
  #record(hasModules: boolean): ClusterRecord {
    const modules = this.#world.modules.map(({ id }) => ({
      id,
      mode: "mirror" as const,
      version: 1,
      sha256: "0".repeat(64),
      bytes: 1,
      nodes: ["a", "b"],
      uploadedAtMs: 1,
      uploadedBy: "ann",
    }));
    return {
      settings: this.#world.settings,
      createdAtMs: 1,
      ...(hasModules ? { modules, version: 2 } : { modules: [], version: 1 }),
    };
  }

  /** The configuration that a node has cached on its disk. */
  onDisk(hasModules: boolean): NodeConfiguration {
    return configurationOf(this.#record(hasModules), "a", []);
  }

  async begin(): Promise<void> {
    await this.#cp.clusters.write(EVERYWHERE, CLUSTER, 0, this.#record(true));
  }

  /** A node's long poll, which returns when the version differs from `knownVersion`. */
  ask(
    node: SimNode,
    lifetime: Lifetime,
    knownVersion: number,
    waitMs: number,
  ): Promise<Result<NodeConfiguration, CallFailure>> {
    const { net, controlPlane } = this.#world;
    const { promise, resolve } = Promise.withResolvers<Result<NodeConfiguration, CallFailure>>();
    const failsIn = (delayMs: number): void => {
      node.machine.after(lifetime, "main", "work", delayMs, () => resolve(err(UNANSWERED)));
    };
    const isSent = net.transmit(
      node.id,
      "W",
      () => {
        if (controlPlane.faults.isDown) return failsIn(waitMs + SLACK_MS);
        this.#wait(node.id, knownVersion, waitMs).then(
          (answer) => {
            const arrive = () => node.machine.run(lifetime, "main", () => resolve(ok(answer)));
            if (!net.transmit("W", node.id, arrive, false, () => failsIn(LOST_MS)))
              failsIn(LOST_MS);
          },
          () => failsIn(LOST_MS),
        );
      },
      false,
      () => failsIn(LOST_MS),
    );
    if (!isSent) failsIn(LOST_MS);
    return promise;
  }

  /**
   * Like the route in functions/api/agents/node-routes.ts. Its timeout runs only while the record can
   * change, because a timer would keep idle time from being skipped.
   */
  async #wait(nodeId: string, knownVersion: number, waitMs: number): Promise<NodeConfiguration> {
    const { signals } = this.#cp;
    const topic = nodeTopic(CLUSTER, nodeId);
    for (;;) {
      const generation = signals.generation(topic);
      const cluster = await this.#cp.clusters.read(EVERYWHERE, CLUSTER);
      if (cluster !== null && cluster.value.version !== knownVersion) {
        return configurationOf(cluster.value, nodeId, []);
      }
      const limitMs = this.rolledBackModules.size > 0 ? Math.max(waitMs, RETRY_MS) : FOREVER_MS;
      await signals.wait(topic, generation, limitMs, this.#neverAborted);
    }
  }

  /** Rolls the record back to before the modules were installed. */
  rollBack(): void {
    this.#queue = this.#queue.then(() => this.#rollBack());
  }

  /** The nodes report what they run, and an operator installs each module again. */
  reinstall(): void {
    this.#queue = this.#queue.then(() => this.#reinstall());
  }

  async #rollBack(): Promise<void> {
    for (const { id } of this.#world.modules) this.rolledBackModules.add(id);
    await this.#retry(async () => {
      const now = await this.#cp.clusters.read(EVERYWHERE, CLUSTER);
      const old = this.#record(false);
      return this.#cp.clusters.write(EVERYWHERE, CLUSTER, now?.version ?? 0, old);
    });
    for (const { id } of this.#world.both()) this.#cp.signals.notify(nodeTopic(CLUSTER, id));
  }

  async #reinstall(): Promise<void> {
    for (const { id, agent, machine } of this.#world.both()) {
      const version = agent?.configuration?.version;
      if (version === undefined) continue;
      const now = { sentAtMs: machine.unixMs(), configurationVersion: version };
      const more = { agentVersion: "1", bootId: machine.bootId, instanceId: machine.bootId };
      const report = { ...now, ...more, modules: [], links: [], events: [] };
      await this.#retry(async () => (await processReport(this.#cp, CLUSTER, id, report)).ok);
    }
    for (const { id, config } of this.#world.modules) {
      // Omit `rfs`: the simulated modules have separate disks, but the same directory name.
      const validated = { mode: "mirror" as const, warnings: [], config: { ...config, rfs: null } };
      const validate = async () => ok(validated);
      const bytes = new TextEncoder().encode(id);
      const upload = { moduleId: id, bytes, nodes: null, seenVersion: null };
      const more = { dryRun: false, actor: "ann" };
      await this.#retry(
        async () => (await putModule(this.#cp, validate, CLUSTER, { ...upload, ...more })).ok,
      );
      this.rolledBackModules.delete(id);
      this.#onInstalled(id);
    }
  }

  /** The version must rise, and no module may disappear, because the simulation removes none. */
  checkUpdate(next: NodeConfiguration, previous: NodeConfiguration | null): void {
    if (previous === null) return;
    const names = new Set(next.modules.map(({ id }) => id));
    const lost = previous.modules.filter(({ id }) => !names.has(id));
    if (next.version > previous.version && lost.length === 0) return;
    const what = `version ${previous.version} of ${previous.modules.length} modules`;
    const text = `version ${next.version} of ${next.modules.length} was applied after ${what}`;
    this.#world.fail(new Error(text));
  }

  async #retry(attempt: () => Promise<boolean>): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries += 1) {
      if (await attempt().catch(() => false)) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#world.clock.after("calendar", RETRY_MS, resolve);
      await promise;
    }
  }
}
