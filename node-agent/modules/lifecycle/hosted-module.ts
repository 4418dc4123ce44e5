import type { NodeCommand } from "#model/contract/agent/commands.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import type { VersionAgreement } from "../../cluster/configuration/version-agreement.ts";
import type { Outcome } from "../../platform/reports/outcome.ts";
import type { ProbeStatus } from "../probe/probe-server.ts";
import type { ExitUnit } from "../runtime/runtime.ts";
import type { VerbRequest, VerbResult } from "./safekit-verbs.ts";
import type { Service } from "./service.ts";
import type { SwitchableMirror } from "./switchable-mirror.ts";

/** The mechanisms that a module relies on. */
export type ModuleNeeds = {
  readonly isMirror: boolean;
  readonly hasUnits: boolean;
  readonly hasPorts: boolean;
  readonly hasAddress: boolean;
  readonly sharesAddress: boolean;
};

/** The longest that a command may take, even if the control plane allows more. */
export const STEP_MS_MAX = 10 * 60_000;

/** How long a graceful stop may take, not counting the module's scripts. */
export const GRACEFUL_STOP_MS_MAX = 90_000;

/** The part of a module that the health watches read. */
export type Observed = {
  readonly service: {
    readonly view: Service["view"];
    readonly application: Pick<Service["application"], "status" | "isServing" | "failingForMs">;
    readonly isOutagePlanned?: boolean;
  };
  readonly isFenced: boolean;
  /** A secondary whose files may be incomplete. */
  readonly isResyncing?: boolean;
  /** A mirror's primary is passing its role to the other node. */
  readonly isHandingOver?: boolean;
  /** A mirror's other node reports that its application is up. Always true for a farm. */
  readonly isPeerServing: boolean;
};

/** The agent's interface to a mirror, a farm or a light module. */
export interface HostedModule {
  readonly installed: InstalledModule;
  readonly observed: Observed;
  /** Mirrors only. */
  readonly agreement?: VersionAgreement;
  /** Mirrors only. */
  readonly switchable?: SwitchableMirror;
  /** Nothing is running or mounted, so the module can be replaced or removed. */
  readonly isFullyStopped: boolean;
  readonly needs: ModuleNeeds;
  start(): Promise<void>;
  /** Runs an operator's command. */
  command(command: NodeCommand): Promise<Outcome>;
  /** Runs a `safekit` verb that one of the module's scripts called. */
  verb(request: VerbRequest): VerbResult;
  /** The response to a load balancer's health check. */
  probe(): ProbeStatus;
  /** This node's share of clients, relative to the other nodes; null if only one node serves. */
  readonly weight: number | null;
  report(): Promise<ModuleReport>;
  /** Calls back once, when the module is fully stopped. */
  onStopped(then: () => void): void;
  /** Resolves with true when no script is running, or with false after `limitMs`. */
  scriptsEnded(limitMs: number): Promise<boolean>;
  /**
   * Stops gracefully, then closes. After `agentEnds` the next agent starts the module again, which
   * it does not after an operator's stop or an uninstall.
   */
  leave(cause: "agentEnds" | "uninstalled"): Promise<void>;
  readonly exitUnit?: ExitUnit | undefined;
  close(): Promise<void>;
}
