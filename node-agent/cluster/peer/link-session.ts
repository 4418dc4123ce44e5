import type { TLSSocket } from "node:tls";
import * as z from "zod/mini";
import { isSupportedRelease, tooOldText } from "#model/contract/agent/capabilities.ts";
import {
  commonProtocol,
  incompatibilityText,
  SUPPORTED_PROTOCOLS,
} from "#model/contract/agent/protocol.ts";
import type { NodeId } from "#model/shared/ids.ts";
import type { Timer } from "../../platform/clock.ts";
import { every } from "../../platform/timers.ts";
import type { SessionKeys } from "../../storage/engine-port.ts";
import type { LinkMessage, PeerHello } from "./link.ts";
import { encodeFrame, FrameReader } from "./message-frames.ts";
import { EXPORTER_LABELS, KEY_BYTES, SESSION_ID_BYTES } from "./session-keys.ts";

/** Timeout from the TLS handshake to the peer's hello. */
const HELLO_MS_MAX = 5_000;
const PING_MS = 1_000;
/** A connection that receives nothing for this long has stalled, and is replaced. */
const RECEIVE_TIMEOUT_MS = 4_000;
/** Messages are rejected while more bytes than this are unsent. */
const BACKLOG_BYTES_MAX = 1_048_576;

const Token = z.string().check(z.minLength(1), z.maxLength(80));
/** Has this form in every release, because it negotiates the protocol. */
const Hello = z.object({
  kind: z.literal("hello"),
  /** The protocol versions that the sender supports. */
  spoken: z.object({ oldest: z.int(), newest: z.int() }),
  nodeId: Token,
  instanceId: Token,
  bootId: Token,
  agentVersion: Token,
});
const LinkFrame = z.discriminatedUnion("kind", [
  Hello,
  z.object({ kind: z.literal("ping") }),
  z.object({ kind: z.literal("refused"), reason: z.string().check(z.maxLength(300)) }),
  z.object({
    kind: z.literal("message"),
    topic: z.string().check(z.minLength(1), z.maxLength(80)),
    body: z.unknown(),
  }),
]);
type LinkFrame = z.infer<typeof LinkFrame>;

/** The peer that the TLS handshake has authenticated. */
export type AuthenticatedPeer = { readonly peerId: NodeId; readonly certificatePem: string };

/** `onEnd` is called exactly once, after all other calls. */
export type SessionListener = {
  onUp(peer: PeerHello): void;
  onMessage(message: LinkMessage): void;
  /** `refusal`: why the peer has refused this node, or why their protocols do not match. */
  onEnd(reason: string, refusal?: string): void;
};

/**
 * One TLS connection to the peer. It is up only once the peer's hello arrives: in TLS 1.3 the
 * client finishes its handshake before the server has verified the client's certificate
 * (RFC 8446 §4.4.2.4), so only an application message shows that both sides are authenticated.
 */
export class LinkSession {
  readonly keys: SessionKeys;
  readonly certificatePem: string;
  /** When data last arrived from the peer, by `performance.now`. */
  heardAtMs = performance.now();
  peer: PeerHello | null = null;
  readonly #socket: TLSSocket;
  readonly #listener: SessionListener;
  readonly #expectedPeer: NodeId;
  readonly #reader = new FrameReader();
  readonly #timer: Timer;
  #hasEnded = false;

  constructor(
    socket: TLSSocket,
    self: PeerHello,
    authenticated: AuthenticatedPeer,
    listener: SessionListener,
  ) {
    const { peerId, certificatePem } = authenticated;
    this.#socket = socket;
    this.#listener = listener;
    this.#expectedPeer = peerId;
    this.keys = exportKeys(socket, peerId);
    this.certificatePem = certificatePem;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("error", (cause) => this.end(cause.message));
    socket.on("close", () => this.end("the peer closed the connection"));
    this.#write({ kind: "hello", spoken: SUPPORTED_PROTOCOLS, ...self });
    const startedAtMs = performance.now();
    this.#timer = every(PING_MS, () => {
      const nowMs = performance.now();
      this.#write({ kind: "ping" });
      if (this.peer === null && nowMs - startedAtMs > HELLO_MS_MAX) this.end("handshake timed out");
      if (nowMs - this.heardAtMs > RECEIVE_TIMEOUT_MS) this.end("the connection stalled");
    });
  }

  send(topic: string, body: unknown): boolean {
    if (this.peer === null || this.#hasEnded) return false;
    if (this.#socket.writableLength > BACKLOG_BYTES_MAX) return false;
    return this.#write({ kind: "message", topic, body });
  }

  /** Sends the reason to the peer, then ends the session. */
  refuse(reason: string): void {
    this.#write({ kind: "refused", reason });
    this.#socket.end();
    this.end(reason);
  }

  end(reason: string, refusal?: string): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#timer?.cancel();
    // The delay lets a refusal be sent, without waiting on a stalled connection.
    setTimeout(() => this.#socket.destroy(), 100).unref();
    this.#listener.onEnd(reason, refusal);
  }

  #write(frame: LinkFrame): boolean {
    const bytes = encodeFrame(frame);
    if (bytes === null || this.#socket.destroyed || !this.#socket.writable) return false;
    this.#socket.write(bytes);
    return true;
  }

  #receive(chunk: Buffer): void {
    if (this.#hasEnded) return;
    this.heardAtMs = performance.now();
    const messages = this.#reader.read(chunk);
    for (const message of messages.ok ? messages.value : [null]) {
      const frame = LinkFrame.safeParse(message);
      const error = frame.success ? this.#errorOf(frame.data) : "malformed message";
      const refusal = frame.success ? refusalOf(frame.data) : null;
      if (error !== null) this.end(error);
      else if (refusal !== null) this.end(`refused: ${refusal}`, refusal);
      if (this.#hasEnded) return;
      if (frame.success) this.#handleFrame(frame.data);
    }
  }

  /** How this frame violates the protocol, or null. */
  #errorOf(frame: LinkFrame): string | null {
    if (frame.kind === "message" && this.peer === null)
      return "message received before the handshake";
    if (frame.kind !== "hello") return null;
    if (this.peer !== null) return "duplicate handshake";
    return frame.nodeId === this.#expectedPeer ? null : "unexpected node name in the handshake";
  }

  #handleFrame(frame: LinkFrame): void {
    if (frame.kind === "message") {
      this.#listener.onMessage({ topic: frame.topic, body: frame.body });
    } else if (frame.kind === "hello") {
      const { nodeId, instanceId, bootId, agentVersion } = frame;
      if (!isSupportedRelease(agentVersion)) {
        this.refuse(tooOldText(nodeId, agentVersion));
        return;
      }
      this.peer = { nodeId, instanceId, bootId, agentVersion };
      this.#listener.onUp(this.peer);
    }
  }
}

function refusalOf(frame: LinkFrame): string | null {
  if (frame.kind === "refused") return frame.reason;
  if (frame.kind !== "hello" || commonProtocol(frame.spoken) !== null) return null;
  // Both nodes detect the mismatch, so no refusal is sent.
  return incompatibilityText(`${frame.nodeId} (${frame.agentVersion})`, frame.spoken);
}

/** Ends a connection with a reason, without the greeting that would begin a session. */
export function refuseConnection(socket: TLSSocket, reason: string): void {
  const frame: LinkFrame = { kind: "refused", reason };
  socket.resume().end(encodeFrame(frame) ?? "");
  setTimeout(() => socket.destroy(), HELLO_MS_MAX).unref();
}

function exportKeys(socket: TLSSocket, peerId: NodeId): SessionKeys {
  // RFC 8446 §7.5: an absent context is the same as an empty one in TLS 1.3.
  const secret = (label: string, bytes: number): Buffer =>
    socket.exportKeyingMaterial(bytes, label, Buffer.alloc(0));
  return {
    sessionId: secret(EXPORTER_LABELS.sessionId, SESSION_ID_BYTES),
    heartbeatKey: secret(EXPORTER_LABELS.heartbeat, KEY_BYTES),
    replicationKey: secret(EXPORTER_LABELS.replication, KEY_BYTES),
    peerId,
  };
}
