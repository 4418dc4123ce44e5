import { randomBytes, randomInt, X509Certificate } from "node:crypto";
import { connect, type TLSSocket } from "node:tls";
import { newProblem, type Problem } from "#model/problems/problem.ts";
import type { ClusterId, NodeId } from "#model/shared/ids.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import type { SessionKeys } from "../../storage/engine-port.ts";
import { KnownKeys } from "./known-keys.ts";
import type {
  LinkIdentity,
  LinkMessage,
  PeerHello,
  PeerLink,
  PeerSettings,
  SessionUpListener,
} from "./link.ts";
import type { LinkListener, ListeningLink } from "./link-listener.ts";
import { LinkSession, refuseConnection } from "./link-session.ts";
import {
  certificateRefusal,
  isRevoked,
  KEY_REVOKED,
  namesNode,
  type RevokedKeys,
} from "./peer-certificate.ts";
import { KEY_BYTES, SESSION_ID_BYTES } from "./session-keys.ts";

const LINK_PROBLEM_CODES = ["peerLinkListen", "peerLinkUnreachable", "peerLinkTls"] as const;

const tlsProblem = (peerId: NodeId, cause: string): Problem =>
  newProblem("peerLinkTls", `TLS link to ${peerId} failed: ${cause}`);

/**
 * The link: one mutual-TLS 1.3 connection between two agents' main threads. It authenticates both
 * nodes, derives new keys for heartbeats and replication, and carries small messages. The node with
 * the lower ID connects and the other listens, so connections never race.
 */
const ALPN = "mirrorfarm-link/1";
const CONNECT_MS_MAX = 2_000;
/** The peer's kernel accepts the connection, but the handshake waits for its agent, which may be busy. */
const HANDSHAKE_MS_MAX = 10_000;
const BACKOFF_MS_FIRST = 100;
const BACKOFF_MS_MAX = 2_000;
/** Minimum interval between log lines about refused or failed connections. */
const ERROR_LOG_MS = 10_000;
/** The peer's current agent counts as alive if data arrived within this time. */
const ALIVE_MS = 1_500;

/** Heartbeats and replication each keep the keys of this many recent sessions. */
const SESSIONS_KEPT = 2;

const randomKeys = (peerId: NodeId): SessionKeys => ({
  sessionId: randomBytes(SESSION_ID_BYTES),
  peerId,
  heartbeatKey: randomBytes(KEY_BYTES),
  replicationKey: randomBytes(KEY_BYTES),
});

export type LinkOptions = {
  readonly clusterId: ClusterId;
  readonly peerId: NodeId;
  readonly self: PeerHello;
  readonly identity: LinkIdentity;
  /** Used if this node has the higher ID. */
  readonly listener: LinkListener;
  /** The peer's addresses, best first. Used if this node has the lower ID. */
  readonly peerHosts: readonly string[];
  readonly peerPort: number;
  readonly revokedKeys?: RevokedKeys;
  /** @default the keys that this link has seen */
  readonly knownKeys?: KnownKeys;
  /** Holds the last error while the link is down. */
  readonly problems?: Pick<ProblemList, "set" | "clear">;
  readonly log: (line: string) => void;
};

/** Starts the link, which retries listening and connecting with backoff. */
export async function startLink(options: LinkOptions): Promise<PeerLink> {
  const link = new TlsLink(options);
  await link.start();
  return link;
}

class TlsLink implements PeerLink {
  isRevoked = false;
  readonly #options: LinkOptions;
  readonly #messageListeners: ((message: LinkMessage) => void)[] = [];
  readonly #upListeners: SessionUpListener[] = [];
  readonly #downListeners: ((reason: string) => void)[] = [];
  readonly #duplicateListeners: ((refused: string, live: string) => void)[] = [];
  readonly #sockets = new Set<TLSSocket>();
  readonly #listening: ListeningLink = {
    isPeer: (certificate) => namesNode(certificate, this.#options),
    accept: (socket, certificate) => this.#beginSession(socket, certificate),
    onHandshakeError: (cause) =>
      this.#logError(`link to ${this.#options.peerId}: ${cause.message}`),
    onListenError: (cause, port) =>
      this.#fail(
        newProblem("peerLinkListen", `cannot listen for the peer link: ${cause.message}`, { port }),
      ),
    onListening: () => this.#options.problems?.clear("peerLinkListen"),
  };
  readonly #knownKeys: KnownKeys;
  #identity: LinkIdentity;
  #peer: PeerSettings;
  /** The peer's last certificate. It is kept because session keys outlive their connection. */
  #peerCertificatePem = "";
  /** Null while the link is down. */
  #session: LinkSession | null = null;
  #retry: NodeJS.Timeout | null = null;
  #attempt = 0;
  #errorLoggedAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#knownKeys = options.knownKeys ?? new KnownKeys(Date.now);
    this.#identity = options.identity;
    this.#peer = { hosts: options.peerHosts, revokedKeys: options.revokedKeys ?? [] };
  }

  get isUp(): boolean {
    return this.#session !== null;
  }

  async start(): Promise<void> {
    const { self, peerId, listener } = this.#options;
    if (self.nodeId < peerId) return this.#connect();
    this.replaceIdentity(this.#identity);
    await listener.add(this.#listening);
  }

  send(topic: string, body: unknown): boolean {
    return this.#session?.send(topic, body) ?? false;
  }

  onMessage(listener: (message: LinkMessage) => void): void {
    this.#messageListeners.push(listener);
  }

  onSessionUp(listener: SessionUpListener): void {
    this.#upListeners.push(listener);
  }

  onSessionDown(listener: (reason: string) => void): void {
    this.#downListeners.push(listener);
  }

  onDuplicatePeer(listener: (refused: string, live: string) => void): void {
    this.#duplicateListeners.push(listener);
  }

  follow(peer: PeerSettings): readonly SessionKeys[] {
    this.#peer = peer;
    const pem = this.#peerCertificatePem;
    if (pem === "" || !isRevoked(new X509Certificate(pem), peer.revokedKeys)) return [];
    this.#peerCertificatePem = "";
    this.#session?.end(KEY_REVOKED);
    return Array.from({ length: SESSIONS_KEPT }, () => randomKeys(this.#options.peerId));
  }

  replaceIdentity(identity: LinkIdentity): void {
    this.#identity = identity;
    this.#options.listener.configure({
      ...this.#credentials(),
      ALPNProtocols: [ALPN],
      handshakeTimeout: HANDSHAKE_MS_MAX,
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#retry !== null) clearTimeout(this.#retry);
    this.#options.listener.remove(this.#listening);
    this.#session?.end("the link is closing");
    for (const socket of this.#sockets) socket.destroy();
    for (const code of LINK_PROBLEM_CODES) this.#options.problems?.clear(code);
  }

  #credentials() {
    const { keyPem, certificatePem, caPem } = this.#identity;
    return { key: keyPem, cert: certificatePem, ca: caPem, minVersion: "TLSv1.3" } as const;
  }

  #connect(): void {
    if (this.#isClosed) return;
    const { peerPort: port, peerId } = this.#options;
    const { hosts } = this.#peer;
    const host = hosts[this.#attempt % hosts.length];
    this.#attempt += 1;
    if (host === undefined) return;
    const socket = connect({
      host,
      port,
      ...this.#credentials(),
      ALPNProtocols: [ALPN],
      servername: peerId,
      // #beginSession verifies the certificate, by the same rule on both sides.
      rejectUnauthorized: false,
    });
    this.#sockets.add(socket);
    const timeOut = () => socket.destroy(new Error(`connection to ${host}:${port} timed out`));
    let timer = setTimeout(timeOut, CONNECT_MS_MAX);
    socket.once("connect", () => {
      clearTimeout(timer);
      timer = setTimeout(timeOut, HANDSHAKE_MS_MAX);
    });
    let hasSession = false;
    socket.once("secureConnect", () => {
      clearTimeout(timer);
      hasSession = this.#beginSession(socket, socket.getPeerX509Certificate());
    });
    socket.on("error", (cause: NodeJS.ErrnoException) => {
      if (hasSession) return;
      const isTls = cause.code?.startsWith("ERR_SSL") === true;
      const { message } = cause;
      this.#fail(
        isTls
          ? tlsProblem(peerId, message)
          : newProblem("peerLinkUnreachable", `cannot connect to ${peerId}: ${message}`, {
              peerId,
              port,
            }),
      );
    });
    socket.once("close", () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
      if (!hasSession) this.#connectLater();
    });
  }

  #connectLater(): void {
    const { self, peerId } = this.#options;
    if (this.#isClosed || self.nodeId > peerId || this.#retry !== null) return;
    const ceilingMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_FIRST * 2 ** Math.min(this.#attempt, 10));
    // Jitter keeps nodes that were disconnected together from retrying together.
    const waitMs = randomInt(Math.ceil(ceilingMs / 2), ceilingMs + 1);
    this.#retry = setTimeout(() => {
      this.#retry = null;
      this.#connect();
    }, waitMs);
  }

  /** Call after the TLS handshake. Returns false if the connection is refused. */
  #beginSession(socket: TLSSocket, certificate: X509Certificate | undefined): boolean {
    const { peerId, self } = this.#options;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    const refusal = this.#refusal(certificate);
    if (refusal !== null || this.#isClosed) {
      if (refusal !== null) this.#fail(tlsProblem(peerId, refusal));
      socket.on("error", () => {});
      // A replaced primary with a standing vote serves until a voter informs it.
      if (refusal === KEY_REVOKED) refuseConnection(socket, refusal);
      else socket.destroy();
      return false;
    }
    const peer = { peerId, certificatePem: certificate?.toString() ?? "" };
    const session: LinkSession = new LinkSession(socket, self, peer, {
      onUp: (peer) => this.#onSessionUp(session, peer),
      onMessage: (message) => {
        if (session !== this.#session) return;
        for (const listener of this.#messageListeners) listener(message);
      },
      onEnd: (reason, refusal) => this.#onSessionEnd(session, reason, refusal),
    });
    return true;
  }

  #refusal(certificate: X509Certificate | undefined): string | null {
    if (certificate === undefined) return "no certificate presented";
    const { caPem } = this.#identity;
    const reason = certificateRefusal(certificate, caPem, this.#options, this.#peer.revokedKeys);
    if (reason !== null || this.#knownKeys.admit(this.#options.peerId, certificate)) return reason;
    return "the certificate has expired, and this node does not know its key";
  }

  #onSessionUp(session: LinkSession, peer: PeerHello): void {
    const previous = this.#session;
    const live = previous?.peer?.instanceId;
    if (previous !== null && live !== undefined && live !== peer.instanceId) {
      // Two agents with one identity mean a cloned machine. A restarted agent is not mistaken for a
      // clone, because the kernel closes the connections of a process that exits.
      if (performance.now() - previous.heardAtMs < ALIVE_MS) {
        session.refuse(`${peer.nodeId} already runs from instance ${live}`);
        for (const listener of this.#duplicateListeners) listener(peer.instanceId, live);
        return;
      }
    }
    this.#session = session;
    this.#peerCertificatePem = session.certificatePem;
    this.#attempt = 0;
    this.isRevoked = false;
    for (const code of LINK_PROBLEM_CODES) this.#options.problems?.clear(code);
    previous?.end("replaced by a newer connection");
    for (const listener of this.#upListeners) listener(session.keys, peer, session.certificatePem);
  }

  #onSessionEnd(session: LinkSession, reason: string, refusal?: string): void {
    if (session === this.#session) {
      this.#session = null;
      for (const listener of this.#downListeners) listener(reason);
    }
    this.isRevoked ||= refusal === KEY_REVOKED;
    if (refusal !== undefined || session.peer === null) {
      this.#fail(tlsProblem(this.#options.peerId, reason));
    }
    if (this.#session === null) this.#connectLater();
  }

  /** While a session is up, another connection's failure is only logged. */
  #fail(problem: Problem): void {
    if (this.#isClosed) return;
    this.#logError(problem.text);
    if (this.isUp) return;
    const { problems } = this.#options;
    for (const code of LINK_PROBLEM_CODES) if (code !== problem.code) problems?.clear(code);
    problems?.set(problem);
  }

  #logError(text: string): void {
    const nowMs = performance.now();
    if (nowMs - this.#errorLoggedAtMs < ERROR_LOG_MS) return;
    this.#errorLoggedAtMs = nowMs;
    this.#options.log(text);
  }
}
