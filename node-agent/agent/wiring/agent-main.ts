/** The composition root of the agent's process, started by main.ts. Its parts are in wiring/. */

import { watchFile } from "node:fs";
import { flushCompileCache } from "node:module";
import { PortCheck } from "../../cluster/checks/port-check.ts";
import { openAnnouncedEvents } from "../../cluster/cloud-events/find-cloud.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { lookUpNodes, withNodeAddresses } from "../../cluster/peer/node-names.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { stopAddedUnits } from "../../modules/processes/added-units.ts";
import { retireCopy, retireDropped } from "../../modules/retirement/retire-copy.ts";
import { checkAddedAddresses } from "../../modules/vip/check-new-address.ts";
import { agentHost } from "../../platform/agent-host.ts";
import { ModuleLog } from "../../platform/module-log.ts";
import { watchPressure } from "../../platform/overload/pressure-watch.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import type { NodeTask } from "../../tasks/node-task.ts";
import { Agent } from "../agent.ts";
import { watchDependencies } from "../dependency-watch.ts";
import { EventOutbox } from "../event-outbox.ts";
import { protectAgent } from "../protect-agent.ts";
import { reportPushFailure } from "../push-problem.ts";
import { reportUnreachableRegion } from "../region-problem.ts";
import { watchStateDisk } from "../state-disk-watch.ts";
import { renewCertificate } from "./certificate.ts";
import { serveLocalApi, serveProbe } from "./listeners.ts";
import { mirrorPorts, modulePorts, survivingSlot } from "./module-ports.ts";
import { farmHeartbeats, peerTransport, watchedConfigurations } from "./network.ts";
import { nodeTasks } from "./node-tasks.ts";
import {
  BOOT_ID,
  clock,
  dataProcesses,
  die,
  IS_SYSTEMD_SERVICE,
  log,
  moduleEnvironment,
  type Runtime,
  reloadOf,
  SYSTEM,
  serverOffsetMs,
  VERSION,
} from "./runtime.ts";
import { handleSignals } from "./signals.ts";
import { openRuntime } from "./start-up.ts";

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

async function main(): Promise<void> {
  agentHost.onStarting?.();
  const { runtime, watchIdentity } = await openRuntime();
  const { settings, identity, client, instanceId, publicFiles } = runtime;
  const { stateDirectory } = settings;
  const transport = peerTransport(runtime);
  const portCheck = new PortCheck(identity.nodeId, settings);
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
    nodeId: identity.nodeId,
    configurations: watchedConfigurations(runtime, () => agent),
    events: new EventOutbox(instanceId, clock.unixMs),
    moduleLog: new ModuleLog(stateDirectory),
    reload: reloadOf(runtime),
    announced: openAnnouncedEvents(settings.platform),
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
  const { settings, stopping } = runtime;
  if (IS_SYSTEMD_SERVICE) {
    protectAgent(log);
    watchPressure(agent.problems);
    watchAccounts(agent);
  }
  const local = serveLocalApi(agent, runtime, portCheck, tasks);
  await serveProbe(agent, runtime);
  handleSignals(agent, runtime, () => local.close());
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
