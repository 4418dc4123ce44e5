/** The dependencies of the agent, and the state that its classes share. */
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import type { PortCheck } from "../cluster/checks/port-check.ts";
import type { AnnouncedEvents } from "../cluster/cloud-events/announced-events.ts";
import type { ConfigurationStore } from "../cluster/configuration/configuration-store.ts";
import type { ModuleStore } from "../cluster/configuration/module-store.ts";
import type { ControlPlaneClient } from "../cluster/control-plane/client.ts";
import type { ReachabilityWatch } from "../cluster/control-plane/reachability-watch.ts";
import type { Peering } from "../cluster/peer/peering.ts";
import type { FarmHeartbeats } from "../modules/farm/farm-heartbeats.ts";
import type { ConfigurationScripts } from "../modules/lifecycle/configuration-scripts.ts";
import type { ModulePorts } from "../modules/lifecycle/module-ports.ts";
import type { MirrorPorts } from "../modules/mirror/open-mirror.ts";
import type { stopAddedUnits } from "../modules/processes/added-units.ts";
import type { retireCopy, retireDropped } from "../modules/retirement/retire-copy.ts";
import type { checkAddedAddresses } from "../modules/vip/check-new-address.ts";
import type { ModuleLog } from "../platform/module-log.ts";
import type { ModuleEvent } from "../platform/reports/module-event.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";
import type { NodeTask } from "../tasks/node-task.ts";
import type { EventOutbox } from "./event-outbox.ts";

/** The agent's requests to the control plane. Vote requests use a mirror's `Witness` instead. */
export type AgentClient = Pick<
  ControlPlaneClient,
  | "configuration"
  | "archive"
  | "ask"
  | "commands"
  | "acknowledge"
  | "answerQuery"
  | "report"
  | "clockOffset"
  | "hasSecondRegion"
  | "close"
>;

/** Created by the composition root, agent-main.ts. */
export type AgentParts = {
  readonly nodeId: NodeId;
  readonly version: string;
  readonly bootId: string;
  readonly instanceId: string;
  readonly client: AgentClient;
  readonly configurations: Pick<ConfigurationStore, "read" | "write">;
  readonly modules: ModuleStore;
  readonly events: EventOutbox;
  readonly moduleLog?: ModuleLog;
  readonly tasks?: readonly NodeTask[];
  /** The maintenance that the cloud announces for this machine; null if it is not polled. */
  readonly announced: AnnouncedEvents | null;
  /** Replaces the names of nodes with their addresses. */
  resolveNodes?(configuration: NodeConfiguration): Promise<NodeConfiguration>;
  /** Opens the link and the heartbeats to one peer. */
  openPeering(configuration: NodeConfiguration, peerId: NodeId): Promise<Peering | null>;
  readonly modulePorts: ModulePorts;
  readonly portCheck?: PortCheck;
  /** Heartbeats between the nodes of farms that share an address. */
  readonly farmHeartbeats: FarmHeartbeats | null;
  /** The n-th mirror module gets the n-th replication port. */
  mirrorPorts(peering: Peering, configuration: NodeConfiguration, slot: number): MirrorPorts;
  /** The slot of a data process that outlived the previous agent, by its module's folder. */
  survivingSlot?(folder: string): number | null;
  /** Replaces this agent while the applications keep running. Absent without a guard. */
  readonly reload?: (() => void) | undefined;
  /** Absent without systemd. */
  readonly retireCopy?: typeof retireCopy | undefined;
  readonly checkAddedAddresses?: typeof checkAddedAddresses | undefined;
  readonly stopAddedUnits?: typeof stopAddedUnits | undefined;
  readonly retireDropped?: typeof retireDropped | undefined;
  nowUnixMs(): number;
  /** From 0 to 1. */
  random(): number;
  log(text: string): void;
};

export type AgentContext = {
  readonly parts: AgentParts;
  readonly problems: ProblemList;
  readonly scripts: ConfigurationScripts;
  readonly reachability: ReachabilityWatch;
  /** Aborted when the agent stops. */
  readonly signal: AbortSignal;
  /** Logs an event and reports it. A null module means the agent itself. */
  emit(moduleId: ModuleId | null, event: ModuleEvent): void;
  reportSoon(): void;
  /** Randomises a delay, so that many nodes do not retry at the same moment. */
  jitter(durationMs: number): number;
};
