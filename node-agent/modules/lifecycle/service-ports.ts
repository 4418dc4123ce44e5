import type { ModuleConfig } from "#model/module/config.ts";
import type { RejoinStep } from "#model/quorum/node/role-summary.ts";
import type { NodeTimers } from "../../platform/clock.ts";
import type { IdentityParts } from "../identity/open-identity.ts";
import type { ModuleFence } from "../processes/fence.ts";
import type { Runtime } from "../runtime/runtime.ts";
import type { AddressKeeper } from "../vip/address-keeper.ts";
import type { ServiceGate } from "../vip/service-gate.ts";
import type { VirtualAddress } from "../vip/virtual-address.ts";
import type { ApplicationProcesses } from "./application-processes.ts";
import type { ApplicationStore } from "./application-store.ts";
import type { Checks, ChecksOptions } from "./checks.ts";
import type { Outlook, WaitParts } from "./connection-wait.ts";
import type { LifeCycleRecord } from "./life-cycle.ts";
import type { ServiceEvent } from "./service-events.ts";

/** The public interface of `VirtualAddress`, which a farm wraps and the simulator replaces. */
export type NodeAddress = Pick<VirtualAddress, keyof VirtualAddress>;

type CheckReactions = Pick<
  ChecksOptions,
  | "store"
  | "isInMaintenance"
  | "isGivingUp"
  | "onUnplannedOutage"
  | "isStarting"
  | "isStopPending"
  | "canSwap"
  | "onRepeatedFailure"
  | "onActionSkipped"
  | "onAction"
  | "onBlocked"
  | "onResource"
> & {
  /** systemd is restarting a unit, so no rule acts. */
  readonly onUnitCrashed: (unit: string) => void;
};

/** A service's platform dependencies. service-parts.ts builds those for Linux. */
export type ServiceParts = IdentityParts & {
  readonly config: ModuleConfig;
  readonly runtime?: Runtime;
  readonly timers: NodeTimers;
  readonly store: ApplicationStore;
  readonly processes: ApplicationProcesses;
  readonly fence: Pick<ModuleFence, keyof ModuleFence>;
  /** The application's systemd units. */
  units?(): string[];
  readonly addresses: readonly NodeAddress[];
  /** The nodes move the addresses by ARP, so another machine's reply is a conflict. */
  readonly areAddressesMovedByArp: boolean;
  newChecks(reactions: CheckReactions): Checks;
  newKeeper?(isMissing: () => boolean, restore: () => void): AddressKeeper;
  /** Present if the module has never been started on this node. */
  readonly recordFirstStart?: (() => void) | undefined;
  /** See automatic-reboot.ts. */
  automaticReboot?(report: (text: string) => void): void;
  /** Absent if new connections do not wait for a move or restart. */
  newWaitParts?: ((onProblem: (text: string) => void) => WaitParts) | undefined;
  /** Null if the machine has no packet filter, or shares it with other agents. */
  newGate(onProblem: (text: string) => void): Pick<ServiceGate, keyof ServiceGate> | null;
};

/** What a mirror or a farm supplies to its service. */
export type ServiceOptions = {
  readonly parts: ServiceParts;
  /**
   * Resolves with true when this node's application can write to the replicated directories, or
   * with false if the wait is abandoned.
   */
  beforeServing(): Promise<boolean>;
  /** The application has stopped, and the replicated directories still accept writes. */
  afterServing?(): Promise<void>;
  /** In maintenance, checkers run but trigger no action. */
  isInMaintenance(): boolean;
  /** A mirror's secondary could take over now. Other modules have no successor to wait for. */
  hasSuccessor?(): boolean;
  rejoinStep?(): RejoinStep | null;
  outlook?(): Outlook;
  /** A machine has opened or closed a port. */
  onPortsChanged?(): void;
  /** Saves the progress of the scripts for the next agent. */
  save(record: LifeCycleRecord): void;
  onEvent(event: ServiceEvent): void;
};
