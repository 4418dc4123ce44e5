/** The agent's side of running a machine. runtime-main.ts has the steps that may wait for its disk. */

import { statSync } from "node:fs";
import { type MachineSpec, specOf, type Variables } from "#model/machine/machine-spec.ts";
import { MACHINE_CHECKER } from "#model/machine/machine-status.ts";
import type { KernelLease } from "#model/machine/network/kernel-lease.ts";
import { TO_LAN, TO_MACHINE, TO_PEER, withoutLength } from "#model/machine/network/network-plan.ts";
import type { CheckConfig } from "#model/module/config.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { compiledCodeVariables } from "../../../platform/compiled-code/compiled-code.ts";
import { down, type PolledChecker, up } from "../../checkers/checker.ts";
import { tolerateGaps } from "../../checkers/tolerate-gaps.ts";
import type { ExitUnit, Runtime } from "../../runtime/runtime.ts";
import {
  type DirectLink,
  VirtualAddress,
  type VirtualAddressPlan,
} from "../../vip/virtual-address.ts";
import type { WaitRules } from "../../vip/wait-rules.ts";
import { MachineCheckers } from "../machine-checkers.ts";
import { pathsOf } from "../machine-paths.ts";
import { isConnected } from "../network/connect-machine.ts";
import { MachineNetwork, type NetworkPorts } from "../network/machine-network.ts";
import { readPlan } from "../network/namespaces.ts";
import { removeNetwork } from "../network/router.ts";
import { existingStandalone, newestDiskRefusal } from "../standalone/remove-standalone.ts";
import { writeStandalone } from "../standalone/write-standalone.ts";

export class MachineRuntime implements Runtime {
  readonly environment = compiledCodeVariables();
  readonly router: string;
  readonly #spec: MachineSpec;
  readonly #ports: NetworkPorts;
  readonly #network: MachineNetwork;
  readonly #checkers: MachineCheckers;
  readonly #addresses: VirtualAddress[] = [];

  constructor(moduleId: string, variables: Variables, ports: NetworkPorts) {
    const spec = specOf(moduleId, variables);
    this.router = pathsOf(moduleId).router;
    this.#spec = spec;
    this.#ports = ports;
    this.#network = new MachineNetwork(spec, ports);
    // A change of state can rebuild the router before the checker has seen the cause.
    this.#checkers = new MachineCheckers(spec, () =>
      isConnected(moduleId)
        ? this.#network.whyCutOff()
        : "the machine's interface has been replaced",
    );
  }

  get kernelLease(): KernelLease | undefined {
    return this.#network.plan?.lease ?? undefined;
  }

  newAddress(plan: VirtualAddressPlan): VirtualAddress {
    const directLink = (): DirectLink | null | undefined => this.#network.directLink;
    const address = new VirtualAddress(plan, { ...this.#ports, directLink });
    this.#addresses.push(address);
    return address;
  }

  checker(check: CheckConfig): PolledChecker | undefined {
    if (check.kind === "ip") {
      const address = this.#addresses.find(({ plan }) => plan.address === check.addr);
      const observe = async () =>
        address?.observe().length ? up("present") : down("not on any interface");
      return address && tolerateGaps({ intervalMs: check.intervalMs, check: observe });
    }
    if (check.kind !== "command" || check.exec !== MACHINE_CHECKER) return undefined;
    const { intervalMs, failures, timeoutMs, arg } = check;
    const checkers = this.#checkers;
    return {
      intervalMs,
      failures,
      check: () =>
        arg === "machine" ? checkers.checkMachine(timeoutMs) : checkers.checkServices(timeoutMs),
    };
  }

  inRouter(rules: WaitRules): WaitRules | null {
    const { plan } = this.#network;
    const id = statSync(this.router, { throwIfNoEntry: false })?.ctimeMs;
    if (plan === null || id === undefined) return null;
    const fromClients = [plan.lan && TO_LAN, plan.tunnel && TO_PEER].filter((one) => one !== null);
    const router = { path: this.router, id, fromMachine: TO_MACHINE, fromClients };
    return { ...rules, virtualAddresses: plan.addresses.map(withoutLength), ports: [], router };
  }

  prepare(from: ModuleState, to: ModuleState): Promise<void> {
    return this.#network.prepare(from, to);
  }

  follow(state: ModuleState, onProblem: (text: string) => void): Promise<void> {
    return this.#network.follow(state, onProblem);
  }

  close(): void {
    this.#network.close();
    this.#checkers.close();
  }

  remove(): Promise<void> {
    return this.#network.remove();
  }

  readonly exit: ExitUnit = {
    find: () => existingStandalone(this.#spec),
    write: async () => await writeStandalone(this.#spec, await this.#network.describe()),
    whyOnlySource: () => newestDiskRefusal(this.#spec),
  };
}

/** A failed upgrade returns to the template of release 0.6.0, whose scripts build a network of their own. */
export function removeLeftNetwork(moduleId: string): Promise<void> {
  if (readPlan(moduleId) === null) return Promise.resolve();
  return removeNetwork(moduleId).catch((error: unknown) => console.error(describeError(error)));
}
