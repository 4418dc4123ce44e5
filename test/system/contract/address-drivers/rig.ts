/** A rig is the fixture that runs the shared contract tests against one address driver. */
import type { ClusterRequest } from "#model/contract/cluster/configuration.ts";
import type { CloudServer } from "../../../../demo/cloud-emulator/core/cloud-server.ts";
import type { CloudTime } from "../../../../demo/cloud-emulator/core/time.ts";
import type { LocalProxyOptions } from "../../../../functions/addresses/drivers/local-proxy/local-proxy-driver.ts";
import type { ControlPlane } from "../../../../functions/state/control-plane.ts";

export const NODES = ["node1", "node2"] as const;
export type Node = (typeof NODES)[number];
export const MODULE = "shop";

export interface DriverWorld {
  readonly settings: Pick<ClusterRequest, "addressDriver" | "addressSettings">;
  /** For the `local-proxy` driver. */
  readonly proxy?: LocalProxyOptions;
  /** For the `script` driver: script paths by name. */
  readonly scripts?: ReadonlyMap<string, string>;
  readonly cloud: CloudServer;
  /** For drivers that work through agents: starts their reports to this control plane. */
  join?(cp: ControlPlane, clusterId: string): void;
  /** Replaces {@link MODULE} wherever the emulator depends on the name, such as in a probe path. */
  setModuleName?(module: string): void;
  /** The nodes that the address reaches according to the emulated network, not the driver. */
  reached(): readonly string[];
  /** Unassigns the address, as a manual deletion would. */
  unassign?(): void;
  /**
   * For a driver with several resources: selects the calls for one of them, to cause a partial
   * failure.
   */
  readonly isForOneResource?: (input: unknown) => boolean;
  /** Sets the primary, which passes health checks from now on; null for no primary. */
  onPrimary(node: Node | null, epoch: number): void;
  stop(): Promise<void>;
}

export interface Rig {
  /** The driver's name and variant. */
  readonly name: string;
  /** Health checks move the traffic, without an API call. */
  readonly isProbeDriven: boolean;
  /** Moves are asynchronous operations that can fail after they are accepted. */
  readonly isLongRunning?: boolean;
  /** The read and write operations that the driver declares, named as in the API description. */
  readonly reads: readonly string[];
  readonly moves: readonly string[];
  /** The real cloud's typical propagation delay beyond the emulator's, for downtime measurements. */
  readonly propagationMs?: number;
  /** The address starts on node1. */
  open(time: CloudTime): Promise<DriverWorld>;
}

/** The options that the rigs of all clouds share. `State` is the emulator's state. */
export interface CloudRigOptions<State> {
  readonly kind: string;
  /** Distinguishes several rigs of one driver. */
  readonly variant?: string;
  /** The address that clients connect to. */
  readonly address: string;
  /** Unassigns the address, as a manual deletion would. */
  unassign?(state: State): State;
  /** Health checks move the traffic, without an API call. */
  readonly isProbeDriven?: boolean;
}

/** The further options of clouds whose addresses can depend on several route tables. */
export interface RoutedRigOptions<State> extends CloudRigOptions<State> {
  /** The route tables to check separately, if there are several. */
  readonly checkedTables?: readonly string[];
  /** Adjusts the emulator's initial state. */
  initialState?(state: State): State;
  readonly isForOneResource?: (input: unknown) => boolean;
  readonly propagationMs?: number;
}
