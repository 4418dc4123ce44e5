import * as z from "zod/mini";
import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import { type NodeConfiguration, TimerProfile } from "#model/contract/cluster/configuration.ts";
import { VersionId } from "#model/contract/cluster/versions.ts";
import {
  newAgreement,
  type PeerTimers,
  stepAgreement,
  type TimerAgreement,
} from "#model/heartbeat/timer-agreement.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import type { PeerAddress, SessionKeys } from "../../storage/engine-port.ts";
import { DigestExchange } from "./digest-exchange.ts";
import type { Heartbeats, HeartbeatView, PeerStateMessage } from "./heartbeats.ts";
import type { PeerLink } from "./link.ts";
import { OwnerExchange } from "./owner-exchange.ts";
import { PasswordExchange } from "./password-exchange.ts";
import { PeerCalls } from "./peer-calls.ts";

const RunningVersion = z.extend(VersionId, {
  /** The indexes of the module's paths that are single files. */
  files: z.optional(z.array(z.number())),
  /** The hash of the replicated paths and their exclusions. */
  layout: z.string(),
  /** The archive that this one replaces on one node at a time. */
  replaces: z.optional(z.string()),
});
type RunningVersion = z.infer<typeof RunningVersion>;

/** The module version that the peer has announced in the current session. */
export type PeerVersion = RunningVersion | "unknown";

export interface PeerListener {
  /** The network that replication prefers. @default the cluster's first */
  readonly flowNetwork?: string | null;
  onView(view: HeartbeatView): void;
  onPeerState(message: PeerStateMessage): void;
  onSession(keys: SessionKeys): void;
  onPeerVersion?(version: PeerVersion): void;
  /** The timer profile that both nodes use from now on. */
  onTimers?(profile: TimerProfile): void;
  /** The addresses at which the peer's data thread of this module listens. */
  onPeerListens(addresses: readonly PeerAddress[]): void;
}

export type PeeringOptions = {
  readonly peerId: NodeId;
  /** By network, best first. */
  readonly peerAddresses: Readonly<Record<string, string>>;
  readonly link: PeerLink;
  readonly heartbeats: Heartbeats;
  readonly detectAfterMs: number;
  nowBootMs(): BootMs;
};

/** Longer than the link to a dead peer stays up. */
const BLOCKED_AFTER_MS = 6_000;
const TOPIC = "replication";
const Announcement = z.object({
  ports: z.record(z.string(), z.unknown()),
  versions: z.optional(z.record(z.string(), RunningVersion)),
  timers: z.catch(
    z.optional(z.object({ configured: TimerProfile, active: TimerProfile })),
    undefined,
  ),
});

/**
 * One peer, shared by all mirrors with that node: heartbeats, the mutual-TLS link with its session
 * keys, and each module's replication port. The announcement is repeated whenever the link comes
 * up, so a restarted agent misses nothing.
 */
export class Peering {
  readonly owners: OwnerExchange;
  readonly digests: DigestExchange;
  readonly passwords: PasswordExchange;
  readonly calls: PeerCalls;
  readonly #options: PeeringOptions;
  readonly #listeners = new Map<ModuleId, PeerListener>();
  readonly #ports = new Map<ModuleId, number>();
  readonly #peerPorts = new Map<ModuleId, number>();
  readonly #versions = new Map<ModuleId, RunningVersion>();
  #peerVersions = new Map<ModuleId, RunningVersion>();
  #peerAddresses: Readonly<Record<string, string>>;
  #keys: SessionKeys | null = null;
  #view: HeartbeatView | null = null;
  /** Null before the first configuration. */
  #timers: TimerAgreement | null = null;
  #peerTimers: PeerTimers = null;
  #linkStates = "";
  #sessionUpMs = 0;
  #onLinksChanged: (() => void) | null = null;

  constructor(options: PeeringOptions) {
    this.#options = options;
    this.#peerAddresses = options.peerAddresses;
    const { link, heartbeats } = options;
    this.owners = new OwnerExchange(link);
    this.digests = new DigestExchange(link);
    this.passwords = new PasswordExchange(link);
    this.calls = new PeerCalls(link);
    link.onSessionUp((keys) => {
      this.#sessionUpMs = options.nowBootMs();
      this.#setPeerVersions({});
      this.#applyKeys(keys);
      this.#announce();
    });
    link.onMessage(({ topic, body }) => {
      if (topic === TOPIC) this.#onAnnouncement(body);
    });
    heartbeats.onView((view) => {
      this.#view = view;
      for (const listener of this.#listeners.values()) listener.onView(view);
      this.#checkLinks();
      this.#updateTimerAgreement();
    });
    heartbeats.onPeerState((message) => {
      this.#listeners.get(message.moduleId)?.onPeerState(message);
    });
  }

  get peerId(): NodeId {
    return this.#options.peerId;
  }

  get hasSessionKeys(): boolean {
    return this.#keys !== null;
  }

  get isRevoked(): boolean {
    return this.#options.link.isRevoked === true;
  }

  /** A hosted mirror still needs this peer. */
  get isInUse(): boolean {
    return this.#versions.size > 0;
  }

  carries(moduleId: ModuleId): boolean {
    return this.#listeners.has(moduleId);
  }

  get heartbeats(): Heartbeats {
    return this.#options.heartbeats;
  }

  /** Applies a new configuration, in which the peer may have other addresses or a revoked key. */
  follow({ cluster, revokedKeys = [] }: Pick<NodeConfiguration, "cluster" | "revokedKeys">): void {
    const { peerId, link, heartbeats } = this.#options;
    this.#timers ??= newAgreement(cluster.timers);
    this.#updateTimerAgreement(cluster.timers);
    const known = cluster.nodes.find(({ id }) => id === peerId)?.addresses ?? {};
    const before = Object.entries(this.#peerAddresses);
    const next = before.map(
      ([network, previous]) => [network, known[network] ?? previous] as const,
    );
    const hasMoved = next.some(([network, host]) => this.#peerAddresses[network] !== host);
    this.#peerAddresses = Object.fromEntries(next);
    const hosts = Object.values(this.#peerAddresses);
    for (const keys of link.follow({ hosts, revokedKeys })) this.#applyKeys(keys);
    if (!hasMoved) return;
    heartbeats.movePeer(this.#peerAddresses);
    for (const [moduleId, port] of this.#peerPorts) {
      this.#listeners.get(moduleId)?.onPeerListens(this.#addresses(moduleId, port));
    }
  }

  join(moduleId: ModuleId, listener: PeerListener): void {
    this.#listeners.set(moduleId, listener);
    if (this.#timers !== null) listener.onTimers?.(this.#timers.active);
    listener.onPeerVersion?.(this.#peerVersions.get(moduleId) ?? "unknown");
    if (this.#keys !== null) listener.onSession(this.#keys);
    if (this.#view !== null) listener.onView(this.#view);
    const port = this.#peerPorts.get(moduleId);
    if (port !== undefined) listener.onPeerListens(this.#addresses(moduleId, port));
  }

  leave(moduleId: ModuleId): void {
    this.#listeners.delete(moduleId);
    this.#ports.delete(moduleId);
    this.owners.leave(moduleId);
    this.#versions.delete(moduleId);
  }

  /** Announces the version of a module. Call before `listens`. */
  runs(moduleId: ModuleId, version: RunningVersion): void {
    this.#versions.set(moduleId, version);
    this.#announce();
  }

  /** Announces the port on which this node's data thread of the module listens. */
  listens(moduleId: ModuleId, port: number): void {
    this.#ports.set(moduleId, port);
    this.#announce();
  }

  /** Where the peer's data thread of the module listens; empty until it has announced its port. */
  replicationAddresses(moduleId: ModuleId): readonly PeerAddress[] {
    const port = this.#peerPorts.get(moduleId);
    return port === undefined ? [] : this.#addresses(moduleId, port);
  }

  /** Heartbeat networks, for reports. */
  links(): readonly HeartbeatLink[] {
    const { peerId, nowBootMs, link } = this.#options;
    const { detectAfterMs } = this.#timers ? TIMER_PROFILES[this.#timers.active] : this.#options;
    const nowMs = nowBootMs();
    return (this.#view?.networks ?? []).map((network) => {
      const lastHeartbeatMs = network.lastHeardBootMs;
      const sinceHeartbeatMs =
        lastHeartbeatMs === null ? null : Math.max(0, Math.round(nowMs - lastHeartbeatMs));
      const awaitedMs = nowMs - Math.max(lastHeartbeatMs ?? 0, this.#sessionUpMs);
      const isBlocked = link.isUp && awaitedMs > Math.max(BLOCKED_AFTER_MS, detectAfterMs);
      return {
        peer: peerId,
        network: network.name,
        up: sinceHeartbeatMs !== null && sinceHeartbeatMs < detectAfterMs,
        roundTripMs: network.roundTripMs,
        lossRatio: network.lossRatio,
        lastHeardMs: sinceHeartbeatMs,
        ...(isBlocked ? { isBlocked } : {}),
      };
    });
  }

  /** Sets the listener that is called when a heartbeat network goes up or down. */
  onLinksChanged(listener: () => void): void {
    this.#onLinksChanged = listener;
  }

  #checkLinks(): void {
    if (this.#onLinksChanged === null) return;
    const states = this.links()
      .map(({ up, isBlocked }) => (isBlocked ? "blocked" : up))
      .join();
    if (states !== this.#linkStates) this.#onLinksChanged();
    this.#linkStates = states;
  }

  /** The peer, if any heartbeat network is up. */
  get heard(): readonly NodeId[] {
    return this.links().some((link) => link.up) ? [this.#options.peerId] : [];
  }

  async close(): Promise<void> {
    await this.#options.link.close();
    await this.#options.heartbeats.close();
  }

  #updateTimerAgreement(configured?: TimerProfile): void {
    const previous = this.#timers;
    if (previous === null) return;
    const nowMs = this.#options.nowBootMs();
    const sinceHeartbeatMs = nowMs - (this.#view?.lastHeardBootMs ?? Number.NEGATIVE_INFINITY);
    const desired = { ...previous, configured: configured ?? previous.configured };
    const next = stepAgreement(desired, this.#peerTimers, sinceHeartbeatMs, nowMs);
    this.#timers = next;
    if (next.pace !== previous.pace || next.active !== previous.active) {
      const { heartbeatMs } = TIMER_PROFILES[next.pace];
      this.heartbeats.setTimers?.(heartbeatMs, TIMER_PROFILES[next.active].hangAfterMs);
    }
    if (next.active !== previous.active) {
      for (const listener of this.#listeners.values()) listener.onTimers?.(next.active);
    }
    if (next.active !== previous.active || next.configured !== previous.configured)
      this.#announce();
  }

  #announce(): void {
    const versions =
      this.#versions.size === 0 ? {} : { versions: Object.fromEntries(this.#versions) };
    const { configured, active } = this.#timers ?? {};
    const timers = active === undefined ? {} : { timers: { configured, active } };
    this.#options.link.send(TOPIC, {
      ports: Object.fromEntries(this.#ports),
      ...versions,
      ...timers,
    });
  }

  #setPeerVersions(versions: Readonly<Record<ModuleId, RunningVersion>>): void {
    this.#peerVersions = new Map(Object.entries(versions));
    for (const [moduleId, listener] of this.#listeners) {
      listener.onPeerVersion?.(this.#peerVersions.get(moduleId) ?? "unknown");
    }
  }

  #onAnnouncement(body: unknown): void {
    const announcement = Announcement.safeParse(body).data;
    if (announcement === undefined) return;
    this.#setPeerVersions(announcement.versions ?? {});
    this.#peerTimers = announcement.timers ?? "unannounced";
    this.#updateTimerAgreement();
    for (const [moduleId, port] of Object.entries(announcement.ports)) {
      if (typeof port !== "number" || !Number.isInteger(port) || port < 1 || port > 65_535)
        continue;
      this.#peerPorts.set(moduleId, port);
      this.#listeners.get(moduleId)?.onPeerListens(this.#addresses(moduleId, port));
    }
  }

  #addresses(moduleId: ModuleId, port: number): readonly PeerAddress[] {
    const flow = this.#listeners.get(moduleId)?.flowNetwork;
    return Object.entries(this.#peerAddresses)
      .sort(([a], [b]) => Number(b === flow) - Number(a === flow))
      .map(([, host]) => ({ host, port }));
  }

  #applyKeys(keys: SessionKeys): void {
    this.#keys = keys;
    this.#options.heartbeats.addSession(keys);
    for (const listener of this.#listeners.values()) listener.onSession(keys);
  }
}
