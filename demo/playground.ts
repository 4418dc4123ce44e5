/**
 * A whole cluster on one machine: two agents on separate loopback addresses, a control plane, a
 * proxy that stands in for the virtual IP, and clients. This process owns the parts that must
 * survive injected faults: the relay between the nodes, the proxy, the clients and the page.
 */

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { hasCode } from "#model/problems/problem.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { removeCgroups } from "../node-agent/modules/processes/cgroup.ts";
import { playgroundInstance } from "../node-agent/modules/processes/open-containment.ts";
import { ownCgroupDirectory, readCgroupFiles } from "../node-agent/platform/proc/cgroups.ts";
import { readMounts } from "../node-agent/platform/proc/mounts.ts";
import type { PlaygroundModule } from "./applications.ts";
import { Balancer } from "./balancer.ts";
import type { CloudName } from "./clouds.ts";
import { type CloudRoute, EmulatedCloud } from "./emulated-cloud.ts";
import { type RequiredPort, takenPorts } from "./free-ports.ts";
import { LoadGenerator } from "./load-generator.ts";
import { MODULES_FOLDER, packModule } from "./module-archive.ts";
import { fetchTransport, OperatorClient } from "./operator-client.ts";
import { killAll, ManagedProcess, type StartOptions } from "./processes.ts";
import { Relay, type RelayEnd } from "./relay.ts";
import { TcpMonitor } from "./tcp-monitor.ts";

const ROOT = join(import.meta.dirname, "..");
const NODE = process.execPath;
const CLUSTER = "playground";
/** Not the defaults, on which a real agent may listen at all addresses of this machine. */
const PORTS = {
  link: 17401,
  heartbeat: 17402,
  farm: 17403,
  replication: 17410,
  probe: 19010,
} as const;
const REPLICATION_PORTS = [0, 1, 2, 3].map((n) => PORTS.replication + n);

const LOOPBACK = ["127.0.0.0/8", "::1"];

const POLL_MS = 250;
const PROGRESS_MS = 10_000;
const LAST_STEP_MS_MAX = 30_000;
const UNMOUNT_MS_MAX = 10_000;
const KILL_MS_MAX = 2_000;

/** The farm module (a stateless web site on both nodes) that runs beside the replicated module. */
const FARM = { name: "web", port: 8088 } as const;

export type PlaygroundNode = RelayEnd & {
  readonly folder: string;
  /** The parent of the replicated directories. */
  readonly data: string;
  /** For the application's unreplicated files, such as logs and sockets. */
  readonly run: string;
  readonly probeUrl: string;
};

export type PlaygroundOptions = {
  readonly folder: string;
  readonly module: PlaygroundModule;
  readonly customers: number;
  /** The nodes use 127.0.N.11 and 127.0.N.12, and the relay uses 127.0.(N+1). */
  readonly network: number;
  /** For all ports, 0 selects a free one. */
  readonly servicePort: number;
  /** The port of the farm's load balancer; null without a farm. */
  readonly farmPort: number | null;
  readonly controlPort: number;
  /** The emulated cloud that moves the address; null to switch the proxy directly. */
  readonly cloud: CloudName | null;
  /** The private ranges that alert channels may reach, besides the loopback. */
  readonly alertAllow: readonly string[];
  log(text: string): void;
};

export class Playground {
  readonly nodes: readonly PlaygroundNode[];
  readonly #options: PlaygroundOptions;
  readonly #guards = new Map<string, ManagedProcess>();
  #control: ManagedProcess | null = null;
  #proxy: ManagedProcess | null = null;
  #cloud: EmulatedCloud | null = null;
  #relay: Relay | null = null;
  #load: LoadGenerator | null = null;
  #monitor: TcpMonitor | null = null;
  #balancer: Balancer | null = null;
  /** An environment entry that identifies all child processes. Entries in /proc end with NUL. */
  readonly #processMarker: string;
  #starting: Promise<void> = Promise.resolve();
  #currentStep = { text: "starting", atMs: performance.now() };
  #isStarted = false;
  #isStopping = false;
  #operator: OperatorClient | null = null;
  #consoleUrl: string | null = null;
  #proxyAdmin = "";
  #controlListeners = { operator: "127.0.0.1:0", agents: "127.0.0.1:0" };
  /** The proxy listener that stands in for the virtual IP. */
  serviceHostPort = "";

  constructor(options: PlaygroundOptions) {
    this.#options = options;
    this.#processMarker = `PLAYGROUND=${options.folder}\0`;
    // Fixed ports let open pages and the nodes of an earlier run reconnect.
    const { controlPort, folder, network } = options;
    this.#controlListeners = {
      operator: `127.0.0.1:${controlPort}`,
      agents: `127.0.0.1:${controlPort === 0 ? 0 : controlPort + 1}`,
    };
    this.nodes = ["node1", "node2"].map((name, index) => ({
      name,
      address: `127.0.${network}.${11 + index}`,
      relayAddress: `127.0.${network + 1}.${11 + index}`,
      folder: join(folder, name),
      // Outside the agent's folder, which an application running as another user cannot read.
      data: join(folder, `data-of-${name}`),
      run: join(folder, `run-of-${name}`),
      probeUrl: `http://127.0.${network}.${11 + index}:${PORTS.probe}`,
    }));
  }

  get operator(): OperatorClient | null {
    return this.#operator;
  }
  get consoleUrl(): string | null {
    return this.#control?.isRunning === true ? this.#consoleUrl : null;
  }
  get load(): LoadGenerator | null {
    return this.#load;
  }
  /** Replaces `load` for a module whose protocol is unknown. */
  get monitor(): TcpMonitor | null {
    return this.#monitor;
  }
  /** The URL of the farm's balancer; null without a farm. */
  get farmUrl(): string | null {
    return this.#balancer === null ? null : `http://${this.#balancer.hostPort}`;
  }
  /** Null if no emulated cloud moves the address. */
  get cloudRoute(): CloudRoute | null {
    return this.#cloud?.route ?? null;
  }
  get isStarted(): boolean {
    return this.#isStarted;
  }
  get isCut(): boolean {
    return this.#relay?.isCut ?? false;
  }
  get isControlRunning(): boolean {
    return this.#control?.isRunning ?? false;
  }
  isNodeRunning(name: string): boolean {
    return this.#guards.get(name)?.isRunning ?? false;
  }

  /** When the node's processes were last started, in Unix milliseconds. */
  startedAtMs(name: string): number {
    return this.#guards.get(name)?.startedAtMs ?? 0;
  }

  /** Throws a user-facing error if startup fails or is interrupted. */
  async start(): Promise<void> {
    const progress = setInterval(() => {
      const { text, atMs } = this.#currentStep;
      const tookMs = performance.now() - atMs;
      if (tookMs >= PROGRESS_MS)
        this.#options.log(`still ${text} (${Math.round(tookMs / 1000)} s)`);
    }, PROGRESS_MS);
    this.#starting = this.#start().finally(() => clearInterval(progress));
    await this.#starting;
    this.#isStarted = true;
  }

  async #start(): Promise<void> {
    await this.#cleanUp();
    const taken = await takenPorts(this.#requiredPorts());
    if (taken.length > 0) throw new Error(taken.join("\n"));
    for (const { data, run } of this.nodes) {
      mkdirSync(data, { recursive: true });
      mkdirSync(run, { recursive: true });
    }
    const [first, second] = this.nodes;
    if (first === undefined || second === undefined) throw new Error("two nodes are needed");
    this.#relay = await Relay.open([first, second], {
      tcp: [PORTS.link, ...REPLICATION_PORTS],
      udp: [PORTS.heartbeat],
    });
    this.#step("starting the local proxy (stands in for the virtual IP)");
    await this.#startProxy();
    await this.#startCloud();
    this.#step("starting the control plane");
    await this.startControl();
    await this.#chooseAddressDriver();
    for (const node of this.nodes) {
      this.#step(`starting ${node.name}`);
      await this.#join(node);
      this.#step();
      this.startNode(node.name);
    }
    this.#step(`installing ${this.#options.module.name}`);
    await this.#install();
    this.#step();
    await this.#startFarm();
    this.#step();
    const application = this.#options.module.loadClient(this.serviceHostPort);
    const { customers } = this.#options;
    if (application !== null) this.#load = new LoadGenerator(application, customers);
    else this.#monitor = new TcpMonitor(this.serviceHostPort);
  }

  /** A cancellation point between startup steps. */
  #step(text?: string): void {
    if (this.#isStopping) throw new Error("stopped during startup");
    if (text === undefined) return;
    this.#currentStep = { text, atMs: performance.now() };
    this.#options.log(text);
  }

  #requiredPorts(): readonly RequiredPort[] {
    const { servicePort, controlPort, farmPort, module, network } = this.#options;
    const loopback = { kind: "tcp", address: "127.0.0.1" } as const;
    const remedy = `if another playground is running, choose other addresses with --network ${network + 2}`;
    const peerPorts = [PORTS.link, ...REPLICATION_PORTS];
    return [
      { ...loopback, port: servicePort, remedy: "choose another with --service-port" },
      { ...loopback, port: controlPort, remedy: "choose another with --control-port" },
      {
        ...loopback,
        port: farmPort ?? 0,
        remedy: "choose another --service-port, from which this port is derived",
      },
      {
        ...loopback,
        port: controlPort === 0 ? 0 : controlPort + 1,
        remedy: "choose another --control-port, from which this port is derived",
      },
      ...this.nodes.flatMap(({ address, relayAddress }): RequiredPort[] => [
        ...[...peerPorts, PORTS.probe, module.port, ...(farmPort === null ? [] : [FARM.port])].map(
          (port) => ({ kind: "tcp", address, port, remedy }) as const,
        ),
        ...peerPorts.map((port) => ({ kind: "tcp", address: relayAddress, port, remedy }) as const),
        ...[address, relayAddress].map(
          (entry) => ({ kind: "udp", address: entry, port: PORTS.heartbeat, remedy }) as const,
        ),
      ]),
    ];
  }

  async startControl(): Promise<void> {
    const { folder } = this.#options;
    const state = join(folder, "control");
    const nodes = this.nodes.map(({ name, relayAddress }) => `${name}=${relayAddress}`).join(",");
    this.#control = this.#spawn({
      args: [
        ...[NODE, join(ROOT, "functions", "local.ts"), "--state", state, "--json"],
        ...[
          "--listen",
          this.#controlListeners.operator,
          "--agent-listen",
          this.#controlListeners.agents,
        ],
        ...["--cluster", CLUSTER, "--nodes", nodes, "--allow-loopback"],
        ...[...LOOPBACK, ...this.#options.alertAllow].flatMap((range) => ["--alert-allow", range]),
        ...["--address-driver", "local-proxy", "--proxy-admin", this.#proxyAdmin],
        ...["--proxy-secret-file", join(folder, "proxy", "secret")],
      ],
      logFile: join(folder, "control.log"),
      environment: this.#cloud?.environment ?? {},
      readsFirstLine: true,
    });
    const ready: ControlReady = JSON.parse(await this.#control.firstLine);
    // Reuse the ports after a restart, so that agents and open pages reconnect.
    this.#controlListeners = {
      operator: hostPortOf(ready.apiUrl),
      agents: hostPortOf(ready.agentUrl),
    };
    this.#consoleUrl = ready.url;
    const secret = readFileSync(ready.secretFile, "utf8").trim();
    this.#operator = new OperatorClient(
      fetchTransport(ready.apiUrl, PROGRAM_MS_MAX),
      secret,
      CLUSTER,
    );
  }

  async #startCloud(): Promise<void> {
    const { cloud, folder, module } = this.#options;
    if (cloud === null) return;
    this.#step(`starting the ${cloud} emulator, which moves the virtual IP`);
    this.#cloud = await EmulatedCloud.start(cloud, {
      proxyAdmin: this.#proxyAdmin,
      secretFile: join(folder, "proxy", "secret"),
      module: module.name,
      nodes: this.nodes,
    });
  }

  /** Set on every start, because a reused folder may have another driver. */
  async #chooseAddressDriver(): Promise<void> {
    const settings = this.#cloud?.settings ?? { addressDriver: "local-proxy" };
    const chosen = await this.#operator?.call("PUT", `/v1/clusters/${CLUSTER}`, settings);
    if (chosen?.ok !== true) throw new Error(`cannot set the address driver: ${chosen?.text}`);
  }

  async stopControl(): Promise<void> {
    await this.#control?.stop(3_000);
  }

  startNode(name: string): void {
    const node = this.#node(name);
    this.#guards.set(
      name,
      this.#spawn({
        args: [
          ...[NODE, join(ROOT, "node-agent", "guard", "guard-main.ts"), "--"],
          ...[NODE, join(ROOT, "node-agent", "main.ts"), "--state", node.folder],
          ...["--bind", `default=${node.address}`, "--probe", `${node.address}:${PORTS.probe}`],
          ...["--link-port", String(PORTS.link), "--heartbeat-port", String(PORTS.heartbeat)],
          ...["--farm-port", String(PORTS.farm), "--replication-port", String(PORTS.replication)],
          "--playground",
          // Both nodes share this machine, so a switchover could not escape its cloud events.
          ...["--platform", "none"],
        ],
        logFile: join(this.#options.folder, `${name}.log`),
        environment: {
          // `killNode` finds the node's processes by this variable.
          MIRRORFARM_STATE: node.folder,
          SHOP_NODE: NODE,
          SHOP_DATA: node.data,
          SHOP_ADDRESS: node.address,
          SHOP_PORT: String(this.#options.module.port),
          // For the macros of any other module.
          FARM_DATA: node.data,
          FARM_RUN: node.run,
          FARM_ADDRESS: node.address,
          SHOP_URL: `http://${this.serviceHostPort}`,
        },
      }),
    );
  }

  /** Simulates a machine crash: kills the node's processes and detaches its mounts. */
  async killNode(name: string): Promise<void> {
    const node = this.#node(name);
    await killAll(`MIRRORFARM_STATE=${node.folder}`);
    await detachMounts([node.data, node.folder]);
  }

  cut(): void {
    this.#relay?.cut();
  }

  heal(): void {
    this.#relay?.heal();
  }

  /** Stops everything gracefully, and leaves only the folder. Throws if a mount remains. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    // Wait for the current startup step, so that its process is stopped too.
    await Promise.race([
      this.#starting.catch(() => undefined),
      sleep(LAST_STEP_MS_MAX, null, { ref: false }),
    ]);
    this.#monitor?.close();
    this.#balancer?.close();
    await this.#load?.stop();
    this.#relay?.heal();
    await Promise.all([...this.#guards.values()].map((guard) => guard.stop(20_000)));
    await this.#control?.stop(3_000);
    await this.#cloud?.stop();
    await this.#proxy?.stop(3_000);
    this.#relay?.close();
    await this.#cleanUp();
  }

  /** Removes leftover processes, cgroups and mounts, including those of an earlier run that was killed. */
  async #cleanUp(): Promise<void> {
    for (const { folder } of this.nodes) await killAll(`MIRRORFARM_STATE=${folder}`);
    await killAll(this.#processMarker);
    const base = ownCgroupDirectory(readCgroupFiles());
    for (const { folder } of this.nodes)
      if (base !== null) await removeCgroups(base, playgroundInstance(folder), KILL_MS_MAX);
    // Backups and restores mount below the node's folder.
    await detachMounts(this.nodes.flatMap(({ data, folder }) => [data, folder]));
  }

  #spawn(options: StartOptions): ManagedProcess {
    const environment = { ...options.environment, PLAYGROUND: this.#options.folder };
    return new ManagedProcess({ ...options, environment });
  }

  #node(name: string): PlaygroundNode {
    const node = this.nodes.find((node) => node.name === name);
    if (node === undefined) throw new Error(`unknown node "${name}": use node1 or node2`);
    return node;
  }

  async #startProxy(): Promise<void> {
    const folder = join(this.#options.folder, "proxy");
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const secretFile = join(folder, "secret");
    writeFileSync(secretFile, randomBytes(24).toString("base64url"), { mode: 0o600 });
    const { module, servicePort } = this.#options;
    this.#proxy = this.#spawn({
      args: [
        ...[NODE, join(ROOT, "functions/addresses/drivers/local-proxy/proxy-main.ts")],
        ...["--secret-file", secretFile, "--state", join(folder, "targets.json")],
        ...["--listen", `${module.name}=127.0.0.1:${servicePort}/${module.port}`],
        // The cluster's addresses belong to the relay, which client traffic must bypass.
        ...this.nodes.flatMap(({ name, address }) => ["--node", `${name}=${address}`]),
      ],
      logFile: join(this.#options.folder, "proxy.log"),
      readsFirstLine: true,
    });
    const ready: { admin: string; ports: { listen: string }[] } = JSON.parse(
      await this.#proxy.firstLine,
    );
    this.#proxyAdmin = ready.admin;
    this.serviceHostPort = ready.ports[0]?.listen ?? "";
  }

  async #join(node: PlaygroundNode): Promise<void> {
    // With --keep, the node may have joined in an earlier run.
    if (existsSync(join(node.folder, "node.json"))) return;
    const token = await this.#operator?.token(node.name, { default: node.relayAddress });
    if (token?.ok !== true)
      throw new Error(`cannot create a join token for ${node.name}: ${token?.text}`);
    const joined = this.#spawn({
      args: [
        ...[NODE, join(ROOT, "node-agent", "cli", "cli-main.ts"), "join", "--state", node.folder],
        ...["--node", node.name],
        ...["--token", String(token.value.token), "--url", token.value.agentUrl],
      ],
      logFile: join(this.#options.folder, `${node.name}.log`),
    });
    const code = await joined.result(PROGRAM_MS_MAX);
    if (code !== 0) throw new Error(`${node.name} cannot join; see ${node.folder}.log`);
  }

  async #install(): Promise<void> {
    const { module, folder } = this.#options;
    const uploaded = await this.#operator?.upload(module.name, await module.pack(folder));
    if (uploaded?.ok !== true) throw new Error(`cannot install the module: ${uploaded?.text}`);
    await this.#awaitLoaded(module.name);
    const started = await this.#operator?.command(module.name, { kind: "start" });
    if (started?.ok !== true) throw new Error(`cannot start the module: ${started?.text}`);
  }

  /** A start would expire while the agents of a busy machine are still loading. */
  async #awaitLoaded(moduleId: string): Promise<void> {
    for (const endMs = performance.now() + PROGRAM_MS_MAX; performance.now() < endMs;) {
      this.#step();
      const snapshot = await this.#operator?.snapshot();
      if (snapshot?.ok !== true) throw new Error(`cannot read the status: ${snapshot?.text}`);
      const { nodes = [] } = snapshot.value.modules.find(({ id }) => id === moduleId) ?? {};
      // The status then explains a node that has exited or has rejected the module.
      const isSettled = nodes.every(
        ({ nodeId, receivedAtMs, report, problems = [] }) =>
          !this.isNodeRunning(nodeId) ||
          ((receivedAtMs ?? 0) > this.startedAtMs(nodeId) && report !== null) ||
          problems.some(hasCode("installFailed")),
      );
      if (nodes.length > 0 && isSettled) return;
      await sleep(POLL_MS);
    }
    throw new Error(`timed out waiting for the nodes to load ${moduleId}`);
  }

  /** A farm has no address to move: its balancer probes each node. */
  async #startFarm(): Promise<void> {
    const { farmPort } = this.#options;
    if (farmPort === null) return;
    this.#step(`installing ${FARM.name}, a farm on both nodes`);
    const archive = await packModule(join(MODULES_FOLDER, FARM.name));
    const uploaded = await this.#operator?.upload(FARM.name, archive);
    if (uploaded?.ok !== true) throw new Error(`cannot install the farm module: ${uploaded?.text}`);
    await this.#awaitLoaded(FARM.name);
    const started = await this.#operator?.command(FARM.name, { kind: "start" });
    if (started?.ok !== true) throw new Error(`cannot start the farm module: ${started?.text}`);
    const balanced = { moduleId: FARM.name, nodes: this.nodes, targetPort: FARM.port };
    this.#balancer = await Balancer.open(balanced, "127.0.0.1", farmPort);
  }
}

type ControlReady = {
  readonly url: string;
  readonly apiUrl: string;
  readonly agentUrl: string;
  readonly secretFile: string;
};

const hostPortOf = (url: string): string => new URL(url).host;

/** Unlike a real crash, killing the processes leaves dead FUSE mounts behind. */
async function detachMounts(folders: readonly string[]): Promise<void> {
  const mountPoints = (): string[] =>
    readMounts()
      .map(({ path }) => path)
      .filter((path) => folders.some((folder) => `${path}/`.startsWith(`${folder}/`)));
  const [program, flags] = process.getuid?.() === 0 ? ["umount", "-l"] : ["fusermount3", "-uz"];
  for (const mountPoint of mountPoints().reverse()) {
    const signal = AbortSignal.timeout(UNMOUNT_MS_MAX);
    const options = { stdio: "ignore", signal, killSignal: "SIGKILL" } as const;
    // The mount table decides, because a FUSE mount may also disappear by itself.
    await once(spawn(program, [flags, mountPoint], options), "exit").catch(() => undefined);
  }
  const remaining = mountPoints().reverse().join(" ");
  if (remaining !== "")
    throw new Error(`cannot unmount ${remaining}: run ${program} ${flags} on each path`);
}
