import type { Heartbeats, HeartbeatView } from "../../../cluster/peer/heartbeats.ts";
import type { PeerLink } from "../../../cluster/peer/link.ts";
import { Peering } from "../../../cluster/peer/peering.ts";

/** A peering with an unreachable peer. Records the fence targets that are sent to the guard. */
export class UnreachablePeering {
  readonly fenceTargets: unknown[] = [];
  readonly peering: Peering;
  /** The body of each topic's last message to the peer. */
  readonly lastSent = new Map<string, unknown>();
  /** Delivers a message as if the peer had sent it. */
  receive: Parameters<PeerLink["onMessage"]>[0] = () => undefined;
  #onView: (view: HeartbeatView) => void = () => undefined;

  constructor(nowBootMs: () => number) {
    this.peering = new Peering({
      peerId: "node2",
      peerAddresses: { default: "127.0.0.1" },
      detectAfterMs: 1_500,
      nowBootMs,
      link: this.#link(),
      heartbeats: this.#heartbeats(),
    });
  }

  /** Delivers a view, as the heartbeat thread does periodically. */
  tick(atBootMs: number): void {
    this.#onView({
      atBootMs,
      lastHeardBootMs: null,
      lastAnsweredBootMs: null,
      peerInstanceId: null,
      peerBootId: null,
      grants: {},
      networks: [],
      lastListedBootMs: {},
      dropped: { malformed: 0, unknownSession: 0, unauthentic: 0, replayed: 0 },
      hungModules: [],
      hasHungMainThread: false,
    });
  }

  #link(): PeerLink {
    return {
      isUp: false,
      onSessionUp: () => undefined,
      onSessionDown: () => undefined,
      onMessage: (listener) => {
        this.receive = listener;
      },
      onDuplicatePeer: () => undefined,
      send: (topic, body) => {
        this.lastSent.set(topic, body);
        return false;
      },
      replaceIdentity: () => undefined,
      follow: () => [],
      close: async () => undefined,
    };
  }

  #heartbeats(): Heartbeats {
    return {
      setModule: () => undefined,
      removeModule: () => undefined,
      publish: () => undefined,
      requestLease: () => undefined,
      setLeaseTerms: async () => ({ lastPromiseEndsBootMs: null, longestPromiseMs: 0 }),
      addSession: () => undefined,
      movePeer: () => undefined,
      guard: (_moduleId, targets) => this.fenceTargets.push(targets),
      onPeerState: () => undefined,
      onView: (listener) => {
        this.#onView = listener;
      },
      close: async () => undefined,
    };
  }
}
