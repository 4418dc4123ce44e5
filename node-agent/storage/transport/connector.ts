/** Tries the peer's addresses in turn, each with a timeout, until a handshake succeeds. */

import type { BootMs, ModuleId, NodeId } from "#model/shared/ids.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import { POLLIN, POLLOUT } from "../../platform/linux/poll.ts";
import type { Network } from "../../platform/linux/socket-port.ts";
import type { PeerAddress, SessionKey } from "../engine-port.ts";
import {
  connectionKeys,
  decodeServerHello,
  encodeClientHello,
  type Purpose,
  SERVER_HELLO_BYTES,
} from "./hello.ts";
import type { Established, Pollable } from "./pollable.ts";

/** Timeout for connecting to one address, including the handshake. */
const ATTEMPT_MS_MAX = 1000;
/** After a failed attempt, so that a refusing peer is not hammered. */
const PAUSE_MS = 50;
/** A broken stream can only be resumed within seconds, so the backoff begins after these. */
const QUICK_ATTEMPTS = 40;
const PAUSE_MS_MAX = 1000;

const { ETIMEDOUT, ECONNREFUSED, EHOSTUNREACH, ENETUNREACH } = ERRNO;
const UNREACHABLE: readonly number[] = [ETIMEDOUT, ECONNREFUSED, EHOSTUNREACH, ENETUNREACH];

/** `isUnreachable`: the network or a closed port is the cause, and not the handshake. */
export type ConnectFailure = { readonly reason: string; readonly isUnreachable: boolean };

export type ConnectorOptions = {
  readonly purpose: Purpose;
  readonly moduleId: ModuleId;
  readonly nodeId: NodeId;
  readonly userTimeoutMs: number;
  readonly network: Network;
  /** The earliest time of the first attempt. */
  readonly notBeforeMs?: BootMs;
  /** Called before each attempt, like `addresses`, because the result may change. */
  readonly session: () => SessionKey | null;
  readonly addresses: () => readonly PeerAddress[];
  readonly onConnected: (established: Established, address: PeerAddress) => void;
};

type Attempt = {
  readonly fd: number;
  readonly session: SessionKey;
  readonly address: PeerAddress;
  readonly hello: Buffer;
  readonly serverHello: Buffer;
  receivedBytes: number;
  isHelloSent: boolean;
  readonly deadlineMs: BootMs;
};

export class Connector implements Pollable {
  readonly #options: ConnectorOptions;
  #attempt: Attempt | null = null;
  #next = 0;
  #notBeforeMs: BootMs;
  #nowMs: BootMs = 0;
  #isDone = false;
  lastFailure: ConnectFailure = { reason: "no address of the peer is known", isUnreachable: false };

  constructor(options: ConnectorOptions) {
    this.#options = options;
    this.#notBeforeMs = options.notBeforeMs ?? 0;
  }

  get fd(): number {
    return this.#attempt?.fd ?? -1;
  }
  get events(): number {
    if (this.#attempt === null) return 0;
    return this.#attempt.isHelloSent ? POLLIN : POLLOUT;
  }

  tick(nowMs: BootMs): void {
    this.#nowMs = nowMs;
    if (this.#isDone) return;
    if (this.#attempt !== null && nowMs > this.#attempt.deadlineMs) this.#fail("timed out", true);
    if (this.#attempt === null && nowMs >= this.#notBeforeMs) this.#start();
  }

  onReady(): void {
    const attempt = this.#attempt;
    if (attempt === null) return;
    if (!attempt.isHelloSent) {
      this.#sendHello(attempt);
      return;
    }
    const rest = attempt.serverHello.subarray(attempt.receivedBytes);
    const received = this.#options.network.receive(attempt.fd, rest, rest.length);
    if (received === -ERRNO.EAGAIN || received === -ERRNO.EINTR) return;
    if (received <= 0) {
      if (received === 0) this.#fail("closed by the peer");
      else this.#failWithErrno(received);
      return;
    }
    attempt.receivedBytes += received;
    if (attempt.receivedBytes === attempt.serverHello.length) this.#finish(attempt);
  }

  close(): void {
    this.#isDone = true;
    if (this.#attempt !== null) this.#options.network.close(this.#attempt.fd);
    this.#attempt = null;
  }

  #start(): void {
    const { addresses, session, purpose, userTimeoutMs, network } = this.#options;
    const known = addresses();
    const address = known[this.#next % Math.max(known.length, 1)];
    const key = session();
    this.#next += 1;
    if (address === undefined) {
      this.#fail("no address of the peer is known");
      return;
    }
    if (key === null) {
      this.#fail("there is no session with the peer");
      return;
    }
    const fd = network.connectTo(address.host, address.port);
    if (fd < 0) {
      this.#failWithErrno(fd);
      return;
    }
    network.tune(fd, userTimeoutMs);
    this.#attempt = {
      fd,
      session: key,
      address,
      hello: encodeClientHello(purpose, key.sessionId, network.randomBytes(32)),
      serverHello: Buffer.alloc(SERVER_HELLO_BYTES),
      receivedBytes: 0,
      isHelloSent: false,
      deadlineMs: this.#nowMs + ATTEMPT_MS_MAX,
    };
  }

  #sendHello(attempt: Attempt): void {
    const { network } = this.#options;
    const error = network.connectError(attempt.fd);
    if (error < 0) {
      this.#failWithErrno(error);
      return;
    }
    if (network.send(attempt.fd, attempt.hello) !== attempt.hello.length) {
      this.#fail("cannot send");
      return;
    }
    attempt.isHelloSent = true;
  }

  #finish(attempt: Attempt): void {
    const decoded = decodeServerHello(attempt.serverHello);
    if (!decoded.ok) {
      this.#fail(decoded.error.kind);
      return;
    }
    const { moduleId, nodeId, network, onConnected } = this.#options;
    const context = {
      sessionKey: attempt.session.replicationKey,
      moduleId,
      clientId: nodeId,
      serverId: attempt.session.peerId,
    };
    const keys = connectionKeys(context, attempt.hello, attempt.serverHello);
    if (network.send(attempt.fd, keys.clientProof) !== keys.clientProof.length) {
      this.#fail("cannot send");
      return;
    }
    this.#attempt = null;
    this.#isDone = true;
    const { toServer: sendKey, toClient: receiveKey } = keys;
    const { capabilities } = decoded.value;
    onConnected({ fd: attempt.fd, sendKey, receiveKey, capabilities }, attempt.address);
  }

  #failWithErrno(result: number): void {
    this.#fail(errnoName(result), UNREACHABLE.includes(-result));
  }

  #fail(reason: string, isUnreachable = false): void {
    this.lastFailure = { reason, isUnreachable };
    if (this.#attempt !== null) this.#options.network.close(this.#attempt.fd);
    this.#attempt = null;
    const pauseMs = PAUSE_MS * 2 ** Math.max(0, this.#next - QUICK_ATTEMPTS);
    this.#notBeforeMs = this.#nowMs + Math.min(pauseMs, PAUSE_MS_MAX);
  }
}
