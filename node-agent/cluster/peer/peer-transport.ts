import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { NodeId } from "#model/shared/ids.ts";
import { bootMs } from "../../platform/agent-host.ts";
import { prioritize } from "../../platform/overload/priority.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import type { NodeIdentity } from "../identity/identity-store.ts";
import { type Endpoints, endpointsOf } from "./endpoints.ts";
import type { KnownKeys } from "./known-keys.ts";
import type { PeerHello } from "./link.ts";
import { type LinkAddress, LinkListener } from "./link-listener.ts";
import { Peering } from "./peering.ts";
import { type HeartbeatThread, startHeartbeats } from "./start-heartbeats.ts";
import { startLink } from "./tls-link.ts";

type TransportOptions = {
  readonly self: PeerHello;
  readonly settings: {
    readonly bindAddresses: ReadonlyMap<string, string>;
    readonly linkPort: number;
    readonly heartbeatPort: number;
  };
  readonly guardDescriptor: number | null;
  readonly knownKeys: KnownKeys;
  identity(): NodeIdentity;
  log(text: string): void;
  /** Ends the agent. */
  onFatal(text: string): void;
};

/** Opens peerings on the heartbeat thread and the link port, which all peers of a node share. */
export class PeerTransport {
  readonly #options: TransportOptions;
  #thread: HeartbeatThread | null = null;
  #listener: LinkListener | null = null;
  /** The latest link to each peer. */
  readonly #links = new Map<NodeId, { replaceIdentity(identity: NodeIdentity): void }>();

  constructor(options: TransportOptions) {
    this.#options = options;
  }

  /** Calls must not overlap. Null: the configuration has no such peer. */
  async open(
    configuration: NodeConfiguration,
    peerId: NodeId,
    problems: ProblemList,
  ): Promise<Peering | null> {
    const { self, settings, identity, log } = this.#options;
    const endpoints = endpointsOf(configuration, self.nodeId, settings.bindAddresses);
    const networks = endpoints.peers.get(peerId);
    if (networks === undefined) return null;
    this.#thread ??= await this.#startThread();
    this.#listener ??= new LinkListener(this.#linkAddresses(endpoints));
    const link = await startLink({
      clusterId: identity().clusterId,
      peerId,
      self,
      identity: identity(),
      problems: {
        set: (problem) => problems.set({ ...problem, peer: peerId }),
        clear: (code) => problems.clear(code, peerId),
      },
      listener: this.#listener,
      peerHosts: networks.map(({ peerAddress }) => peerAddress),
      peerPort: settings.linkPort,
      knownKeys: this.#options.knownKeys,
      revokedKeys: configuration.revokedKeys ?? [],
      log: (text) => log(`E agent ${text}`),
    });
    link.onDuplicatePeer((refused, live) => {
      log(`C refused a duplicate ${peerId}: agent ${refused} connected while ${live} is alive`);
    });
    // A renewal may have finished while the link was starting.
    link.replaceIdentity(identity());
    this.#links.set(peerId, link);
    const timers = TIMER_PROFILES[configuration.cluster.timers];
    const port = settings.heartbeatPort;
    return new Peering({
      peerId,
      peerAddresses: Object.fromEntries(networks.map((one) => [one.name, one.peerAddress])),
      link,
      heartbeats: this.#thread.addPeer({
        ...self,
        heartbeatMs: timers.heartbeatMs,
        hangAfterMs: timers.hangAfterMs,
        networks: networks.map((network) => ({ ...network, localPort: port, peerPort: port })),
      }),
      detectAfterMs: timers.detectAfterMs,
      nowBootMs: bootMs,
    });
  }

  replaceIdentity(identity: NodeIdentity): void {
    for (const link of this.#links.values()) link.replaceIdentity(identity);
  }

  rebind(endpoints: Endpoints): void {
    this.#thread?.moveLocal(
      Object.fromEntries(endpoints.local.map(({ name, localAddress }) => [name, localAddress])),
    );
    void this.#listener?.listenOn(this.#linkAddresses(endpoints));
  }

  #linkAddresses({ local }: Endpoints): LinkAddress[] {
    const port = this.#options.settings.linkPort;
    return local.map(({ localAddress }) => ({ host: localAddress, port }));
  }

  #startThread(): Promise<HeartbeatThread> {
    const { guardDescriptor, onFatal, log } = this.#options;
    const starting = startHeartbeats({
      guardDescriptor,
      onFailure: (cause) => onFatal(`the heartbeat thread failed: ${cause.message}`),
      onGuardLost: () => onFatal("the guard process exited"),
      onNetworkFailed: (network, detail) => log(`E network ${network}: ${detail}`),
    });
    // The new thread exists by now, and has not inherited the priority.
    if (guardDescriptor !== null) prioritize(process.pid);
    return starting;
  }
}
