/**
 * Mirrorfarm on bare machines, without systemd or a package, for the faults and benchmarks that must
 * control how each program starts. Other system tests use test/site.
 */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { AddressSettings } from "#model/contract/cluster/configuration.ts";
import { OperatorClient } from "../../demo/operator-client.ts";
import { MODULES_FOLDER, packModule } from "../setup/module-archive.ts";
import { LAB_PROGRAM, OWN_CODE_CACHE, sharedAgentCode } from "../setup/shared-builds.ts";
import { ClusterApi, unwrap } from "../site/cluster-api.ts";
import { waitFor } from "./command.ts";
import { FUNCTIONS_LOG, startFunctions, trustFunctionsCa, webTrust } from "./functions.ts";
import { LAB_NODE, LAB_VIP, type Lab } from "./lab.ts";
import { NamespaceFetch } from "./namespace-fetch.ts";
import { changeableRelease } from "./release.ts";
import type { VirtualMachine } from "./virtual-machine.ts";
import { steppableClock } from "./wall-clock.ts";
import { WitnessProxy } from "./witness-proxy-control.ts";

const ROOT = join(import.meta.dirname, "..", "..");
const CLI = join(LAB_PROGRAM, "node-agent", "cli", "cli-main.ts");
const STATE = "/srv/mirrorfarm";
/** The cloud functions and their emulators take 10 s of a core to start, beside other tests. */
const START_MS_MAX = 120_000;
const ADDRESS_SETTINGS = "/srv/address-settings.json";
const CONTROL_ADDRESS = "10.77.0.10";
const API_PORT = 7400;
const AGENT_PORT = 7443;
const PAIR = ["node1", "node2"] as const;
const CLUSTER = "lab";

/** The shell command that runs the CLI on the control machine. */
export const CLI_IN_CONTROL = `. ${STATE}/environment; exec ${LAB_NODE} ${CLI}`;

export const CLI_ON_NODE = `${LAB_NODE} ${CLI} --state ${STATE}`;

/** The address driver. Without one, the nodes move addresses by ARP. */
export type LabAddresses = {
  readonly driver: string;
  readonly settings: AddressSettings;
  /** The control plane's environment, for the cloud SDK's credentials. */
  readonly environment: Readonly<Record<string, string>>;
  /** Programs that the driver `script` may name. @default none */
  readonly scripts?: ReadonlyMap<string, string>;
};

export type ClusterOptions = {
  /** Logs progress. @default no logging */
  readonly log?: (text: string) => void;
  /** The module's name: a folder of the playground's modules, unless `folder` is given. */
  readonly module: string;
  readonly folder?: string;
  readonly macros?: Readonly<Record<string, string>>;
  /** @default a pair */
  readonly nodes?: readonly NodeName[];
  readonly timers?: "fast" | "default" | "tolerant";
  /** Makes the nodes' clocks steppable and puts a fault proxy in front of the control plane. */
  readonly hasFaults?: boolean;
  readonly addresses?: LabAddresses;
  /** The cloud whose metadata service is polled for scheduled events. @default none */
  readonly platform?: string;
  /** The folder that the agents run from, such as an installed package. @default LAB_PROGRAM */
  readonly program?: string;
  /** @default one process */
  readonly controlPlane?: "process" | "functions" | "twoRegions";
};

/** The control plane and an agent on each node; no module yet. */
export async function startNodes(
  lab: Lab,
  options: Omit<ClusterOptions, "folder" | "macros">,
): Promise<LabCluster> {
  const { log, module, nodes = PAIR } = options;
  log?.("starting the control plane");
  const isReplicated = options.controlPlane === "twoRegions";
  const areFunctions = isReplicated || options.controlPlane === "functions";
  if (areFunctions)
    await startFunctions(lab, FUNCTIONS_SETTINGS, settingsOf(lab, options), isReplicated);
  else startControlPlane(lab, options.timers ?? "default", options);
  const cluster = await LabCluster.connect(lab, module);
  if (areFunctions) for (const name of nodes) trustFunctionsCa(lab, name, FUNCTIONS_SETTINGS);
  if (options.hasFaults === true) await witnessProxy(lab).open();
  for (const name of nodes) {
    log?.(`joining ${name}`);
    await joinNode(lab, cluster, name);
    startAgent(lab, name, options);
  }
  return cluster;
}

export const FUNCTIONS_SETTINGS = {
  state: STATE,
  operators: `127.0.0.1:${API_PORT}`,
  agents: `${CONTROL_ADDRESS}:${AGENT_PORT}`,
};

/** The settings that the self-hosted control plane gets on its command line. */
const settingsOf = (lab: Lab, { nodes = PAIR, timers, addresses }: Partial<ClusterOptions>) => ({
  id: CLUSTER,
  timers: timers ?? "default",
  addressDriver: addresses?.driver ?? "arp",
  ...(addresses === undefined ? {} : { addressSettings: addresses.settings }),
  nodes: nodes.map((id) => ({ id, addresses: { default: lab.network.address(id) } })),
});

/** Creates the cluster and starts its module, without waiting for the roles. */
export async function startCluster(lab: Lab, options: ClusterOptions): Promise<LabCluster> {
  const { log, module, nodes = PAIR } = options;
  const cluster = await startNodes(lab, options);
  log?.(`installing ${module}`);
  await cluster.upload(
    await packModule(options.folder ?? join(MODULES_FOLDER, module), options.macros),
  );
  await cluster.waitForStates(Object.fromEntries(nodes.map((name) => [name, "STOP"])), 30_000);
  log?.(`starting ${module}`);
  await cluster.command({ kind: "start" }).catch((error: unknown) => {
    // Nodes that already have data wait for the caller to name the good copy.
    if (!String(error).includes("--data-from")) throw error;
  });
  return cluster;
}

/** Starts a booted machine's services, in place of an init system. */
export async function startServices(lab: Lab, name: string, hasFaults = false): Promise<void> {
  if (name !== "control") return startAgent(lab, name, { hasFaults });
  if (lab.machine("control").log(FUNCTIONS_LOG) !== "") {
    throw new Error("the functions' table has died with this machine: make a new lab");
  }
  startControlPlane(lab, "default");
  // The redirect to the proxy survives a reboot, so the proxy must run again.
  if (hasFaults) await witnessProxy(lab).open();
}

export function startControlPlane(
  lab: Lab,
  timers: string,
  options: Pick<ClusterOptions, "nodes" | "addresses"> = {},
): void {
  const { nodes: names = PAIR, addresses } = options;
  const entry = join(LAB_PROGRAM, "functions", LAB_PROGRAM === ROOT ? "local.ts" : "local.js");
  const nodes = names.map((name) => `${name}=${lab.network.address(name)}`).join(",");
  const control = lab.machine("control");
  const program = [
    ...[LAB_NODE, entry, "--state", STATE],
    ...["--port", String(API_PORT), "--agent-listen", `${CONTROL_ADDRESS}:${AGENT_PORT}`],
    ...["--cluster", CLUSTER, "--nodes", nodes, "--timers", timers, "--json"],
    ...["--address-driver", addresses?.driver ?? "arp"],
  ];
  if (addresses !== undefined) {
    writeFileSync(control.path(ADDRESS_SETTINGS), JSON.stringify(addresses.settings));
    program.push("--address-settings", ADDRESS_SETTINGS);
    for (const [name, path] of addresses.scripts ?? []) {
      program.push("--address-script", `${name}=${path}`);
    }
  }
  control.start("control-plane", program, addresses?.environment);
}

/** Stops the control plane gracefully, and leaves its machine running. */
export async function stopControlPlane(lab: Lab): Promise<void> {
  const control = lab.machine("control");
  await control.exec(["pkill", "-TERM", "-f", "functions/local.[jt]s"]);
  await waitFor(
    "the control plane to end",
    async () => (await control.exec(["pgrep", "-f", "functions/local.[jt]s"])).code === 1,
    20_000,
  );
}

/** The fault proxy between the agents and the control plane; inactive until `open`. */
export const witnessProxy = (lab: Lab): WitnessProxy =>
  new WitnessProxy(lab, { address: CONTROL_ADDRESS, port: AGENT_PORT, state: STATE });

/** Stands in for the platform's machine ID, since all lab machines share one host. */
export const machineIdOf = (name: string): string => `lab-${name}`;

export function startAgent(
  lab: Lab,
  name: string,
  options: {
    readonly hasFaults?: boolean | undefined;
    readonly machineId?: string;
    /** The cloud whose metadata service is polled for scheduled events. @default none */
    readonly platform?: string | undefined;
    readonly program?: string;
  } = {},
): void {
  const { hasFaults = false, machineId = machineIdOf(name), platform = "none" } = options;
  const { program = LAB_PROGRAM } = options;
  const agent = [
    ...[LAB_NODE, join(program, "node-agent", "guard", "guard-main.ts"), "--"],
    ...[LAB_NODE, join(program, "node-agent", "main.ts"), "--state", STATE, "--machine", machineId],
    ...["--platform", platform],
  ];
  const machine = lab.machine(name);
  // Simulated upgrades patch the sources as they load, so they do not work with bundles.
  const release = hasFaults && program === ROOT ? changeableRelease(machine) : {};
  const faults = hasFaults ? { ...steppableClock(machine), ...release } : {};
  // For modules whose scripts need this Node themselves.
  const environment = { ...faults, ...webTrust(machine), ANSWER_NODE: LAB_NODE };
  shareCodeCache(machine, sharedAgentCode(program));
  machine.start("agent", agent, { ...environment, ...OWN_CODE_CACHE });
}

function shareCodeCache(machine: VirtualMachine, shared: string | null): void {
  const cache = machine.path(join(STATE, "code-cache"));
  if (shared === null || !existsSync(machine.path(STATE))) return;
  mkdirSync(shared, { recursive: true });
  if (!existsSync(cache)) symlinkSync(shared, cache);
}

export async function joinNode(lab: Lab, cluster: LabCluster, name: string): Promise<void> {
  const addresses = { default: lab.network.address(name) };
  const { token, agentUrl } = unwrap("token", await cluster.api.token(name, addresses));
  const machine = lab.machine(name);
  await machine.mustExec(
    [
      ...[LAB_NODE, CLI, "join", "--state", STATE],
      ...["--node", name, "--token", String(token), "--url", agentUrl],
    ],
    { environment: webTrust(machine) },
  );
}

export type NodeName = (typeof PAIR)[number] | "node3" | "node4";

export const other = (node: NodeName): (typeof PAIR)[number] =>
  node === "node1" ? "node2" : "node1";

/** A running cluster, controlled through the operator API. */
export class LabCluster extends ClusterApi {
  readonly #lab: Lab;
  readonly #fetch: NamespaceFetch;

  private constructor(lab: Lab, module: string, fetch: NamespaceFetch, api: OperatorClient) {
    super(api, module);
    this.#lab = lab;
    this.#fetch = fetch;
  }

  /** The same cluster, for another of its modules; closed with this one. */
  of(module: string): LabCluster {
    return new LabCluster(this.#lab, module, this.#fetch, this.api);
  }

  static async connect(lab: Lab, module: string): Promise<LabCluster> {
    const control = lab.machine("control");
    const secretPath = control.path(join(STATE, "secret"));
    const secret = await waitFor(
      "the control plane's secret",
      () => {
        // The file is empty between its creation and the write.
        if (existsSync(secretPath)) return readFileSync(secretPath, "utf8").trim() || null;
        throw new Error((control.log("control-plane") + control.log(FUNCTIONS_LOG)).slice(-2000));
      },
      START_MS_MAX,
    );
    const fetch = new NamespaceFetch(lab.network.namespacePath("control"));
    const transport = fetch.transport(`http://127.0.0.1:${API_PORT}`);
    const api = new OperatorClient(transport, secret, CLUSTER);
    const cluster = new LabCluster(lab, module, fetch, api);
    writeFileSync(
      control.path(join(STATE, "environment")),
      `export MIRRORFARM_URL=http://127.0.0.1:${API_PORT} MIRRORFARM_SECRET=${secret}\n`,
      { mode: 0o600 },
    );
    await waitFor("the control plane to answer", () => cluster.snapshot(), START_MS_MAX);
    return cluster;
  }

  /** The end of each program's log, for failure messages. */
  logs(): string {
    const tail = (name: string, log: string) =>
      `--- ${name}\n${this.#lab.machine(name).log(log).split("\n").slice(-60).join("\n")}`;
    const nodes = this.#lab.machines.map(({ name }) => name).filter((name) => /^node/.test(name));
    const controlLogs = ["control-plane", FUNCTIONS_LOG].map((log) => tail("control", log));
    return [...controlLogs, ...nodes.map((name) => tail(name, "agent"))].join("\n");
  }

  get vip(): string {
    return LAB_VIP;
  }

  async close(): Promise<void> {
    await this.#fetch.close();
  }
}
