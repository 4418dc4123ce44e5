import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import type { Finding } from "#model/directories/identity.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import type { NodeConfig } from "#model/quorum/types.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import type { QuorumStore } from "../../../cluster/identity/quorum-store.ts";
import type { Heartbeats } from "../../../cluster/peer/heartbeats.ts";
import type { NodeClock, NodeTimers } from "../../../platform/clock.ts";
import type { LeaseCell } from "../../../platform/lease-cell.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import type { Service } from "../../lifecycle/service.ts";
import type { ServiceOptions } from "../../lifecycle/service-ports.ts";
import type { DataPlane, DataPlaneEvent } from "../data/data-plane.ts";
import type { LifeCycleWord } from "./life-cycle-word.ts";
import type { Witness } from "./witness.ts";

export type MirrorModuleOptions = {
  readonly moduleId: ModuleId;
  readonly config: MirrorConfig;
  readonly quorum: NodeConfig;
  readonly clock: NodeClock;
  readonly timers: NodeTimers;
  readonly heartbeats: Heartbeats;
  readonly cell: LeaseCell;
  readonly witness: Witness;
  /** The next resync into this copy sets nothing aside. */
  readonly isDiscarding?: () => boolean;
  readonly store: Pick<QuorumStore, keyof QuorumStore>;
  readonly bootId: string;
  readonly incarnation: string;
  readonly lifeCycle: Pick<LifeCycleWord, "read" | "write">;
  /** The heartbeat networks to the peer. Only advice depends on them. */
  links?(): readonly HeartbeatLink[];
  isRevoked?(): boolean;
  tieBreakerAfterMs?(): number | undefined;
  sign(text: string): string;
  newId(): string;
  /** Reads the replicated directories directly, so it must run before they are mounted. */
  inspectData(): "empty" | "hasData" | "unknown";
  checkDirectories(): Promise<readonly Finding[]>;
  adoptDirectories(): Promise<void>;
  /** The single files whose last version has not reached the replicated directories. */
  unreplicatedFiles?(): readonly string[];
  clearDeadMounts?(): void;
  newDataPlane(onEvent: (event: DataPlaneEvent) => void): DataPlane;
  newService(hooks: Omit<ServiceOptions, "parts" | "save">): Service;
  emit(event: ModuleEvent): void;
  /** The module's status has changed, so a report is due. */
  onChanged(): void;
};
