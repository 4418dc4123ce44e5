/** Keeps the node's nftables table, forwarding and firewall fit for one machine. */
import { hooksToPass } from "#model/machine/network/firewall-exceptions.ts";
import {
  isForwardedByNode,
  linkAddresses,
  type NetworkPlan,
} from "#model/machine/network/network-plan.ts";
import {
  NODE_FAMILIES,
  nodeRules,
  nodeTableOf,
  openAddressOf,
  portAddressOf,
} from "#model/machine/network/node-rules.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { runProgram } from "../../../platform/exec-file.ts";
import { listenersOf } from "../../../platform/proc/listeners.ts";
import { NftTables } from "../../vip/nft-tables.ts";
import { enableForwarding, machinesForwarding } from "./forwarding.ts";
import { NodeFirewall } from "./node-firewall.ts";

/** A UDP flow keeps its first translation, or the lack of one, for as long as its client sends. */
async function forgetFlows(...filter: readonly string[]): Promise<void> {
  // It also fails if no flow matches.
  await runProgram("conntrack", ["--delete", "--proto", "udp", ...filter]);
}

export class NodeTable {
  readonly #moduleId: string;
  readonly #tables: NftTables;
  #firewall: NodeFirewall | undefined;
  /** Null if the table must be written. */
  #rules: string | null = null;
  #translated: readonly number[] = [];
  #nodePorts: readonly number[] = [];
  #lastingPorts: readonly number[] = [];

  /** `onChanged` is called when another program has changed the table, and should call `update`. */
  constructor(moduleId: string, onChanged: () => void) {
    this.#moduleId = moduleId;
    this.#tables = new NftTables(nodeTableOf(moduleId), NODE_FAMILIES, () => {
      this.#rules = null;
      onChanged();
    });
  }

  /** Call it regularly, also while the module is stopped: the table keeps the node from being a router. */
  async update(
    plan: NetworkPlan,
    state: ModuleState,
    nodeAddresses: readonly string[],
  ): Promise<void> {
    if (isForwardedByNode(plan)) enableForwarding(plan.lan === null && plan.vip6 !== null);
    const rules = nodeRules(nodeTableOf(this.#moduleId), plan, {
      state,
      nodeAddresses,
      forwarding: machinesForwarding(),
    });
    const { router } = linkAddresses(plan.slot);
    if (rules !== this.#rules) {
      const error = await this.#tables.replace(rules);
      if (error !== null) throw new Error(`nft: ${error}`);
      this.#rules = rules;
      const translated = portAddressOf(plan, state) === null ? [] : plan.udpPorts;
      for (const port of new Set([...translated, ...this.#translated]))
        await forgetFlows("--orig-port-dst", `${port}`);
      this.#translated = translated;
    }
    if (openAddressOf(plan, state) !== null) await this.#returnNodePorts(router);
  }

  async passFirewall(plan: NetworkPlan): Promise<void> {
    this.#firewall ??= new NodeFirewall();
    await this.#firewall.pass(hooksToPass(plan));
  }

  /** While a server of the node restarts, its port is unused, and its clients reach the machine. */
  async #returnNodePorts(router: string): Promise<void> {
    const ports = (await listenersOf("self", "udp")).map(({ port }) => port);
    // A client's socket is gone by the next call, and must not cost a program.
    const lasting = ports.filter((port) => this.#nodePorts.includes(port));
    for (const port of new Set(lasting))
      if (!this.#lastingPorts.includes(port))
        await forgetFlows("--orig-port-dst", `${port}`, "--reply-src", router);
    [this.#nodePorts, this.#lastingPorts] = [ports, lasting];
  }

  close(): void {
    this.#tables.stopWatching();
    this.#firewall?.close();
    this.#firewall = undefined;
  }
}
