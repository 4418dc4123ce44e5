/**
 * Puts an emulated cloud between the control plane and the local proxy. The control plane moves the
 * address with real API requests, and the proxy follows the emulated network's routing.
 */
import { readFileSync } from "node:fs";
import type { ClusterRequest } from "#model/contract/cluster/configuration.ts";
import { systemClock, systemTimers } from "../functions/state/system-ports.ts";
import { CloudServer } from "./cloud-emulator/core/cloud-server.ts";
import type { Delivery } from "./cloud-emulator/core/fabric.ts";
import { CLOUDS, type CloudName, type PlaygroundCloud } from "./clouds.ts";

const CALL_MS_MAX = 2_000;
const RETRY_MS = 500;

interface ProxySettings {
  /** The URL of the proxy's admin API. */
  readonly proxyAdmin: string;
  readonly secretFile: string;
  readonly module: string;
  readonly nodes: readonly { readonly name: string; readonly address: string }[];
}

/** The node to which the emulated network routes the virtual IP. */
export interface CloudRoute {
  readonly cloud: CloudName;
  readonly address: string;
  /** Null while the address is unassigned, such as during a move. */
  readonly node: string | null;
}

export class EmulatedCloud {
  readonly #name: CloudName;
  readonly #proxy: ProxySettings;
  #cloud: PlaygroundCloud | null = null;
  #server: CloudServer | null = null;
  #deliveries: readonly Delivery[] = [];
  #target = "";
  #isSyncing = false;
  #isStopped = false;

  private constructor(name: CloudName, proxy: ProxySettings) {
    this.#name = name;
    this.#proxy = proxy;
  }

  static async start(name: CloudName, proxy: ProxySettings): Promise<EmulatedCloud> {
    const emulated = new EmulatedCloud(name, proxy);
    const setRoutes = (deliveries: readonly Delivery[]) => {
      emulated.#deliveries = deliveries;
      emulated.#applyRouting();
    };
    const cloud = await CLOUDS[name]({ setRoutes });
    emulated.#cloud = cloud;
    emulated.#server = await CloudServer.start(cloud.api, { ...systemClock, ...systemTimers });
    emulated.#applyRouting();
    return emulated;
  }

  /** Environment variables that give the control plane access to the emulator. */
  get environment(): Readonly<Record<string, string>> {
    return this.#cloud?.environment ?? {};
  }

  get settings(): Pick<ClusterRequest, "addressDriver" | "addressSettings"> | null {
    return this.#cloud?.settings(this.#server?.endpoint ?? "", this.#proxy.module) ?? null;
  }

  get route(): CloudRoute {
    const { address = "", nodes = {} } = this.#cloud ?? {};
    const [machine = ""] =
      this.#deliveries.find((delivery) => delivery.address === address)?.to ?? [];
    return { cloud: this.#name, address, node: nodes[machine] ?? null };
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#cloud?.stop();
    await this.#server?.stop();
  }

  #applyRouting(): void {
    const { node } = this.route;
    if (node === null || this.#target === node) return;
    this.#target = node;
    if (!this.#isSyncing) void this.#syncProxy();
  }

  /** Retries until the proxy has the latest target. */
  async #syncProxy(): Promise<void> {
    this.#isSyncing = true;
    let applied = "";
    while (applied !== this.#target && !this.#isStopped) {
      const target = this.#target;
      if (await this.#setTarget(target)) applied = target;
      else await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    this.#isSyncing = false;
  }

  async #setTarget(nodeId: string): Promise<boolean> {
    const { proxyAdmin, secretFile, module, nodes } = this.#proxy;
    const host = nodes.find(({ name }) => name === nodeId)?.address;
    try {
      const secret = readFileSync(secretFile, "utf8").trim();
      const response = await fetch(`${proxyAdmin}/targets/${module}`, {
        method: "PUT",
        headers: { authorization: `Bearer ${secret}`, "content-type": "application/json" },
        // The proxy needs an increasing epoch and the network has none, so use the time.
        body: JSON.stringify({ epoch: systemClock.nowMs(), nodeId, host }),
        signal: AbortSignal.timeout(CALL_MS_MAX),
      });
      return response.ok;
    } catch {
      return false;
    }
  }
}
