import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import type { PublishedProbe } from "#model/quorum/peer-state.ts";
import type { Epoch, NodeId } from "#model/shared/ids.ts";
import type { ApplicationStore } from "./application-store.ts";

export type MirrorState = {
  readonly epoch: Epoch;
  /** This node serves, its checkers pass, and no operator is restarting the application. */
  readonly isHealthy: boolean;
  readonly isChangingRole: boolean;
  readonly isInMaintenance: boolean;
  readonly hasSuccessor: boolean;
  readonly switchoverError: string | null;
  /** The other node's probe of this one, from a current heartbeat. */
  readonly probe: PublishedProbe | null;
};

export interface SwitchableMirror {
  readonly peer: NodeId;
  readonly store: ApplicationStore;
  state(): MirrorState;
  links(): readonly HeartbeatLink[];
  publish(probe: PublishedProbe): void;
  /** Null if the switchover has begun, or the refusal. */
  switchOver(): string | null;
}
