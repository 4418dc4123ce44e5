/** The composition root of the agent's process, started by main.ts. */

import { randomBytes, randomUUID } from "node:crypto";
import { watchFile } from "node:fs";
import { flushCompileCache } from "node:module";
import { join, resolve } from "node:path";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { newProblem } from "#model/problems/problem.ts";
import { areEqual } from "#model/shared/equal.ts";
import { err } from "#model/shared/result.ts";
import { PortCheck } from "../cluster/checks/port-check.ts";
import { findPlatform, openAnnouncedEvents } from "../cluster/cloud-events/find-cloud.ts";
import { accessReadersOf } from "../cluster/cloud-events/vm-access.ts";
import { ConfigurationStore } from "../cluster/configuration/configuration-store.ts";
import { ModuleStore } from "../cluster/configuration/module-store.ts";
import { PublicFiles } from "../cluster/configuration/public-files.ts";
import {
  type AgentSettings,
  REPLICATION_PORTS_MAX,
  readSettings,
} from "../cluster/configuration/settings.ts";
import { migrateState } from "../cluster/configuration/state-format.ts";
import { ControlPlaneClient, describeFailure } from "../cluster/control-plane/client.ts";
import { SecondRegionFile } from "../cluster/control-plane/second-region-file.ts";
import { rememberServersIn } from "../cluster/control-plane/verifying-agent.ts";
import { readMachineId, recordShutdown } from "../cluster/enrolment/host-record.ts";
import { keepCertificateFresh } from "../cluster/enrolment/renewal.ts";
import { loadIdentity, type NodeIdentity } from "../cluster/identity/identity-store.ts";
import { signingKey, signText } from "../cluster/identity/node-signature.ts";
import { AddressWatch, isLocalAddress } from "../cluster/peer/address-watch.ts";
import { type Endpoints, endpointsOf, replicationHost } from "../cluster/peer/endpoints.ts";
import { KnownKeys } from "../cluster/peer/known-keys.ts";
import { lookUpNodes, withNodeAddresses } from "../cluster/peer/node-names.ts";
import { PeerTransport } from "../cluster/peer/peer-transport.ts";
import type { Peering } from "../cluster/peer/peering.ts";
import { sendKeepalives } from "../guard/keepalive.ts";
import { awaitStart, requestReload } from "../guard/preload.ts";
import { FarmHeartbeats } from "../modules/farm/farm-heartbeats.ts";
import { writeCommandDirectory } from "../modules/lifecycle/command-directory.ts";
import type { ModulePorts } from "../modules/lifecycle/module-ports.ts";
import { linuxHostPorts } from "../modules/mirror/host-ports.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import type { MirrorPorts } from "../modules/mirror/open-mirror.ts";
import { playgroundHostPorts } from "../modules/mirror/playground-ports.ts";
import type { Witness } from "../modules/mirror/quorum/witness.ts";
import { startProbe } from "../modules/probe/probe-server.ts";
import { stopAddedUnits } from "../modules/processes/added-units.ts";
import { releaseUnitsOnRequest } from "../modules/processes/unit-holds.ts";
import { retireCopy, retireDropped } from "../modules/retirement/retire-copy.ts";
import { checkAddedAddresses } from "../modules/vip/check-new-address.ts";
import { windowsHostPorts } from "../modules/windows/windows-host-ports.ts";
import { agentHost, bootMs } from "../platform/agent-host.ts";
import type { NodeClock } from "../platform/clock.ts";
import { host } from "../platform/host.ts";
import { hostNames } from "../platform/host-names.ts";
import { INSTALLATION, installedCommand } from "../platform/installation.ts";
import { logLine } from "../platform/log-line.ts";
import { ModuleLog } from "../platform/module-log.ts";
import { watchPressure } from "../platform/overload/pressure-watch.ts";
import { redact } from "../platform/redaction.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";
import { systemReboot } from "../platform/service/reboot.ts";
import { readLogFile } from "../platform/service/service-log.ts";
import { hasSystemd } from "../platform/systemd/tools.ts";
import { every, systemTimers } from "../platform/timers.ts";
import { DataProcesses } from "../storage/process/survivor.ts";
import { NO_BACKUPS, NodeBackups } from "../tasks/backup/node-backups.ts";
import { CloudVmTask } from "../tasks/cloud-vm/cloud-vm-task.ts";
import { diagnosticsTask } from "../tasks/diagnostics/node-diagnostics.ts";
import { diskTask } from "../tasks/disks/disk-task.ts";
import { failoverPortsTask } from "../tasks/failover-ports.ts";
import { AdoptionTask } from "../tasks/machine/adoption/adoption-task.ts";
import { MachineDisks } from "../tasks/machine/disk/machine-disks.ts";
import { NodeLoginsTask } from "../tasks/machine/logins/node-logins-task.ts";
import { machineStatusTask } from "../tasks/machine/machine-status.ts";
import { Adoption } from "../tasks/machine/source/adoption.ts";
import { moveTask } from "../tasks/move/move-task.ts";
import { NodeRuns } from "../tasks/node-runs.ts";
import type { NodeTask } from "../tasks/node-task.ts";
import { NodePatcher } from "../tasks/packages/node-patcher.ts";
import { PackageHolds } from "../tasks/packages/package-holds.ts";
import { ProtectTask } from "../tasks/protect/protect-task.ts";
import { Rehearsals } from "../tasks/rehearsal/rehearsals.ts";
import { selfTestTask } from "../tasks/self-test/self-test-watch.ts";
import { PasswordWatch } from "../tasks/units/accounts/password-watch.ts";
import { inspectionTask } from "../tasks/units/inspection/inspection-task.ts";
import { PathWatch } from "../tasks/units/path-watch/path-watch.ts";
import { NodeInventory } from "../tasks/units/standby/node-inventory.ts";
import { StandbyTask } from "../tasks/units/standby/standby-task.ts";
import { usageTask } from "../tasks/usage/usage-task.ts";
import { Agent } from "./agent.ts";
import { agentMetrics } from "./agent-metrics.ts";
import type { AgentParts } from "./agent-parts.ts";
import { watchDependencies } from "./dependency-watch.ts";
import { EventOutbox } from "./event-outbox.ts";
import { openLocalApi } from "./local-api.ts";
import { runNodeVerb } from "./node-verbs.ts";
import { protectAgent } from "./protect-agent.ts";
import { reportPushFailure } from "./push-problem.ts";
import { reportUnreachableRegion } from "./region-problem.ts";
import { claimNodeIdentity } from "./shared-host-watch.ts";
import { watchStateDisk } from "./state-disk-watch.ts";

const BOOT_ID = host.bootId();
const linuxMachine = ({ isPlayground, stateDirectory }: AgentSettings): MirrorPorts["machine"] =>
  isPlayground ? playgroundHostPorts(stateDirectory) : linuxHostPorts;
const SYSTEM = {
  linux: { machine: linuxMachine, hasMirrors: true },
  windows: { machine: () => windowsHostPorts, hasMirrors: false },
}[host.name];
/** Only the packaged service changes the machine outside its state directory; a demo must not. */
const IS_SYSTEMD_SERVICE = host.name === "linux" && systemReboot() !== undefined;
const VERSION = "0.7.0";
/** Folder of the state directory that modules' scripts find first on their PATH. */
const COMMANDS = "commands";
const ADDRESS_CHECK_MS = 2_000;
const NAME_CHECK_MS = 10_000;
/** The service log is often forwarded to other machines. */
const log = (text: string): void => logLine(redact(text));
const dataProcesses = new DataProcesses((text) => log(`E ${text}`));
const clock: NodeClock = { bootMs, unixMs: () => Date.now() };

/** The variables that modules may use as `%X%`, without the agent's settings and credentials. */
const moduleEnvironment = (): ReadonlyMap<string, string> =>
  new Map(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined || /^(MIRRORFARM|NODE|AWS|AZURE|GOOGLE)_/.test(name)
        ? []
        : [[name, value] as const],
    ),
  );

/** The descriptor of the socket that the guard passes on; null without a guard. */
function guardDescriptor(): number | null {
  const text = process.env["MIRRORFARM_GUARD_DESCRIPTOR"];
  delete process.env["MIRRORFARM_GUARD_DESCRIPTOR"];
  return text === undefined ? null : Number(text);
}

type Runtime = {
  readonly settings: AgentSettings;
  /** Replaced at each renewal: read it when the certificate is needed. */
  identity: NodeIdentity;
  readonly client: ControlPlaneClient;
  readonly knownKeys: KnownKeys;
  readonly instanceId: string;
  readonly guard: number | null;
  readonly publicFiles: PublicFiles | undefined;
  /** Aborted when the agent stops. */
  readonly stopping: AbortController;
  /** Aborted to stop renewing the certificate at the current control plane. */
  renewals: AbortController;
  /** Listeners for a renewed certificate. */
  readonly onRenewed: Set<(identity: NodeIdentity) => void>;
  /** Owners of sockets that are bound to this node's addresses. */
  readonly onAddressChanged: Set<(endpoints: Endpoints) => void>;
};

const serverOffsetMs = (client: ControlPlaneClient): number => client.clockOffset?.offsetMs ?? 0;
/** Certificates are dated by the control plane's clock. */
const serverClock = (client: ControlPlaneClient) => (): number =>
  clock.unixMs() + serverOffsetMs(client);

/** Runs even without a mirror peer: the control plane and farm nodes check the certificate too. */
function renewCertificate(runtime: Runtime, problems: ProblemList): void {
  const { settings, identity, client, stopping, onRenewed } = runtime;
  void keepCertificateFresh(identity, {
    nowMs: serverClock(client),
    stateDirectory: settings.stateDirectory,
    problems,
    log,
    async renew(csr) {
      const response = await client.renewCertificate(csr);
      return response.ok ? response : err(describeFailure(response.error));
    },
    onRenewed: (renewed) => {
      runtime.identity = renewed;
      for (const listener of onRenewed) listener(renewed);
      client.setCa(renewed.caPem);
      log("I agent certificate renewed");
    },
    signal: AbortSignal.any([stopping.signal, runtime.renewals.signal]),
  });
}

/** After `join --recover`. Peer sessions and leases continue, which they would not across a reload. */
async function reloadIdentity(runtime: Runtime, problems: ProblemList): Promise<void> {
  const stored = await loadIdentity(runtime.settings.stateDirectory);
  if (!stored.ok || stored.value.keyPem !== runtime.identity.keyPem) {
    throw new Error("the stored identity is unreadable or has another key");
  }
  runtime.renewals.abort();
  runtime.renewals = new AbortController();
  runtime.identity = stored.value;
  for (const listener of runtime.onRenewed) listener(stored.value);
  runtime.client.moveTo(stored.value);
  log(`S agent now using the control plane at ${stored.value.controlPlaneUrl}`);
  renewCertificate(runtime, problems);
}

function farmHeartbeats(runtime: Runtime): FarmHeartbeats {
  const { settings, instanceId } = runtime;
  const heartbeats = new FarmHeartbeats({
    identity: () => runtime.identity,
    instanceId,
    log,
    port: settings.farmPort,
    bindAddresses: settings.bindAddresses,
    nowBootMs: bootMs,
    knownKeys: runtime.knownKeys,
  });
  runtime.onAddressChanged.add(() => heartbeats.rebind());
  return heartbeats;
}

/** The configuration store, observed for changes of this node's addresses. */
function watchedConfigurations(runtime: Runtime, agent: () => Agent): AgentParts["configurations"] {
  const { stateDirectory, bindAddresses } = runtime.settings;
  const { nodeId } = runtime.identity;
  const store = new ConfigurationStore(stateDirectory);
  const watch = new AddressWatch({
    nodeId,
    log,
    isLocal: isLocalAddress,
    get problems() {
      return agent().problems;
    },
    rebind(endpoints) {
      const addresses = endpoints.local.map(({ localAddress }) => localAddress);
      log(`S agent now listening on ${addresses.join(", ")}`);
      for (const move of runtime.onAddressChanged) move(endpoints);
      dataProcesses.moveListeners(replicationHost(endpoints));
    },
    reload() {
      const problem = newProblem("nodeNetworksChanged", "this node's networks have changed");
      log(`S agent ${problem.text}: ${runtime.guard === null ? problem.remedy : "reloading"}`);
      if (runtime.guard === null) agent().problems.set(problem);
      else if (!runtime.stopping.signal.aborted) requestReload();
    },
  });
  every(ADDRESS_CHECK_MS, () => void watch.check());
  let current: { stored: NodeConfiguration; resolved: NodeConfiguration } | null = null;
  const applyAddresses = (stored: NodeConfiguration | null): NodeConfiguration | null => {
    if (stored === null) return null;
    current = { stored, resolved: withNodeAddresses(stored) };
    runtime.knownKeys.follow(stored);
    void watch.follow(endpointsOf(current.resolved, nodeId, bindAddresses));
    return stored;
  };
  every(NAME_CHECK_MS, () => {
    if (current === null) return;
    void lookUpNodes(current.stored);
    if (areEqual(withNodeAddresses(current.stored), current.resolved)) return;
    applyAddresses(current.stored);
    agent().reapply();
  });
  return {
    read: () => applyAddresses(store.read()),
    write(configuration) {
      store.write(configuration);
      applyAddresses(configuration);
    },
  };
}

function watchHost({ client, guard, stopping }: Runtime, problems: ProblemList): void {
  watchDependencies({
    problems,
    log,
    serverOffsetMs: () => serverOffsetMs(client),
    dataProcessIds: () => dataProcesses.processIds,
    reload() {
      if (guard !== null && !stopping.signal.aborted) process.emit("SIGHUP", "SIGHUP");
    },
  });
}

function standbyTasks(
  { settings, identity }: Runtime,
  backups: NodeBackups,
  inventory: NodeInventory,
  runs: NodeRuns,
  host: () => Agent,
): NodeTask[] {
  const standby = new StandbyTask(resolve(settings.stateDirectory), runs, inventory, host);
  const rehearsals = new Rehearsals({
    nodeId: identity.nodeId,
    runs,
    inventory,
    host,
    stateDirectory: resolve(settings.stateDirectory),
    repositoryOf: (moduleId) => backups.repositoryOf(moduleId),
    isSnapshotInUse: (moduleId) => backups.isUsingSnapshot(moduleId),
  });
  standby.onChanged = () => rehearsals.onNodeChanged();
  return [standby, rehearsals];
}

function nodeTasks(
  runtime: Runtime,
  modules: ModuleStore,
  portCheck: PortCheck,
  agent: () => Agent,
): NodeTask[] {
  const { client, settings, stopping } = runtime;
  const { stateDirectory } = settings;
  const node = { nodeId: runtime.identity.nodeId, bootId: BOOT_ID };
  const patcher = (): NodeTask =>
    new NodePatcher({
      nodeId: runtime.identity.nodeId,
      stateDirectory: resolve(stateDirectory),
      bootId: BOOT_ID,
      controlPlaneUrl: () => runtime.identity.controlPlaneUrl,
      configOf: (moduleId) => agent().modules.get(moduleId)?.installed.config,
      dataProcessIds: () => dataProcesses.processIds,
      onChanged: () => agent().reportSoon(),
    });
  const serverOffsetMs = (): number | undefined => client.clockOffset?.offsetMs;
  const backups = SYSTEM.hasMirrors
    ? new NodeBackups(
        resolve(stateDirectory),
        { ...node, serverOffsetMs, environment: moduleEnvironment() },
        agent,
      )
    : null;
  const inventory = new NodeInventory(
    () => agent().modules.values(),
    () => [...agent().modules.keys()].flatMap((id) => backups?.directoryOf(id) ?? []),
  );
  const logins = (): NodeTask =>
    new NodeLoginsTask(resolve(stateDirectory), node.nodeId, agent, () =>
      new Adoption(resolve(stateDirectory)).read(),
    );
  // The journal would be that of a real agent on this machine.
  const playgroundLog = (): Promise<string> => readLogFile(`${stateDirectory}.log`);
  const runs = new NodeRuns();
  const machineDisks = new MachineDisks(node.nodeId, runs, agent);
  const adoption = new AdoptionTask(resolve(stateDirectory));
  return [
    ...(IS_SYSTEMD_SERVICE ? [patcher(), new PathWatch(node.nodeId, agent, log)] : []),
    ...(IS_SYSTEMD_SERVICE ? [logins()] : []),
    backups ?? NO_BACKUPS,
    ...(IS_SYSTEMD_SERVICE && backups
      ? standbyTasks(runtime, backups, inventory, runs, agent)
      : []),
    inspectionTask(inventory),
    usageTask(stateDirectory, () => agent().modules.values()),
    diagnosticsTask(
      stateDirectory,
      node.nodeId,
      () => agent().report(),
      settings.isPlayground ? playgroundLog : undefined,
    ),
    moveTask({ ...node, modules, client, portCheck, reload: reloadOf(runtime) }, agent),
    ...(settings.isPlayground ? [{ capabilities: ["playground"] } as const] : []),
    ...(SYSTEM.hasMirrors && !settings.isPlayground
      ? [
          new ProtectTask(resolve(stateDirectory), agent, adoption),
          adoption,
          new PasswordWatch(agent),
          runs,
          machineDisks,
          machineStatusTask(node.nodeId, machineDisks, () => agent().reportSoon()),
          diskTask(modules, agent),
        ]
      : []),
    failoverPortsTask(agent),
    ...cloudTasks(runtime, agent),
    selfTestTask(stateDirectory, () => agent().problems, log, stopping.signal),
  ];
}

function cloudTasks({ settings, stopping }: Runtime, agent: () => Agent): NodeTask[] {
  const platform = findPlatform(settings.platform);
  if (platform === null || !SYSTEM.hasMirrors) return [];
  const { stateDirectory } = settings;
  const readers = accessReadersOf(platform);
  return [new CloudVmTask({ readers, stateDirectory, signal: stopping.signal, host: agent, log })];
}

/** Only a guard can start the next agent. */
const reloadOf = ({ guard }: Runtime): AgentParts["reload"] =>
  guard === null ? undefined : requestReload;

function peerTransport(runtime: Runtime): PeerTransport {
  const { identity, settings, instanceId } = runtime;
  const transport = new PeerTransport({
    self: { nodeId: identity.nodeId, instanceId, bootId: BOOT_ID, agentVersion: VERSION },
    settings,
    guardDescriptor: runtime.guard,
    knownKeys: runtime.knownKeys,
    identity: () => runtime.identity,
    log,
    onFatal: die,
  });
  runtime.onRenewed.add((renewed) => transport.replaceIdentity(renewed));
  runtime.onAddressChanged.add((moved) => transport.rebind(moved));
  return transport;
}

const modulePorts = ({ identity, settings, publicFiles }: Runtime): ModulePorts => ({
  nodeId: identity.nodeId,
  clock,
  bootId: BOOT_ID,
  timers: systemTimers,
  machine: SYSTEM.machine(settings),
  stateDirectory: settings.stateDirectory,
  productDirectory: INSTALLATION.root,
  publicFiles,
  reboot: systemReboot(),
  commandsDirectory: join(settings.stateDirectory, COMMANDS),
  sparedProcessIds: () => [process.pid, process.ppid, ...dataProcesses.processIds],
});

function survivingSlot({ settings }: Runtime, folder: string): number | null {
  const slot = (dataProcesses.portOf(folder) ?? -1) - settings.replicationPort;
  return slot >= 0 && slot < REPLICATION_PORTS_MAX ? slot : null;
}

function mirrorPorts(
  runtime: Runtime,
  peering: Peering,
  configuration: NodeConfiguration,
  slot: number,
): MirrorPorts {
  const { identity, settings, client } = runtime;
  const key = signingKey(identity.keyPem);
  const { cluster } = configuration;
  const host = replicationHost(endpointsOf(configuration, identity.nodeId, settings.bindAddresses));
  const witness: Witness = {
    async ask(request, timeoutMs) {
      const outcome = await client.ask(request, timeoutMs);
      if (outcome.kind === "answered") return outcome;
      return { kind: "unknown", cause: outcome.detail, isRejected: outcome.isRejected };
    },
  };
  return {
    ...modulePorts(runtime),
    cluster,
    witness,
    heartbeats: peering.heartbeats,
    machine: linuxMachine(settings),
    replicationListen: { host, port: settings.replicationPort + (slot % REPLICATION_PORTS_MAX) },
    sign: (text) => signText(text, key),
    newId: () => randomUUID(),
    newEngine: () => dataProcesses.newEngine(),
    newMemory: dataProcesses.newMemory,
    findSurvivor: (folder) => dataProcesses.find(folder),
    restartAgent: die,
  };
}

function die(text: string): never {
  log(`C agent ${text}`);
  // The guard fences what this agent served and starts a new one.
  process.exit(1);
}

/** The guard does not restart an agent that exits with this status. */
function refuseToStart(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(2);
}

/** Writes the commands and directories that modules' scripts expect. */
function writeScriptFiles(stateDirectory: string): PublicFiles | undefined {
  const writeCommands = (directory: string): void =>
    writeCommandDirectory(
      directory,
      ...installedCommand(join(import.meta.dirname, "..", "cli", "safekit", "safekit-main.ts")),
      join(stateDirectory, "agent.sock"),
    );
  try {
    writeCommands(join(stateDirectory, COMMANDS));
  } catch (error) {
    log(`E agent cannot update the commands of modules' scripts: ${String(error)}`);
  }
  if (!IS_SYSTEMD_SERVICE) return undefined;
  try {
    const publicFiles = new PublicFiles(
      `${resolve(stateDirectory)}-public`,
      INSTALLATION.root,
      (text) => log(`E agent ${text}`),
    );
    writeCommands(publicFiles.commands);
    return publicFiles;
  } catch (error) {
    log(`E agent only root can use the modules' files: ${String(error)}`);
    return undefined;
  }
}

async function main(): Promise<void> {
  agentHost.onStarting?.();
  const settings = readSettings(process.argv.slice(2));
  if (!settings.ok) refuseToStart(settings.error);
  const guard = guardDescriptor();
  if (settings.value.isPreloaded && (guard === null || !awaitStart(guard)))
    refuseToStart("--preload needs a running guard");
  const { stateDirectory } = settings.value;
  host.makePrivateDirectory(stateDirectory);
  const locked = await agentHost.lockState(stateDirectory, log);
  if (!locked.ok) die(locked.error);
  const migrated = migrateState(stateDirectory);
  if (!migrated.ok) refuseToStart(migrated.error);
  const identity = await loadIdentity(stateDirectory);
  if (!identity.ok) {
    const { error } = identity;
    const text =
      error.kind === "notEnrolled"
        ? `${stateDirectory} has not joined a cluster: run mirrorfarm join --token … first`
        : `${stateDirectory}: ${error.detail}`;
    refuseToStart(text);
  }
  const publicFiles = writeScriptFiles(stateDirectory);
  const instanceId = randomBytes(8).toString("hex");
  const machineId = settings.value.machineId ?? readMachineId();
  rememberServersIn(join(stateDirectory, "known-servers.json"));
  hostNames.rememberIn(join(stateDirectory, "known-addresses.json"));
  const client = new ControlPlaneClient(identity.value, {
    nowMs: clock.unixMs,
    bootMs: clock.bootMs,
    random: Math.random,
    secondRegionFile: new SecondRegionFile(stateDirectory),
  });
  const watchIdentity = await claimNodeIdentity({
    stateDirectory,
    identity: identity.value,
    client,
    version: VERSION,
    log,
    run: { instanceId, bootId: BOOT_ID, startedBootMs: bootMs(), machineId },
    nowUnixMs: clock.unixMs,
  });
  const runtime: Runtime = {
    settings: settings.value,
    identity: identity.value,
    client,
    instanceId,
    knownKeys: new KnownKeys(serverClock(client), join(stateDirectory, "known-keys.json")),
    guard,
    publicFiles,
    stopping: new AbortController(),
    renewals: new AbortController(),
    onRenewed: new Set(),
    onAddressChanged: new Set(),
  };
  const transport = peerTransport(runtime);
  const portCheck = new PortCheck(identity.value.nodeId, settings.value);
  const modules = new ModuleStore(stateDirectory, moduleEnvironment(), publicFiles);
  const tasks = nodeTasks(runtime, modules, portCheck, () => agent);
  const agent: Agent = new Agent({
    tasks,
    modules,
    client,
    instanceId,
    log,
    version: VERSION,
    bootId: BOOT_ID,
    nowUnixMs: clock.unixMs,
    random: Math.random,
    nodeId: identity.value.nodeId,
    configurations: watchedConfigurations(runtime, () => agent),
    events: new EventOutbox(instanceId, clock.unixMs),
    moduleLog: new ModuleLog(stateDirectory),
    reload: reloadOf(runtime),
    announced: openAnnouncedEvents(settings.value.platform),
    modulePorts: modulePorts(runtime),
    ...(IS_SYSTEMD_SERVICE && { retireCopy, retireDropped, stopAddedUnits, checkAddedAddresses }),
    portCheck,
    farmHeartbeats: farmHeartbeats(runtime),
    resolveNodes: (configuration) =>
      lookUpNodes(configuration).then(() => withNodeAddresses(configuration)),
    openPeering: (configuration, peerId) => transport.open(configuration, peerId, agent.problems),
    survivingSlot: (folder) => (SYSTEM.hasMirrors ? survivingSlot(runtime, folder) : null),
    mirrorPorts: (peering, configuration, slot) =>
      mirrorPorts(runtime, peering, configuration, slot),
  });
  watchIdentity(agent);
  renewCertificate(runtime, agent.problems);
  watchHost(runtime, agent.problems);
  client.watchRegions(reportUnreachableRegion(agent.problems, log));
  client.watchPush(reportPushFailure(agent.problems, log));
  await run(agent, runtime, portCheck, tasks);
}

/** The application's account may be created after its module has started, as on a secondary. */
function watchAccounts(agent: Agent): void {
  watchFile("/etc/passwd", { persistent: false }, () => {
    for (const { installed } of agent.modules.values()) void agent.scripts.admitUsers(installed);
  });
}

async function run(
  agent: Agent,
  runtime: Runtime,
  portCheck: PortCheck,
  tasks: readonly NodeTask[],
): Promise<void> {
  const rehearsals = tasks.find((task) => task instanceof Rehearsals);
  const machineDisks = tasks.find((task) => task instanceof MachineDisks);
  const { settings, identity, stopping } = runtime;
  if (IS_SYSTEMD_SERVICE) {
    protectAgent(log);
    watchPressure(agent.problems);
    watchAccounts(agent);
  }
  const reload = reloadOf(runtime) ?? (() => process.emit("SIGHUP", "SIGHUP"));
  const holds = IS_SYSTEMD_SERVICE ? new PackageHolds(agent, reload) : null;
  const local = openLocalApi({
    stateDirectory: settings.stateDirectory,
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    report: () => agent.report(),
    reloadIdentity: () => reloadIdentity(runtime, agent.problems),
    onPackageHook: async () => await holds?.onHook(),
    checkPorts: async () => portCheck.run((await agent.report()).links),
    command: (moduleId, request) => agent.command(moduleId, request, "local"),
    rehearse: rehearsals && ((moduleId, request) => rehearsals.visit(moduleId, request)),
    grow: machineDisks && ((order) => machineDisks.grow(order)),
    verb: (request) => runNodeVerb(agent, request),
  });
  if (settings.probe !== null) {
    const probe = await startProbe({
      ...settings.probe,
      answer: (moduleId) => agent.probe(moduleId),
      weight: (moduleId) => agent.weight(moduleId),
      onRequest: (moduleId, source) => agent.probeLog.record(moduleId, source),
      metrics: settings.hasMetrics ? agentMetrics(identity, () => agent.report()) : undefined,
    });
    if (!probe.ok) log(`E probe: ${probe.error}; load balancers will see this node as down`);
    agent.probeLog.listen(probe.ok ? probe.value.port : null);
  } else agent.probeLog.listen(null);
  let isStopping = false;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      if (isStopping) return;
      isStopping = true;
      log(`I agent stopping gracefully (${signal})`);
      stopping.abort();
      if (runtime.guard !== null) sendKeepalives(agent.stopLimitMs);
      if (process.platform === "win32") process.send?.(agent.stopLimitMs, () => undefined);
      if (hasSystemd() && !settings.isPlayground) void releaseUnitsOnRequest();
      // Stop scripts still call `safekit`.
      void agent.stop().then(() => {
        recordShutdown(settings.stateDirectory, runtime.instanceId);
        local.close();
        process.exit(0);
      });
    });
  }
  process.on("SIGHUP", () => {
    log("I agent restarting; applications keep running");
    const endKeepalives = runtime.guard === null ? null : sendKeepalives();
    void agent.prepareReload().then((mayExit) => (mayExit ? process.exit(0) : endKeepalives?.()));
  });
  void watchStateDisk({
    stateDirectory: settings.stateDirectory,
    problems: agent.problems,
    signal: stopping.signal,
    log,
    onRecovered() {
      for (const hosted of agent.modules.values()) {
        if (hosted instanceof HostedMirror) hosted.module.post({ kind: "stateDiskRecovered" });
      }
    },
  });
  await agent.start();
  flushCompileCache();
  agentHost.onStarted?.();
}

process.on("uncaughtException", (error) => die(error.stack ?? error.message));
process.on("unhandledRejection", (reason) =>
  die(reason instanceof Error ? (reason.stack ?? reason.message) : String(reason)),
);
await main();
