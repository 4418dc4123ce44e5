/**
 * A mirror module's *data process* holds its mounts, its data thread and the stream to the peer.
 * The agent makes all decisions, and sends them over a socket. If the agent crashes or is upgraded,
 * the data process keeps serving until its leases expire and then holds its replies, until the next
 * agent adopts it. The application sees no error.
 *
 * - host.ts, data-process-main.ts: the data process. It never decides which node is primary.
 * - remote-engine.ts: the agent's proxy for the engine in that process.
 * - survivor.ts: finds and validates the data processes that an earlier agent has left.
 *
 * Each message is one line of JSON. A data process can outlive the release that started it, so its
 * greeting names its protocol versions. The agent replaces an incompatible one.
 */

import type { ProtocolRange } from "#model/contract/agent/protocol.ts";
import type { LoneCopy } from "#model/quorum/divergence.ts";
import type {
  ArchiveOptions,
  EngineEvent,
  Opened,
  OpenOptions,
  PeerAddress,
  SessionKey,
  Standing,
} from "../engine-port.ts";

/** The data process inherits the shared memory as a descriptor instead. */
export type HostedOptions = Omit<OpenOptions, "leaseCell">;

/** A session key in base64. Only the socket's owner can connect, so it is not encrypted. */
export type KeyText = { readonly sessionId: string; readonly key: string; readonly peerId: string };

export type ToHost =
  | { readonly id: number; readonly call: "open"; readonly options: HostedOptions }
  | {
      readonly id: number;
      readonly call: "acknowledgeAlone" | "requirePeer" | "follow" | "refuseBelow" | "startResync";
      readonly epoch: number;
    }
  | {
      readonly id: number;
      readonly call: "serve";
      readonly epoch: number;
      readonly ackBy: "peer" | "none";
    }
  | {
      readonly id: number;
      readonly call: "startComparison";
      readonly epoch: number;
      readonly bytesPerSecond: number | null;
    }
  | { readonly id: number; readonly call: "drain" | "flush" | "metrics" | "cachedFiles" }
  /** `openSnapshot` and `closeSnapshot` of the engine. */
  | { readonly id: number; readonly call: "openView"; readonly isWatch?: boolean }
  | { readonly id: number; readonly call: "closeView"; readonly viewId: string }
  | { readonly id: number; readonly call: "archive"; readonly options: ArchiveOptions | null }
  | { readonly id: number; readonly call: "close"; readonly lazy: boolean }
  | { readonly call: "addSession"; readonly session: KeyText }
  | { readonly call: "dropSession"; readonly sessionId: string }
  | {
      readonly call: "setPeer";
      readonly addresses: readonly PeerAddress[];
      /** This node's changed address. */
      readonly listenHost?: string | undefined;
    }
  | {
      readonly call: "admitResync";
      readonly attachmentId: string;
      readonly isForeign: boolean;
    }
  | { readonly call: "setLoneCopy"; readonly copy: LoneCopy | null }
  | { readonly call: "cancelResync" | "cancelComparison" };

/** The first message to an agent that adopts the process. */
export type Hello = {
  readonly kind: "hello";
  /** The protocol versions that the data process supports. */
  readonly spoken: ProtocolRange;
  /** A data process of 0.6.0 adds `bindsTrees`, which is no option. */
  readonly options: HostedOptions & { readonly bindsTrees?: boolean };
  readonly opened: Opened;
  /** Its current role, epoch and peer state. */
  readonly standing: Standing;
};

export type FromHost =
  | Hello
  /** `text`: the engine's result, as JSON. */
  | { readonly kind: "reply"; readonly id: number; readonly text: string }
  /** A `notice` is a `copyNotice` event. It extends the timeouts of the pending calls. */
  | { readonly kind: "event" | "notice"; readonly event: EngineEvent };

export const keyText = ({ sessionId, replicationKey, peerId }: SessionKey): KeyText => ({
  sessionId: Buffer.from(sessionId).toString("base64"),
  key: Buffer.from(replicationKey).toString("base64"),
  peerId,
});

export const sessionKey = ({ sessionId, key, peerId }: KeyText): SessionKey => ({
  sessionId: Buffer.from(sessionId, "base64"),
  replicationKey: Buffer.from(key, "base64"),
  peerId,
});
