import { heartbeatTimeoutMs } from "#model/quorum/node/facts.ts";
import type { PeerState } from "#model/quorum/peer-state.ts";
import { HOLDER_SHARE } from "#model/quorum/timers.ts";
import type { NodeConfig, NodeEvent } from "#model/quorum/types.ts";
import type { BootMs, UnixMs } from "#model/shared/ids.ts";
import type { HeartbeatView } from "../../../cluster/peer/heartbeats.ts";
import type { CountedLease, LeaseCell } from "../../../platform/lease-cell.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";

const UNLISTED_BEATS_MAX = 3;
/** How long after the loss of the peer a failover may be in progress. */
const RECENTLY_LOST_MS = 10_000;

export type PeerView = Omit<Extract<NodeEvent, { kind: "heartbeatViewChanged" }>, "kind">;

/** Derives the peer's liveness and its lease for one module from the heartbeat views. */
export class PeerWatch {
  readonly #quorum: NodeConfig;
  readonly #emit: (event: ModuleEvent) => void;
  readonly #cell: LeaseCell;
  #view: HeartbeatView | null = null;
  #isPeerReachable = false;
  #lostAtMs = Number.NEGATIVE_INFINITY;

  constructor(quorum: NodeConfig, emit: (event: ModuleEvent) => void, cell: LeaseCell) {
    this.#cell = cell;
    this.#quorum = quorum;
    this.#emit = emit;
  }

  onView(view: HeartbeatView): void {
    this.#view = view;
  }

  /** This node has stopped the module's heartbeats, because its data thread is stalled. */
  get hasStoppedHeartbeats(): boolean {
    return this.#view?.hungModules.includes(this.#quorum.moduleId) === true;
  }

  get hearsPeer(): boolean {
    return this.#isPeerReachable;
  }

  wasRecentlyLost(nowBootMs: BootMs): boolean {
    return !this.#isPeerReachable && nowBootMs - this.#lostAtMs < RECENTLY_LOST_MS;
  }

  currentView(nowBootMs: BootMs): PeerView {
    const { moduleId, peers } = this.#quorum;
    const lease = this.#view?.grants[moduleId];
    // The holder uses only part of each lease, so that it expires there before it does at the peer.
    const configuredUsableMs = this.#quorum.timers.peerLeaseMs * HOLDER_SHARE;
    const usableMs =
      lease?.sentAtBootMs === undefined
        ? configuredUsableMs
        : lease.untilBootMs - lease.sentAtBootMs;
    return {
      peer: peers[0],
      lastHeardMs: this.#lastHeardMs(nowBootMs),
      peerLeaseUntilMs: lease === undefined ? null : this.#leaseUntilMs(lease, usableMs, nowBootMs),
      peerLeaseEpoch: lease?.epoch ?? null,
      ...(Math.abs(usableMs - configuredUsableMs) < 1 ? {} : { usablePeerLeaseMs: usableMs }),
    };
  }

  /** Emits `peerLost` or `peerBack`. A failover's timeline starts at the last heartbeat. */
  emitChange(state: PeerState | null, nowBootMs: BootMs, nowUnixMs: UnixMs): void {
    const { peers, timers } = this.#quorum;
    const peer = peers[0];
    const lastHeartbeatMs = this.#lastHeardMs(nowBootMs);
    const sinceHeartbeatMs =
      lastHeartbeatMs === null ? Number.POSITIVE_INFINITY : nowBootMs - lastHeartbeatMs;
    const hearsPeer = sinceHeartbeatMs < heartbeatTimeoutMs(timers, state);
    if (hearsPeer === this.#isPeerReachable) return;
    this.#isPeerReachable = hearsPeer;
    if (hearsPeer) {
      const text = `receiving heartbeats from ${peer}`;
      this.#emit({ kind: "peerBack", severity: "S", text, data: { peer } });
      return;
    }
    this.#lostAtMs = nowBootMs;
    const lastHeardAtMs = Math.round(nowUnixMs - sinceHeartbeatMs);
    const silentMs = Math.round(sinceHeartbeatMs);
    const text = `${peer} is unreachable: no heartbeat for ${silentMs} ms`;
    this.#emit({ kind: "peerLost", severity: "C", text, data: { peer, lastHeardAtMs, silentMs } });
  }

  /** Views queue up while this thread stalls. The lease cell is then more current than a view. */
  #isStale(atMs: BootMs, nowBootMs: BootMs): boolean {
    return nowBootMs - atMs > this.#quorum.timers.detectAfterMs / 2;
  }

  #leaseUntilMs({ epoch, untilBootMs }: CountedLease, usableMs: number, nowBootMs: BootMs): BootMs {
    const sentMs = untilBootMs - usableMs;
    if (!this.#isStale(sentMs, nowBootMs)) return untilBootMs;
    const latestMs = this.#cell.peerLeaseUntilBootMs(epoch);
    // If the cell's lease is longer than the view's, its send time would seem to be in the future.
    return latestMs - usableMs > nowBootMs ? untilBootMs : Math.max(untilBootMs, latestMs);
  }

  /**
   * When the peer last sent a heartbeat for this module. A peer whose data thread is stalled omits
   * the module, and counts as lost even if its other modules are healthy. One omission proves
   * nothing: the modules may be spread over several heartbeats, and any of them may be lost.
   */
  #lastHeardMs(nowBootMs: BootMs): BootMs | null {
    const { moduleId, timers } = this.#quorum;
    const lastHeartbeatMs = this.#view?.lastHeardBootMs ?? null;
    const listedMs = this.#view?.lastListedBootMs[moduleId] ?? null;
    if (lastHeartbeatMs === null || listedMs === null) return listedMs;
    const isOmitted = lastHeartbeatMs - listedMs > UNLISTED_BEATS_MAX * timers.heartbeatMs;
    const lastMs = isOmitted ? listedMs : lastHeartbeatMs;
    return this.#isStale(lastMs, nowBootMs) ? Math.max(lastMs, this.#cell.peerHeardBootMs) : lastMs;
  }
}
