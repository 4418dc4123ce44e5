/**
 * Checks the ports between nodes in both directions. Until its first module, an agent listens on the
 * unused replication port, where another node can ask to be probed.
 */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { connect, createServer, isIP, type Server, type Socket } from "node:net";
import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { host as system } from "../../platform/host.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import { isLocalAddress } from "../peer/address-watch.ts";
import { peersOf } from "../peer/endpoints.ts";
import { type Check, failed } from "./check.ts";
import { PROBE_MS_MAX, probeTcp, probeUdp, type Route } from "./port-probes.ts";
import {
  blockedPorts,
  describePorts,
  lastHeard,
  makesRoundTrip,
  type Ports,
  Probes,
} from "./port-results.ts";
import { describeWindowsPorts } from "./windows-ports.ts";

const describe = { linux: describePorts, windows: describeWindowsPorts }[system.name];
const REQUEST = "probe me\n";
const EXCHANGE_MS_MAX = 2 * PROBE_MS_MAX;
const REBIND_MS = 2_000;
const CONNECTIONS_MAX = 16;

type Settings = Ports & Pick<AgentSettings, "bindAddresses">;

const resolveHost = async (host: string): Promise<string> =>
  isIP(host) === 0 ? (await lookup(host)).address : host;

export class PortCheck {
  readonly #nodeId: string;
  readonly #settings: Settings;
  #configuration: NodeConfiguration | null = null;
  #listeners: Server[] = [];

  constructor(nodeId: string, settings: Settings) {
    this.#nodeId = nodeId;
    this.#settings = settings;
  }

  /** Call before opening the configuration's modules: it frees the replication port. */
  configure(configuration: NodeConfiguration): void {
    this.close();
    this.#configuration = configuration;
    if (configuration.modules.length > 0) return;
    this.#listeners = this.#networks().map(({ localHost, peers }) => {
      const listener = createServer((socket) => {
        this.#serveProbeRequest(socket, peers).catch(() => socket.destroy());
      });
      listener.maxConnections = CONNECTIONS_MAX;
      // The data process of a module that was just uninstalled still holds the port.
      const rebind = (): void => {
        if (this.#listeners.includes(listener)) this.configure(configuration);
      };
      listener.on("error", () => setTimeout(rebind, REBIND_MS).unref());
      return listener.listen(this.#settings.replicationPort, localHost).unref();
    });
  }

  close(): void {
    for (const listener of this.#listeners.splice(0)) listener.close();
  }

  async run(links: readonly HeartbeatLink[]): Promise<Check[]> {
    if (this.#configuration === null) {
      return [failed("the agent has no configuration yet", "see journalctl -u mirrorfarm")];
    }
    const hasModules = this.#configuration.modules.length > 0;
    // A new agent has no links until its heartbeat thread has started.
    const heartbeatPeers = peersOf(this.#configuration, this.#nodeId).map(({ id }) => id);
    const setAddress = `correct it with mirrorfarm node set-address ${this.#nodeId} ADDRESS`;
    const networks = this.#networks().map(async ({ network, localHost, peers }) => {
      const localAddress = await resolveHost(localHost).catch(() => null);
      if (localAddress === null || !(await isLocalAddress(localAddress))) {
        return [failed(`${localHost} is not an address of this machine`, setAddress)];
      }
      const checks = peers.map(async ({ id, host }) => {
        const route = { localAddress, host };
        const link = links.find((one) => one.peer === id && one.network === network);
        const isPair = link !== undefined || heartbeatPeers.includes(id);
        const [outbound, inbound] = await Promise.all([
          this.#probe(route),
          hasModules ? null : this.#requestProbes(route),
        ]);
        return describe({
          self: this.#nodeId,
          peer: `${id} (${host})`,
          ports: this.#settings,
          hasModules,
          outbound,
          inbound,
          hasHeartbeats: isPair ? makesRoundTrip(link, outbound) : null,
          heard: lastHeard(link),
        });
      });
      return (await Promise.all(checks)).flat();
    });
    if (networks.length === 0) return [failed(`${this.#nodeId} has no address`, setAddress)];
    return (await Promise.all(networks)).flat();
  }

  /** The blocked ports of another node, on the network that has the fewest. */
  async blockedPortsOf(peerId: string): Promise<string[]> {
    const networks = this.#networks().map(async ({ localHost, peers }) => {
      const host = peers.find(({ id }) => id === peerId)?.host;
      const localAddress = await resolveHost(localHost).catch(() => null);
      if (host === undefined || localAddress === null) return [];
      const probe = async (): Promise<string[]> => {
        const probes = await this.#probe({ localAddress, host });
        return blockedPorts(probes, this.#settings, this.#nodeId < peerId);
      };
      // A second probe rules out a lost answer.
      return [(await probe()).length === 0 ? [] : await probe()];
    });
    return (await Promise.all(networks)).flat().sort((a, b) => a.length - b.length)[0] ?? [];
  }

  #networks() {
    const { nodes = [], networks = [] } = this.#configuration?.cluster ?? {};
    const self = nodes.find(({ id }) => id === this.#nodeId);
    return networks.flatMap((network) => {
      const localHost = this.#settings.bindAddresses.get(network) ?? self?.addresses[network];
      const peers = nodes.flatMap(({ id, addresses: { [network]: host } }) =>
        id === this.#nodeId || host === undefined ? [] : [{ id, host }],
      );
      return localHost === undefined ? [] : [{ network, localHost, peers }];
    });
  }

  async #probe(route: Route): Promise<Probes> {
    const [linkPort, replicationPort, heartbeatPort, farmPort] = await Promise.all([
      probeTcp(route, this.#settings.linkPort),
      probeTcp(route, this.#settings.replicationPort),
      probeUdp(route, this.#settings.heartbeatPort),
      probeUdp(route, this.#settings.farmPort),
    ]);
    return { linkPort, replicationPort, heartbeatPort, farmPort };
  }

  /** Probes only the caller, and only if it has a peer's address. */
  async #serveProbeRequest(
    socket: Socket,
    peers: readonly { readonly host: string }[],
  ): Promise<void> {
    const { localAddress = "", remoteAddress: host = "" } = socket;
    socket.on("error", () => socket.destroy());
    const [request] = await once(socket, "data", { signal: AbortSignal.timeout(PROBE_MS_MAX) });
    const known = await Promise.all(peers.map((peer) => resolveHost(peer.host).catch(() => null)));
    if (String(request) === REQUEST && known.includes(host)) {
      socket.write(JSON.stringify(await this.#probe({ localAddress, host })));
    }
    socket.destroySoon();
  }

  async #requestProbes(route: Route): Promise<Probes | null> {
    const signal = AbortSignal.timeout(EXCHANGE_MS_MAX);
    const socket = connect({ ...route, port: this.#settings.replicationPort, signal });
    socket.write(REQUEST);
    try {
      for await (const reply of socket) return Probes.parse(JSON.parse(String(reply)));
      return null;
    } catch {
      return null;
    }
  }
}
