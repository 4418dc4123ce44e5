import type { KernelLease } from "#model/machine/network/kernel-lease.ts";
import type { CheckConfig } from "#model/module/config.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import type { PolledChecker } from "../checkers/checker.ts";
import {
  type AddressPorts,
  VirtualAddress,
  type VirtualAddressPlan,
} from "../vip/virtual-address.ts";
import type { WaitRules } from "../vip/wait-rules.ts";

/**
 * How an application runs: as units and processes of the node, or as a machine. The module's scripts
 * start and stop either kind.
 */
export interface Runtime {
  /** Added to the environment of those scripts. */
  readonly environment?: Readonly<Record<string, string>>;
  newAddress(plan: VirtualAddressPlan): VirtualAddress;
  /** Undefined unless the runtime has its own checker for this. */
  checker?(check: CheckConfig): PolledChecker | undefined;
  /** The kernel's copy of the module's lease, without which the application is cut off. */
  readonly kernelLease?: KernelLease | undefined;
  /** The network namespace in front of the application, where new connections wait too. */
  readonly router?: string;
  /** The rules for that namespace; null while it does not exist. */
  inRouter?(rules: WaitRules): WaitRules | null;
  /** Before the scripts of each transition, and before the addresses are assigned. Never rejects. */
  prepare?(from: ModuleState, to: ModuleState): Promise<void>;
  /** The module is in this state, or on its way to it. Resolves when that is applied. Never rejects. */
  follow?(state: ModuleState, onProblem: (text: string) => void): Promise<void>;
  close?(): void;
  /** At an uninstall. */
  remove?(): Promise<void>;
  readonly exit?: ExitUnit;
}

/** The unit that runs an application without Mirrorfarm, unless the application has its own. */
export type ExitUnit = {
  /** The unit of an earlier uninstall. */
  find(): string | null;
  /** After `remove`. Enables the unit, and returns its name. */
  write(): Promise<string | null>;
  /** Why a start must name this node's copy, to follow its name; null if no unit has run on it. */
  whyOnlySource(): string | null;
};

export const unitsRuntime = (ports: AddressPorts): Runtime => ({
  newAddress: (plan) => new VirtualAddress(plan, ports),
});
