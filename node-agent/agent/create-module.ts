import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import {
  addressDriverOf,
  isUsableAsSource,
  machineDeliveryOf,
  type NodeConfiguration,
} from "#model/contract/cluster/configuration.ts";
import { hasMachineRuntime } from "#model/machine/machine-status.ts";
import { nodeAddressConflict } from "#model/module/fit.ts";
import type { PortScope } from "#model/module/port-scope.ts";
import { TIE_BREAKER_AFTER_MS } from "#model/quorum/timers.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { hasTieBreaker } from "#model/states/tie-breaker.ts";
import type { InstalledModule } from "../cluster/configuration/module-store.ts";
import type { ReplicationSlots } from "../cluster/configuration/replication-slots.ts";
import { HostedFarm } from "../modules/farm/hosted-farm.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import { pairToOpen } from "../modules/move/choose-peer.ts";
import type { ModuleEvent } from "../platform/reports/module-event.ts";
import type { AgentContext } from "./agent-parts.ts";
import type { Peerings } from "./peerings.ts";

export type ModuleHost = {
  readonly peerings: Peerings;
  readonly slots: ReplicationSlots;
  configuration(): NodeConfiguration | null;
  portScope(installed: InstalledModule, configuration: NodeConfiguration): PortScope;
  onChanged(moduleId: ModuleId): void;
  announceReload(exceptModuleId: ModuleId): Promise<void>;
  reapply(): void;
};

export function createModule(
  { parts, reachability, emit }: AgentContext,
  host: ModuleHost,
  configuration: NodeConfiguration,
  entry: ModuleEntry,
  installed: InstalledModule,
): Result<HostedModule, Pick<ModuleEvent, "severity" | "text">> {
  const { config } = installed;
  const conflict = nodeAddressConflict(config, configuration.cluster);
  if (conflict !== null) return err({ severity: "C", text: `cannot run: ${conflict}` });
  const common = {
    folder: parts.modules.folder(entry.id),
    emit: (event: ModuleEvent) => emit(entry.id, event),
    onChanged: () => host.onChanged(entry.id),
  };
  // The driver can change without a new version of the module.
  const isAddressRouted = (): boolean =>
    addressDriverOf((host.configuration() ?? configuration).cluster, entry.id).driver !== "arp";
  const isAddressUsableAsSource = (): boolean => {
    const { cluster } = host.configuration() ?? configuration;
    return hasMachineRuntime(config)
      ? machineDeliveryOf(cluster, entry.id) !== "inboundOnly"
      : isUsableAsSource(cluster, entry.id);
  };
  const portScope = (): PortScope => host.portScope(installed, configuration);
  const nodeAddresses = (): string[] =>
    (host.configuration() ?? configuration).cluster.nodes.flatMap(({ addresses }) =>
      Object.values(addresses),
    );
  if (config.mode !== "mirror") {
    const { modulePorts, farmHeartbeats: heartbeats } = parts;
    const ports = { ...modulePorts, isAddressRouted, portScope, nodeAddresses };
    const isShared = configuration.cluster.addressDriver === "arp" && heartbeats !== null;
    // Nodes come and go without a new version of the module.
    const nodes = () =>
      host.configuration()?.modules.find(({ id }) => id === entry.id)?.nodes ?? entry.nodes;
    const share = isShared ? { heartbeats, nodes } : null;
    const isRevoked = (): boolean => reachability.isRevoked || heartbeats?.isRevoked === true;
    return ok(new HostedFarm({ ports, installed, config, share, isRevoked, ...common }));
  }
  const pair = pairToOpen(entry, parts.nodeId, common.folder);
  const peering = host.peerings.all.find(({ peerId }) => pair.includes(peerId));
  if (peering === undefined) {
    return err({ severity: "E", text: "installed, but not running: this node has no peer yet" });
  }
  const ports = parts.mirrorPorts(peering, configuration, host.slots.slotOf(entry.id));
  const opened = HostedMirror.open({
    ports: {
      ...ports,
      isRevoked: () => reachability.isRevoked || peering.isRevoked,
      // The other modules must not fail over because this one needs a new agent.
      restartAgent: (reason) =>
        void host.announceReload(entry.id).finally(() => ports.restartAgent(reason)),
      isAddressRouted,
      isAddressUsableAsSource,
      tieBreakerAfterMs: () => {
        const { cluster } = host.configuration() ?? configuration;
        const isOn = hasTieBreaker(cluster, entry.id, parts.announced?.machineId != null);
        return isOn ? TIE_BREAKER_AFTER_MS : undefined;
      },
      portScope,
      nodeAddresses,
      peerAddresses: () => {
        const { nodes } = (host.configuration() ?? configuration).cluster;
        return Object.values(nodes.find(({ id }) => id === peering.peerId)?.addresses ?? {});
      },
    },
    peering,
    installed,
    replaces: entry.sha256 === installed.sha256 ? entry.replaces : undefined,
    config,
    nodes: pair,
    ...common,
    onVersionMismatch: () => host.reapply(),
    nowUnixMs: parts.nowUnixMs,
  });
  return opened.ok ? opened : err({ severity: "C", text: `cannot run: ${opened.error}` });
}
