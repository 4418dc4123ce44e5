import { isIPv4 } from "node:net";
import { networkInterfaces } from "node:os";
import { type PacketShares, packetShares } from "#model/farm/packet-shares.ts";
import type { LoadBalancingGroup } from "#model/module/config.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import type { BootMs, NodeId } from "#model/shared/ids.ts";
import { err } from "#model/shared/result.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import type { NodeAddress } from "../lifecycle/service-ports.ts";
import { announce } from "../vip/announcement.ts";
import { addressBytes, hardwareAddress, interfaceOfSubnet } from "../vip/interfaces.ts";
import { runTool } from "../vip/network-tool.ts";
import { NftTables } from "../vip/nft-tables.ts";
import type { FarmHeartbeats } from "./farm-heartbeats.ts";
import {
  FAMILIES,
  leaseText,
  rulesText,
  type SharedAddress,
  sharedHardwareAddress,
  sharesText,
  tableOf,
} from "./packet-rules.ts";

export type SharedTrafficOptions = {
  readonly installed: Pick<InstalledModule, "moduleId" | "config">;
  readonly nodeId: NodeId;
  /** The module's currently configured nodes. */
  nodes(): readonly NodeId[];
  readonly heartbeats: Pick<FarmHeartbeats, "publish" | "leave" | "stateOf" | "thresholds">;
  nowBootMs(): BootMs;
  /** Reports why this node cannot accept clients. An unchanged problem is not repeated. */
  onProblem(text: string): void;
};

/** Time for the other nodes to give up this node's share, so that no client is answered twice. */
const SETTLE_MS = 1_000;
const RENEW_MS = 500;
const CHECK_MS = 2_000;
const NEVER = Number.NEGATIVE_INFINITY;

/**
 * Shares one IPv4 address between the nodes of a farm that has no load balancer. Each node accepts
 * its share of the clients, by nftables rules (packet-rules.ts). The nodes must be in one subnet.
 */
export class SharedTraffic {
  readonly #options: SharedTrafficOptions;
  readonly #groups: readonly LoadBalancingGroup[];
  readonly #tables: NftTables;
  #addresses: readonly SharedAddress[] = [];
  /** Null while the rules are installed. */
  #closedReason: string | null = "the nftables rules are not installed yet";
  #reportedProblem = "";
  #acceptingSinceMs: BootMs | null = null;
  #renewedMs = NEVER;
  #appliedShares = "";
  #isUpdatingSets = false;
  #isOpen = false;
  #nextCheckMs = 0;
  #queue: Promise<void> = Promise.resolve();

  constructor(options: SharedTrafficOptions) {
    this.#options = options;
    this.#groups = options.installed.config.vip?.groups ?? [];
    const name = tableOf(options.installed.moduleId);
    this.#tables = new NftTables(name, FAMILIES, () => {
      options.onProblem(`restoring nftables tables ${name}: another program changed them`);
      void this.#enqueue(() => this.#restore());
    });
  }

  /** Lets an address be assigned only while the rules exist, or every node would answer clients. */
  guard(address: NodeAddress): NodeAddress {
    return {
      plan: address.plan,
      hold: () => {
        const { address: text } = address.plan;
        if (!isIPv4(text)) return err(`${text} cannot be shared: only IPv4 is supported`);
        return this.#closedReason === null ? address.hold() : err(this.#closedReason);
      },
      release: (isUrgent) => address.release(isUrgent),
      stopAnnouncing: () => address.stopAnnouncing(),
      watch: (alarm, resolved) => address.watch(alarm, resolved),
      observe: () => address.observe(),
    };
  }

  /** Installs the rules, before the address is assigned. They accept no client yet. */
  open(): Promise<void> {
    this.#isOpen = true;
    return this.#enqueue(() => this.#open());
  }

  /** Removes the rules, after the address has been removed. */
  close(): Promise<void> {
    this.#isOpen = false;
    return this.#enqueue(() => this.#close());
  }

  /** Serialises the steps, so that a slow removal cannot delete the rules of the next start. */
  #enqueue(step: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(step, step);
    return this.#queue;
  }

  async #open(): Promise<void> {
    const { moduleId, config } = this.#options.installed;
    const shared = virtualAddressesOf(config).filter(({ addr }) => isIPv4(addr));
    const found = shared.map((vip) => {
      const interfaceName = vip.interface.name ?? interfaceOfSubnet(vip.addr, networkInterfaces());
      const mac = vip.interface.link.kind === "virtual" ? vip.interface.link.mac : null;
      return {
        address: vip.addr,
        interfaceName,
        hardwareAddress: mac ?? sharedHardwareAddress(vip.addr),
      };
    });
    const unmatched = found.find(({ interfaceName }) => interfaceName === null);
    this.#addresses = found.flatMap(({ interfaceName, ...rest }) =>
      interfaceName === null ? [] : [{ ...rest, interfaceName }],
    );
    const rules = rulesText(moduleId, this.#addresses, this.#groups);
    const { shares, lease } = this.#setScripts();
    this.#appliedShares = shares;
    this.#closedReason =
      unmatched === undefined
        ? await this.#tables.replace(`${rules}${shares}\n${lease}`)
        : `no interface is in the subnet of ${unmatched.address}`;
    this.#report(this.#closedReason);
    await this.#changeFilters("add");
  }

  /** An interface drops frames for hardware addresses that its filter lacks. Repeating is harmless. */
  async #changeFilters(change: "add" | "del"): Promise<void> {
    for (const shared of this.#addresses) {
      await runTool("bridge", [
        "fdb",
        change,
        shared.hardwareAddress,
        "dev",
        shared.interfaceName,
        "self",
      ]);
    }
  }

  async #restore(): Promise<void> {
    if (!this.#isOpen) return;
    await this.#open();
    if (this.#closedReason === null) this.#addresses.forEach(announceShared);
  }

  async #check(): Promise<void> {
    if (this.#closedReason === null) await this.#changeFilters("add");
    else await this.#restore();
    this.#nextCheckMs = this.#options.nowBootMs() + CHECK_MS;
  }

  async #close(): Promise<void> {
    const { installed, heartbeats } = this.#options;
    heartbeats.leave(installed.moduleId);
    this.#closedReason = "the nftables rules were removed";
    this.#acceptingSinceMs = null;
    await this.#tables.remove();
    await this.#changeFilters("del");
  }

  /**
   * Publishes whether this node accepts new clients, recomputes its share, and renews the lease in
   * the rules. Call it at least every {@link RENEW_MS}.
   */
  renew(acceptsClients: boolean): void {
    const { installed, heartbeats, nowBootMs } = this.#options;
    const { moduleId } = installed;
    if (this.#isOpen && nowBootMs() >= this.#nextCheckMs) {
      this.#nextCheckMs = Number.POSITIVE_INFINITY;
      void this.#enqueue(() => this.#check());
    }
    if (!acceptsClients) this.#acceptingSinceMs = null;
    if (!this.#isOpen) return;
    // Without working rules the lease expires, so the other nodes must take this node's clients.
    heartbeats.publish(
      moduleId,
      acceptsClients && this.#closedReason === null && this.error === null,
    );
    if (this.#closedReason !== null) return;
    const nowMs = nowBootMs();
    if (acceptsClients) this.#acceptingSinceMs ??= nowMs;
    const { shares, lease } = this.#setScripts();
    const isDue = nowMs - this.#renewedMs >= (acceptsClients ? RENEW_MS : CHECK_MS);
    if (this.#isUpdatingSets || (!isDue && shares === this.#appliedShares)) return;
    this.#isUpdatingSets = true;
    this.#appliedShares = shares;
    // Every set is rewritten, because another program may have changed its elements.
    void this.#tables.updateSets(`${shares}\n${lease}`).then((problem) => {
      this.#isUpdatingSets = false;
      const hadFailed = this.#renewedMs === NEVER;
      this.#renewedMs = problem === null ? nowMs : NEVER;
      // One failure is expected between a firewall reload and the repair.
      if (problem === null || hadFailed) this.#report(problem);
    });
  }

  /** Why the rules cannot be installed or renewed; null if they can. */
  get error(): string | null {
    return this.#isOpen && this.#reportedProblem !== "" ? this.#reportedProblem : null;
  }

  /** The unreachable nodes, whose clients this node takes. */
  get unreachableNodes(): readonly NodeId[] {
    const { installed, nodeId, nodes, heartbeats } = this.#options;
    if (this.#acceptingSinceMs === null) return [];
    return nodes().filter(
      (id) => id !== nodeId && heartbeats.stateOf(id, installed.moduleId) === "unreachable",
    );
  }

  /** The nft scripts that bring the sets up to date. */
  #setScripts(): { readonly shares: string; readonly lease: string } {
    const { installed, nowBootMs } = this.#options;
    const isSettled =
      this.#acceptingSinceMs !== null && nowBootMs() - this.#acceptingSinceMs >= SETTLE_MS;
    return {
      shares: sharesText(installed.moduleId, isSettled ? this.#shares() : []),
      lease: leaseText(
        installed.moduleId,
        this.#addresses,
        isSettled,
        this.#options.heartbeats.thresholds.farmRuleMs,
      ),
    };
  }

  #shares(): readonly PacketShares[] {
    const { installed, nodeId, nodes, heartbeats } = this.#options;
    const states = nodes().map((id) => {
      const state = id === nodeId ? "accepting" : heartbeats.stateOf(id, installed.moduleId);
      return { nodeId: id, state } as const;
    });
    const powers = this.#groups.length === 0 ? [[]] : this.#groups.map(({ hosts }) => hosts);
    return powers.map((hosts) =>
      packetShares(
        nodeId,
        states.map((one) => {
          const power = hosts.find(({ name }) => name === one.nodeId)?.power ?? 1;
          return { ...one, power };
        }),
      ),
    );
  }

  #report(problem: string | null): void {
    if (problem !== null && problem !== this.#reportedProblem) {
      this.#options.onProblem(`the virtual IP cannot be shared: ${problem}`);
    }
    this.#reportedProblem = problem ?? "";
  }
}

/**
 * Corrects neighbours that learned this node's own hardware address while the ARP rule was missing.
 * The frames must not come from the shared address, or switches would stop flooding it.
 */
function announceShared(shared: SharedAddress): void {
  const source = hardwareAddress(shared.interfaceName, networkInterfaces());
  const address = addressBytes(shared.address);
  if (source === null || address === null) return;
  const mac = Uint8Array.from(shared.hardwareAddress.split(":"), (byte) =>
    Number.parseInt(byte, 16),
  );
  announce(interfaceIndex(shared.interfaceName), mac, address, source);
}
