/**
 * A lab cluster with one module per address driver, all with the same primary. The control plane
 * runs the real drivers and SDKs, and the emulated clouds determine where packets go.
 */
import { join } from "node:path";
import type { ClusterSnapshot, ModuleView } from "#model/contract/status/snapshot.ts";
import { type LabCluster, type NodeName, startAgent, startNodes } from "../../lab/cluster.ts";
import { waitFor } from "../../lab/command.ts";
import { LAB_NODE, LAB_VIP, Lab } from "../../lab/lab.ts";
import { NamespaceFetch } from "../../lab/namespace-fetch.ts";
import { LabRouter, routedAddress } from "../../lab/router.ts";
import { packModule } from "../../setup/module-archive.ts";
import type { Node } from "../contract/address-drivers/rig.ts";
import { Clouds, type DriverInfo } from "./clouds.ts";
import { type Destination, Packets } from "./packets.ts";
import type { Platform } from "./rigs.ts";

const NODES = ["node1", "node2"] as const;
/** The first module's service port. Each further module uses the next one. */
const PORT = 8100;
const PROBE_PORT = 9010;
const PROBE_EVERY_MS = 500;
/** Limits polling, which competes with the nodes for CPU. */
const SNAPSHOT_MS = 250;
/** Generous, so that a busy host does not fail the test. */
const SETTLED_MS = 120_000;
/** A call with this delay completes only through `landNow`. */
const FOREVER_MS = 1e9;

export type WorldOptions = {
  readonly platform: Platform;
  /** The speed of the clouds' time relative to real time. */
  readonly timeFactor: number;
  /** Holds the first call of each write operation, without a response, until `landNow`. */
  readonly delaysFirstMoves: boolean;
  /** Delays routing changes by the real cloud's typical propagation time. */
  readonly hasTypicalDelays: boolean;
  /** The preferred primary; `alone` keeps the current one. */
  readonly defaultPrimary: NodeName | "alone";
};

export class DriversWorld {
  readonly lab: Lab;
  readonly clouds: Clouds;
  readonly cluster: LabCluster;
  readonly packets: Packets;
  readonly #destinations: readonly Destination[];
  readonly #addGateway: (node: NodeName) => Promise<void>;
  readonly #probeClient: NamespaceFetch;
  readonly #prober: NodeJS.Timeout;
  #snapshot: { readonly atMs: number; readonly taken: Promise<ClusterSnapshot> } | null = null;

  private constructor(
    lab: Lab,
    clouds: Clouds,
    cluster: LabCluster,
    destinations: readonly Destination[],
    addGateway: (node: NodeName) => Promise<void>,
  ) {
    this.lab = lab;
    this.#addGateway = addGateway;
    this.clouds = clouds;
    this.cluster = cluster;
    this.#destinations = destinations;
    this.packets = new Packets(lab.network.namespacePath("client"), destinations);
    this.#probeClient = new NamespaceFetch(lab.network.namespacePath("switch"));
    this.#prober = setInterval(() => void this.#checkHealth(), PROBE_EVERY_MS);
  }

  static async create(options: WorldOptions): Promise<DriversWorld> {
    const lab = await Lab.up();
    try {
      const router = await LabRouter.open(lab.network, ["client"]);
      const addGateway = (node: NodeName) =>
        router.serveAsGateway(node, options.platform === "gcp");
      for (const node of NODES) await addGateway(node);
      const controlNamespace = lab.network.namespacePath("control");
      const clouds = await Clouds.open(controlNamespace, options.platform, options.timeFactor);
      const addresses = new Map(
        clouds.drivers.map((cloud, n) => [cloud.module, addressOf(cloud, n)]),
      );
      for (const { module, isProbeDriven, propagationMs } of clouds.drivers.filter(isRouted)) {
        const address = addresses.get(module) ?? "";
        const delayMs = options.hasTypicalDelays ? propagationMs : 0;
        clouds.follow(module, (to) => {
          setTimeout(() => router.route(address, { to, isTranslated: isProbeDriven }), delayMs);
        });
      }
      if (options.delaysFirstMoves)
        for (const cloud of clouds.drivers) delayFirstMoves(clouds, cloud);
      const cluster = await startNodes(lab, {
        module: clouds.drivers[0]?.module ?? "",
        addresses: {
          driver: "by-module",
          settings: { modules: Object.fromEntries(clouds.drivers.map(driverOf)) },
          environment: clouds.environment,
          scripts: clouds.scripts,
        },
      });
      const destinations = [...addresses].map(([module, address], n) => {
        return { module, address, port: PORT + n };
      });
      for (const name of NODES) startEcho(lab, name, destinations);
      await withLogs(cluster, install(cluster, destinations, options.defaultPrimary));
      const world = new DriversWorld(lab, clouds, cluster, destinations, addGateway);
      const starts = destinations.map(({ module }) =>
        cluster.of(module).command({ kind: "start" }),
      );
      await withLogs(cluster, Promise.all(starts));
      // Before its first start a module blocks no ports, so any node may have responded.
      world.packets.clear();
      return world;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  get modules(): readonly DriverInfo[] {
    return this.clouds.drivers;
  }

  /** Waits until all modules have the same primary and an in-sync secondary. */
  async waitUntilPaired(): Promise<NodeName> {
    return await waitFor(
      "one primary for all modules, and an in-sync secondary",
      async () => {
        const { modules } = await this.snapshot();
        const primaries = new Set(modules.map(({ witness }) => witness?.primary));
        const isPaired = modules.every(
          ({ witness, nodes }) =>
            witness?.inSync.length === 2 && nodes.every(({ silent }) => !silent),
        );
        const [primary] = primaries;
        const hasOnePrimary = primaries.size === 1 && (primary === "node1" || primary === "node2");
        return isPaired && hasOnePrimary ? primary : null;
      },
      SETTLED_MS,
    ).catch(async (error: unknown) => {
      const { modules } = await this.snapshot();
      throw new Error(`${String(error)}: ${JSON.stringify(modules.map(summaryOf))}`);
    });
  }

  async kill(node: NodeName): Promise<void> {
    await this.lab.machine(node).kill();
  }

  async boot(node: NodeName): Promise<void> {
    await this.lab.machine(node).boot();
    await this.#addGateway(node);
    startAgent(this.lab, node);
    startEcho(this.lab, node, this.#destinations);
  }

  /**
   * Waits until the witness record, the address view, the cloud and client packets agree that the
   * address is on the current primary, which must not be `dead`.
   */
  async waitUntilConverged(module: string, dead: NodeName | null): Promise<ModuleView> {
    const fromMs = Date.now();
    let lastObserved = "";
    return await waitFor(
      () => `the address of ${module} to follow; last seen: ${lastObserved}`,
      async () => {
        const view = (await this.snapshot()).modules.find(({ id }) => id === module);
        const cloud = this.modules.find((entry) => entry.module === module);
        if (cloud === undefined || view === undefined || view.witness === null) return null;
        const { address, witness } = view;
        const reached = this.clouds.reached(module).join();
        const arrival = this.packets.latest(module);
        lastObserved = JSON.stringify([summaryOf(view), reached, arrival]);
        const isConfirmed = address.state === "confirmed" && address.epoch === witness.epoch;
        const isRoutedToPrimary = !isRouted(cloud) || reached === witness.primary;
        const reachesPrimary = arrival?.node === witness.primary && arrival.atMs > fromMs;
        return isConfirmed && isRoutedToPrimary && reachesPrimary && witness.primary !== dead
          ? view
          : null;
      },
      SETTLED_MS,
      SNAPSHOT_MS,
    );
  }

  /** The wall-clock time at which the witness recorded the epoch. */
  async decidedAtMs(module: string, epoch: number): Promise<number> {
    const response = await this.cluster.api.events(module);
    const events = response.ok ? response.value.events : [];
    const decided = events.find(
      ({ kind, data }) => kind === "epochChanged" && data?.["epoch"] === epoch,
    );
    return decided?.atMs ?? Number.NaN;
  }

  /** Cached for `SNAPSHOT_MS`. */
  snapshot(): Promise<ClusterSnapshot> {
    const nowMs = Date.now();
    if (this.#snapshot === null || nowMs - this.#snapshot.atMs > SNAPSHOT_MS) {
      this.#snapshot = { atMs: nowMs, taken: this.cluster.snapshot() };
    }
    return this.#snapshot.taken;
  }

  /** Returns the requests and responses that violated an API description. */
  async end(): Promise<readonly string[]> {
    clearInterval(this.#prober);
    const violations = await this.clouds.close();
    await Promise.all([this.packets.close(), this.#probeClient.close(), this.cluster.close()]);
    await this.lab.down();
    return violations;
  }

  /** Probes each agent, as a load balancer would. */
  async #checkHealth(): Promise<void> {
    await Promise.all(
      this.modules.map(async ({ module }) => {
        const results = await Promise.all(NODES.map((node) => this.#isHealthy(node, module)));
        const healthy: Node | undefined = NODES.find((_, index) => results[index]);
        this.clouds.setHealthy(module, healthy ?? null);
      }),
    );
  }

  async #isHealthy(node: Node, module: string): Promise<boolean> {
    const request = this.#probeClient.transport(
      `http://${this.lab.network.address(node)}:${PROBE_PORT}`,
      500,
    );
    try {
      return (await request("GET", `/var/modules/${module}/ready.txt`, {}, null)).status === 200;
    } catch {
      return false;
    }
  }
}

/** The arp driver needs no router, because its address is on the nodes' own subnet. */
const isRouted = ({ driver }: DriverInfo): boolean => driver !== "arp";

const addressOf = (cloud: DriverInfo, n: number): string =>
  isRouted(cloud) ? routedAddress(n) : LAB_VIP;

const driverOf = ({ module, driver, settings }: DriverInfo) =>
  [module, { driver, ...(settings === undefined ? {} : { settings }) }] as const;

function delayFirstMoves(clouds: Clouds, { module, moves, isProbeDriven }: DriverInfo): void {
  if (isProbeDriven) return;
  for (const operation of moves) {
    clouds.fault(module, { kind: "landLate", operation, delayMs: FOREVER_MS });
  }
}

/** Uploads the modules and waits until they are stopped on both nodes. */
async function install(
  cluster: LabCluster,
  destinations: readonly Destination[],
  PRIMARY: string,
): Promise<void> {
  const folder = join(import.meta.dirname, "module");
  for (const { module, address, port } of destinations) {
    const archive = await packModule(folder, { ADDRESS: address, PORT: String(port), PRIMARY });
    await cluster.of(module).upload(archive);
  }
  await Promise.all(
    destinations.map(({ module }) =>
      cluster.of(module).waitForStates({ node1: "STOP", node2: "STOP" }, SETTLED_MS),
    ),
  );
}

/** Adds the logs to an error, because the lab is removed after a failed setup. */
const withLogs = (cluster: LabCluster, work: Promise<unknown>): Promise<unknown> =>
  work.catch((error: unknown) => {
    throw new Error(`${String(error)}\n${cluster.logs()}`);
  });

function startEcho(lab: Lab, name: NodeName, destinations: readonly Destination[]): void {
  const ports = destinations.map(({ port }) => String(port));
  lab.machine(name).start("echo", [LAB_NODE, join(import.meta.dirname, "echo.ts"), ...ports]);
}

const summaryOf = ({ id, witness, address, nodes }: ModuleView) => ({
  id,
  epoch: witness?.epoch,
  primary: witness?.primary,
  inSync: witness?.inSync,
  address: `${address.state}: ${address.text}`,
  nodes: nodes.map(({ nodeId, report, silent }) =>
    silent ? `${nodeId} silent` : `${nodeId} ${report?.state} ${report?.readiness}: ${report?.why}`,
  ),
});
