/** The adapters and files through which modules reach the host. */

import { randomUUID } from "node:crypto";
import { join, resolve } from "node:path";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { PublicFiles } from "../../cluster/configuration/public-files.ts";
import { REPLICATION_PORTS_MAX } from "../../cluster/configuration/settings.ts";
import { signingKey, signText } from "../../cluster/identity/node-signature.ts";
import { endpointsOf, replicationHost } from "../../cluster/peer/endpoints.ts";
import type { Peering } from "../../cluster/peer/peering.ts";
import { writeCommandDirectory } from "../../modules/lifecycle/command-directory.ts";
import type { ModulePorts } from "../../modules/lifecycle/module-ports.ts";
import type { MirrorPorts } from "../../modules/mirror/open-mirror.ts";
import type { Witness } from "../../modules/mirror/quorum/witness.ts";
import { INSTALLATION, installedCommand } from "../../platform/installation.ts";
import { systemReboot } from "../../platform/service/reboot.ts";
import { systemTimers } from "../../platform/timers.ts";
import {
  BOOT_ID,
  clock,
  dataProcesses,
  die,
  IS_SYSTEMD_SERVICE,
  linuxMachine,
  log,
  type Runtime,
  SYSTEM,
} from "./runtime.ts";

/** Folder of the state directory that modules' scripts find first on their PATH. */
const COMMANDS = "commands";

export const modulePorts = ({ identity, settings, publicFiles }: Runtime): ModulePorts => ({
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

export function survivingSlot({ settings }: Runtime, folder: string): number | null {
  const slot = (dataProcesses.portOf(folder) ?? -1) - settings.replicationPort;
  return slot >= 0 && slot < REPLICATION_PORTS_MAX ? slot : null;
}

export function mirrorPorts(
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

/** Writes the commands and directories that modules' scripts expect. */
export function writeScriptFiles(stateDirectory: string): PublicFiles | undefined {
  const writeCommands = (directory: string): void =>
    writeCommandDirectory(
      directory,
      ...installedCommand(join(import.meta.dirname, "../../cli/safekit/safekit-main.ts")),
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
