/**
 * Accepts connections on the replication port, and hands over those that prove a session key.
 * Pending handshakes are bounded in number and time.
 */

import { timingSafeEqual } from "node:crypto";
import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { POLLIN } from "../../platform/linux/poll.ts";
import type { Network } from "../../platform/linux/socket-port.ts";
import {
  CLIENT_HELLO_BYTES,
  CLIENT_PROOF_BYTES,
  type ConnectionKeys,
  commonVersion,
  connectionKeys,
  decodeClientHello,
  encodeRefusal,
  encodeServerHello,
  type Purpose,
} from "./hello.ts";
import type { Established, Pollable } from "./pollable.ts";
import type { Sessions } from "./sessions.ts";

/** Limit on pending handshakes. A further connection evicts the oldest. */
const HALF_OPEN_MAX = 8;
const HELLO_MS_MAX = 3000;
const ACCEPTS_PER_TURN_MAX = 16;

export type AcceptorOptions = {
  readonly listener: number;
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly sessions: Sessions;
  readonly userTimeoutMs: number;
  readonly network: Network;
  readonly onAccepted: (purpose: Purpose, established: Established) => void;
};

export class Acceptor implements Pollable {
  readonly fd: number;
  readonly events = POLLIN;
  readonly #options: AcceptorOptions;
  readonly #halfOpen = new Set<HalfOpen>();
  readonly #listenerOnly: readonly Pollable[] = [this];
  #nowMs: BootMs = 0;

  constructor(options: AcceptorOptions) {
    this.fd = options.listener;
    this.#options = options;
  }

  get pollables(): readonly Pollable[] {
    return this.#halfOpen.size === 0 ? this.#listenerOnly : [this, ...this.#halfOpen];
  }

  onReady(): void {
    for (let count = 0; count < ACCEPTS_PER_TURN_MAX; count += 1) {
      const { network, userTimeoutMs } = this.#options;
      const fd = network.acceptFrom(this.fd);
      if (fd < 0) return;
      network.tune(fd, userTimeoutMs);
      const deadlineMs = this.#nowMs + HELLO_MS_MAX;
      const onMessage: OnMessage = (connection, message) => this.#onMessage(connection, message);
      this.#halfOpen.add(new HalfOpen(network, fd, deadlineMs, onMessage));
      if (this.#halfOpen.size > HALF_OPEN_MAX) {
        for (const oldest of this.#halfOpen) {
          this.#drop(oldest);
          break;
        }
      }
    }
  }

  tick(nowMs: BootMs): void {
    this.#nowMs = nowMs;
    for (const connection of this.#halfOpen) {
      if (nowMs > connection.deadlineMs) this.#drop(connection);
    }
  }

  close(): void {
    for (const connection of this.#halfOpen) this.#drop(connection);
    this.#options.network.close(this.fd);
  }

  #drop(connection: HalfOpen): void {
    this.#halfOpen.delete(connection);
    connection.close();
  }

  /** Handles a complete handshake message, or (null) the end of the connection. */
  #onMessage(connection: HalfOpen, bytes: Buffer | null): void {
    if (bytes === null) this.#drop(connection);
    else if (connection.negotiated === null) this.#onHello(connection, bytes);
    else this.#onProof(connection, connection.negotiated, bytes);
  }

  #onHello(connection: HalfOpen, bytes: Buffer): void {
    const decoded = decodeClientHello(bytes);
    if (!decoded.ok) {
      this.#drop(connection);
      return;
    }
    const { moduleId, nodeId, sessions, network } = this.#options;
    const hello = decoded.value;
    const session = sessions.find(hello.sessionId);
    const version = commonVersion(hello);
    if (session === null || version === null) {
      network.send(
        connection.fd,
        encodeRefusal(session === null ? "unknownSession" : "noCommonVersion"),
      );
      this.#drop(connection);
      return;
    }
    const { capabilities } = hello;
    const serverHello = encodeServerHello(version, capabilities, network.randomBytes(32));
    // A new socket's buffer always holds these 44 bytes, so a short send is a failure.
    if (network.send(connection.fd, serverHello) !== serverHello.length) {
      this.#drop(connection);
      return;
    }
    const context = {
      sessionKey: session.replicationKey,
      moduleId,
      clientId: session.peerId,
      serverId: nodeId,
    };
    connection.expectProof({
      purpose: hello.purpose,
      capabilities,
      keys: connectionKeys(context, bytes, serverHello),
    });
  }

  #onProof(connection: HalfOpen, negotiated: Negotiated, proof: Buffer): void {
    const { keys, purpose, capabilities } = negotiated;
    if (!timingSafeEqual(proof, keys.clientProof)) {
      this.#drop(connection);
      return;
    }
    this.#halfOpen.delete(connection);
    const { toClient: sendKey, toServer: receiveKey } = keys;
    this.#options.onAccepted(purpose, { fd: connection.fd, sendKey, receiveKey, capabilities });
  }
}

/** The result of the hellos, which is used once the client's proof is verified. */
type Negotiated = {
  readonly purpose: Purpose;
  readonly capabilities: Established["capabilities"];
  readonly keys: ConnectionKeys;
};
type OnMessage = (connection: HalfOpen, message: Buffer | null) => void;

/** An accepted connection whose handshake is incomplete. */
class HalfOpen implements Pollable {
  fd: number;
  readonly events = POLLIN;
  readonly deadlineMs: BootMs;
  readonly #network: Network;
  negotiated: Negotiated | null = null;
  #message = Buffer.alloc(CLIENT_HELLO_BYTES);
  readonly #onMessage: OnMessage;
  #length = 0;

  constructor(network: Network, fd: number, deadlineMs: BootMs, onMessage: OnMessage) {
    this.#network = network;
    this.fd = fd;
    this.deadlineMs = deadlineMs;
    this.#onMessage = onMessage;
  }

  expectProof(negotiated: Negotiated): void {
    this.negotiated = negotiated;
    this.#message = Buffer.alloc(CLIENT_PROOF_BYTES);
    this.#length = 0;
  }

  /** Clears `fd`, because another connection may reuse the number in the same loop iteration. */
  close(): void {
    this.#network.close(this.fd);
    this.fd = -1;
  }

  onReady(): void {
    if (this.fd < 0) return;
    // Read only this message: the bytes after the proof belong to the encrypted stream.
    const rest = this.#message.subarray(this.#length);
    const received = this.#network.receive(this.fd, rest, rest.length);
    if (received === -ERRNO.EAGAIN || received === -ERRNO.EINTR) return;
    if (received <= 0) {
      this.#onMessage(this, null);
      return;
    }
    this.#length += received;
    if (this.#length === this.#message.length) this.#onMessage(this, this.#message);
  }
}
