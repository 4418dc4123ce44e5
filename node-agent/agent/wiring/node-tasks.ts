/** Creates the tasks that suit this node. */

import { resolve } from "node:path";
import type { PortCheck } from "../../cluster/checks/port-check.ts";
import { findPlatform } from "../../cluster/cloud-events/find-cloud.ts";
import { accessReadersOf } from "../../cluster/cloud-events/vm-access.ts";
import type { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { readLogFile } from "../../platform/service/service-log.ts";
import { NO_BACKUPS, NodeBackups } from "../../tasks/backup/node-backups.ts";
import { CloudVmTask } from "../../tasks/cloud-vm/cloud-vm-task.ts";
import { diagnosticsTask } from "../../tasks/diagnostics/node-diagnostics.ts";
import { diskTask } from "../../tasks/disks/disk-task.ts";
import { failoverPortsTask } from "../../tasks/failover-ports.ts";
import { AdoptionTask } from "../../tasks/machine/adoption/adoption-task.ts";
import { MachineDisks } from "../../tasks/machine/disk/machine-disks.ts";
import { NodeLoginsTask } from "../../tasks/machine/logins/node-logins-task.ts";
import { machineStatusTask } from "../../tasks/machine/machine-status.ts";
import { Adoption } from "../../tasks/machine/source/adoption.ts";
import { moveTask } from "../../tasks/move/move-task.ts";
import { NodeRuns } from "../../tasks/node-runs.ts";
import type { NodeTask } from "../../tasks/node-task.ts";
import { NodePatcher } from "../../tasks/packages/node-patcher.ts";
import { ProtectTask } from "../../tasks/protect/protect-task.ts";
import { Rehearsals } from "../../tasks/rehearsal/rehearsals.ts";
import { selfTestTask } from "../../tasks/self-test/self-test-watch.ts";
import { PasswordWatch } from "../../tasks/units/accounts/password-watch.ts";
import { inspectionTask } from "../../tasks/units/inspection/inspection-task.ts";
import { PathWatch } from "../../tasks/units/path-watch/path-watch.ts";
import { NodeInventory } from "../../tasks/units/standby/node-inventory.ts";
import { StandbyTask } from "../../tasks/units/standby/standby-task.ts";
import { usageTask } from "../../tasks/usage/usage-task.ts";
import type { Agent } from "../agent.ts";
import {
  BOOT_ID,
  dataProcesses,
  IS_SYSTEMD_SERVICE,
  log,
  moduleEnvironment,
  type Runtime,
  reloadOf,
  SYSTEM,
} from "./runtime.ts";

export function nodeTasks(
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

function cloudTasks({ settings, stopping }: Runtime, agent: () => Agent): NodeTask[] {
  const platform = findPlatform(settings.platform);
  if (platform === null || !SYSTEM.hasMirrors) return [];
  const { stateDirectory } = settings;
  const readers = accessReadersOf(platform);
  return [new CloudVmTask({ readers, stateDirectory, signal: stopping.signal, host: agent, log })];
}
