import { join } from "node:path";
import type { PortScope } from "#model/module/port-scope.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import type { PublicFiles } from "../../cluster/configuration/public-files.ts";
import type { NodeClock, NodeTimers } from "../../platform/clock.ts";
import type { Containment } from "../processes/containment.ts";
import type { ModuleDirectories } from "../scripts/script-environment.ts";
import { automaticReboot } from "./automatic-reboot.ts";
import type { HostParts } from "./service-parts.ts";
import type { ServiceParts } from "./service-ports.ts";

/** The operating system's side of a module: Linux, Windows or the simulator. */
export interface HostPorts {
  /** Other agents may run here, so modules get no nftables tables and no units. */
  readonly sharesMachine?: boolean;
  openContainment(nodeId: NodeId, moduleId: ModuleId): Containment;
  makeFolder(path: string): void;
  serviceParts(options: HostParts): ServiceParts;
}

export type ModulePorts = {
  readonly nodeId: NodeId;
  readonly machine: HostPorts;
  readonly clock: NodeClock;
  readonly timers: NodeTimers;
  readonly bootId: string;
  readonly stateDirectory: string;
  /** The folder of Mirrorfarm's own programs. */
  readonly productDirectory: string;
  /** The folder of the commands that scripts may call. */
  readonly commandsDirectory: string;
  /** Replaces the two folders above for scripts, if the agent runs as the systemd service. */
  readonly publicFiles?: PublicFiles | undefined;
  /** The agent, its guard and the data processes, which a fence never stops. */
  sparedProcessIds(): readonly number[];
  /** Whether the module's current address driver works without ARP. */
  readonly isAddressRouted?: () => boolean;
  /** Whether that driver lets the application open connections from the virtual IP. */
  readonly isAddressUsableAsSource?: () => boolean;
  readonly portScope?: () => PortScope;
  readonly nodeAddresses?: () => readonly string[];
  readonly peerAddresses?: () => readonly string[];
  readonly reboot?: (() => Promise<unknown>) | undefined;
};

export const directoriesOf = (
  ports: ModulePorts,
  installed: string,
  userVar: string,
): ModuleDirectories => ({
  product: ports.publicFiles?.root ?? ports.productDirectory,
  state: ports.stateDirectory,
  commands: ports.publicFiles?.commands ?? ports.commandsDirectory,
  bin: join(ports.publicFiles?.resolve(installed) ?? installed, "bin"),
  conf: join(ports.publicFiles?.resolve(installed) ?? installed, "conf"),
  userVar,
});

/**
 * Opens a module's containment and the parts of its service. `folder` is the module's folder in the
 * state directory. `HostParts` describes the other parameters.
 */
export function openParts(
  ports: ModulePorts,
  { moduleId, config, folder: installed, recordFirstStart }: InstalledModule,
  folder: string,
  mountPoints: readonly string[],
  areAddressesMovedByArp: boolean,
  hasLease?: () => boolean,
): { readonly containment: Containment; readonly parts: ServiceParts } {
  const { machine, nodeId } = ports;
  const containment = machine.openContainment(nodeId, moduleId);
  const userVar = join(folder, "log");
  machine.makeFolder(userVar);
  const parts = machine.serviceParts({
    moduleId,
    config,
    containment,
    nodeId,
    mountPoints,
    areAddressesMovedByArp,
    hasLease,
    isAddressRouted: ports.isAddressRouted,
    isAddressUsableAsSource: ports.isAddressUsableAsSource,
    portScope: ports.portScope,
    nodeAddresses: ports.nodeAddresses,
    peerAddresses: ports.peerAddresses,
    sparedProcessIds: ports.sparedProcessIds,
    nowUnixMs: ports.clock.unixMs,
    directories: directoriesOf(ports, installed, userVar),
  });
  const reboot = (report: (text: string) => void): void =>
    automaticReboot({
      service: config.service,
      store: parts.store,
      nowMs: ports.clock.unixMs(),
      reboot: ports.reboot,
      report,
    });
  return { containment, parts: { ...parts, recordFirstStart, automaticReboot: reboot } };
}
