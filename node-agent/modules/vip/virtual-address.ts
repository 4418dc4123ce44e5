/**
 * A module's virtual address. It is added and announced when this node takes over, and removed when
 * the node stops serving or is fenced. All operations are idempotent and fast. `observe` reads the
 * interfaces, so a restarted agent needs no saved state.
 */

import { networkInterfaces } from "node:os";
import { LINK_PREFIX, TO_LAN } from "#model/machine/network/network-plan.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { inNetwork } from "../../platform/linux/network-namespace.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { endGap } from "./announce-gap.ts";
import { announce, findOtherHolder } from "./announcement.ts";
import { chooseInterface } from "./choose-interface.ts";
import { macText } from "./frames.ts";
import { removeHeld } from "./held-address.ts";
import { addressBytes, hardwareAddress, prefixLength } from "./interfaces.ts";
import { mayBeOpen, setGate } from "./machine-gate.ts";
import { addAddress } from "./netlink.ts";

export type VirtualAddressPlan = {
  readonly address: string;
  readonly prefixLength: number;
  /** null: see {@link chooseInterface}. */
  readonly interfaceName: string | null;
  /** Reset the address's connections before it is removed. */
  readonly tcpReset: boolean;
  /** All nodes of a farm have the address, so none of them announces it. */
  readonly isShared?: boolean;
  /** `arpreroute`: additional announcements every `intervalMs` for `elapseMs`. */
  readonly reroute: { readonly intervalMs: number; readonly elapseMs: number } | null;
};

/** An address on an interface, which the guard removes if the agent cannot. */
export type HeldAddress = {
  readonly address: string;
  readonly prefixLength: number;
  readonly interfaceName: string;
  /** The address is a machine's, behind the gate of the router at this path (machine-gate.ts). */
  readonly router?: string;
};

/** A machine that is on the network of the node's interface `lan`, with its own MAC address. */
export type DirectLink = {
  readonly router: string;
  readonly lan: string;
  readonly mac: Uint8Array;
};

export function virtualAddressPlans(config: ModuleConfig): readonly VirtualAddressPlan[] {
  return virtualAddressesOf(config).map((vip) => ({
    address: vip.addr,
    // A host route is enough, because the interface already has the subnet's route. It also cannot
    // become the subnet's primary address, whose removal would remove the others too.
    prefixLength: (vip.netmask === null ? null : prefixLength(vip.netmask)) ?? hostLength(vip.addr),
    interfaceName: vip.interface.name,
    tcpReset: vip.tcpReset,
    isShared: config.mode === "farm",
    reroute: vip.interface.arpReroute
      ? { intervalMs: vip.interface.arpIntervalMs, elapseMs: vip.interface.arpElapseMs }
      : null,
  }));
}

const hostLength = (address: string): number => (address.includes(":") ? 128 : 32);

/** Announcements start as a burst, because switches may drop the two that RFC 5227 sends. */
const BURST_MS = [100, 500, 1_000, 2_000, 4_000];
/** They then repeat, because a restarted switch has lost its MAC address table. */
const REPEAT_MS = 30_000;
/** The delay of the first duplicate check, by which time the previous holder has been fenced. */
const FIRST_CHECK_MS = 5_000;
const RESET_MS_MAX = 500;

/** `index` is that of the router's interface if `router` is present. */
type Sender = {
  readonly index: number;
  readonly interfaceName: string;
  readonly mac: Uint8Array;
  readonly router?: string;
};

/** A machine on the node's network does not hear what its own node sends there. */
function announceToMachines(address: Uint8Array): void {
  const view = networkInterfaces();
  for (const name of Object.keys(view).filter((one) => one.startsWith(LINK_PREFIX))) {
    const mac = hardwareAddress(name, view);
    if (mac !== null) announce(interfaceIndex(name), mac, address);
  }
}

export type AddressPorts = {
  readonly isAddressRouted?: (() => boolean) | undefined;
  /** Absent for a farm. Timers that are due after a pause of the node run before its fence does. */
  readonly hasLease?: (() => boolean) | undefined;
  /** Present for a machine's address. It returns undefined while the machine has no network. */
  readonly directLink?: () => DirectLink | null | undefined;
};

export class VirtualAddress {
  readonly plan: VirtualAddressPlan;
  readonly #ports: AddressPorts;
  readonly #timers = new Set<NodeJS.Timeout>();
  #alarm: ((text: string) => void) | null = null;
  #resolved: (() => void) | undefined;
  #otherHolder = "";

  constructor(plan: VirtualAddressPlan, ports: AddressPorts = {}) {
    this.#ports = ports;
    this.plan = plan;
  }

  /**
   * Enables duplicate address detection (RFC 5227 section 2.4, RFC 4862 section 5.4). `alarm` is
   * called once per duplicate. Unusable in a cloud, whose network answers for every address.
   */
  watch(alarm: (text: string) => void, resolved?: () => void): void {
    this.#resolved = resolved;
    this.#alarm = alarm;
  }

  /** Adds the address to its interface if necessary, and announces it. */
  hold(): Result<HeldAddress, string> {
    const { address, prefixLength: length } = this.plan;
    const bytes = addressBytes(address);
    if (bytes === null) return err(`${address} is not an IP address`);
    endGap(address);
    const { directLink } = this.#ports;
    const direct = directLink === undefined ? null : directLink();
    // The node's own servers would answer at the address.
    if (direct === undefined) return err(`${address}: the machine's network is missing`);
    if (direct !== null) return this.#holdForMachine(direct, bytes);
    const interfaceName = this.#interfaceName();
    if (interfaceName === null) return err(`no interface is in the subnet of ${address}`);
    const index = interfaceIndex(interfaceName);
    if (index === 0) return err(`interface ${interfaceName} not found`);
    // The replies to the node's own connections from a machine's address would reach the machine.
    const isDeprecated = directLink !== undefined && bytes.length > 4;
    const added = addAddress(index, bytes, length, isDeprecated);
    if (added < 0) return err(`${address} on ${interfaceName}: ${errnoName(added)}`);
    const mac = hardwareAddress(interfaceName, networkInterfaces());
    if (this.plan.isShared !== true && mac !== null)
      this.#announceRepeatedly({ index, interfaceName, mac }, bytes);
    return ok({ address, prefixLength: length, interfaceName });
  }

  #holdForMachine(direct: DirectLink, bytes: Uint8Array): Result<HeldAddress, string> {
    const { router, lan, mac } = direct;
    const error = setGate(router, true);
    if (error !== null) return err(`${this.plan.address} on ${lan}: ${error}`);
    const index = inNetwork(router, () => interfaceIndex(TO_LAN));
    this.#announceRepeatedly({ index, interfaceName: lan, mac, router }, bytes);
    return ok(this.#inMachine(direct));
  }

  #inMachine({ router, lan }: DirectLink): HeldAddress {
    const { address, prefixLength } = this.plan;
    return { address, prefixLength, interfaceName: lan, router };
  }

  /**
   * Removes the address from every interface. A fence sets `isUrgent`, which skips the connection
   * reset so that the removal is not delayed.
   */
  async release(isUrgent = false): Promise<Result<void, string>> {
    this.stopAnnouncing();
    this.#otherHolder = "";
    const held = this.observe();
    if (held.length > 0 && this.plan.tcpReset && !isUrgent)
      await resetConnections(this.plan.address);
    const problems = held.flatMap((one) => removeHeld(one) ?? []);
    return problems.length === 0 ? ok(undefined) : err(problems.join("; "));
  }

  /** Does not remove the address. */
  stopAnnouncing(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
  }

  /** The interfaces that have the address now. */
  observe(): readonly HeldAddress[] {
    const { address } = this.plan;
    const direct = this.#ports.directLink?.() ?? null;
    const onNode = Object.entries(networkInterfaces()).flatMap(([interfaceName, entries]) =>
      (entries ?? [])
        .filter((entry) => entry.address === address)
        .map((entry) => ({
          address,
          prefixLength: prefixLength(entry.netmask) ?? this.plan.prefixLength,
          interfaceName,
        })),
    );
    return direct !== null && mayBeOpen(direct.router)
      ? [this.#inMachine(direct), ...onNode]
      : onNode;
  }

  #interfaceName(): string | null {
    const { interfaceName, address } = this.plan;
    return interfaceName ?? chooseInterface(address, this.#ports.isAddressRouted?.() ?? false);
  }

  #announceRepeatedly(sender: Sender, address: Uint8Array): void {
    const maySend = (): boolean => this.#ports.hasLease?.() !== false;
    const send = (): void => {
      if (!maySend()) return;
      inNetwork(sender.router, () => announce(sender.index, sender.mac, address));
      if (sender.router === undefined) announceToMachines(address);
    };
    this.stopAnnouncing();
    send();
    // The guard or another program may have removed the address, which must then not be announced.
    const ifPresent = (run: () => unknown) => () => {
      try {
        if (this.observe().length > 0) run();
      } catch {
        // The router cannot be entered. The next announcement tries again.
      }
    };
    const again = ifPresent(send);
    for (const delayMs of [...BURST_MS, ...rerouteDelays(this.plan.reroute)]) {
      this.#timers.add(setTimeout(again, delayMs).unref());
    }
    this.#timers.add(setInterval(again, REPEAT_MS).unref());
    const check = ifPresent(() => {
      if (this.#alarm === null || !maySend()) return;
      const probe = inNetwork(sender.router, () =>
        findOtherHolder(sender.index, sender.mac, address),
      );
      void probe.then((found) => this.#onProbed(found, sender.interfaceName));
    });
    this.#timers.add(setTimeout(check, FIRST_CHECK_MS).unref());
    this.#timers.add(setInterval(check, REPEAT_MS).unref());
  }

  #onProbed(found: Uint8Array | null, interfaceName: string): void {
    const other = found === null ? "" : macText(found);
    // This node may have released the address during the probe.
    if (other === this.#otherHolder || this.observe().length === 0) return;
    this.#otherHolder = other;
    if (other === "") {
      this.#resolved?.();
      return;
    }
    const location = `${this.plan.address} on ${interfaceName}`;
    this.#alarm?.(
      `another machine also answers for ${location} and may receive client traffic. ` +
        `Remove the IP from the machine with MAC address ${other}`,
    );
  }
}

const REROUTES_MAX = 1_000;

function rerouteDelays(reroute: VirtualAddressPlan["reroute"]): readonly number[] {
  if (reroute === null || reroute.intervalMs <= 0) return [];
  const count = Math.min(REROUTES_MAX, Math.floor(reroute.elapseMs / reroute.intervalMs));
  return Array.from({ length: count }, (_, index) => (index + 1) * reroute.intervalMs);
}

/**
 * Makes clients reconnect at once instead of waiting for a timeout. Best effort: `ss -K` needs
 * CONFIG_INET_DIAG_DESTROY (ss(8)).
 */
async function resetConnections(address: string): Promise<void> {
  const source = address.includes(":") ? `[${address}]` : address;
  await runProgram("ss", ["-K", "-H", "src", source], { timeout: RESET_MS_MAX });
}
