import { createSocket, type Socket } from "node:dgram";
import { Backoff } from "../../platform/backoff.ts";
import type { NetworkEnds } from "./thread-messages.ts";
import { receiveDatagrams } from "./udp-probe.ts";

const BIND_RETRY_MS_FIRST = 250;
const BIND_RETRY_MS_MAX = 2_000;

/** Where one peer receives heartbeats on one network. */
export class Destination {
  readonly port: number;
  #address: string;
  /** Also sent to, until a datagram arrives from the peer's new address. */
  #previous: string | null = null;

  constructor(address: string, port: number) {
    this.#address = address;
    this.port = port;
  }

  get addresses(): readonly string[] {
    return this.#previous === null ? [this.#address] : [this.#address, this.#previous];
  }

  move(address = this.#address): void {
    const previous = this.#previous ?? this.#address;
    this.#address = address;
    this.#previous = previous === address ? null : previous;
  }

  heardFrom(address: string): void {
    if (address === this.#address) this.#previous = null;
  }
}

type LocalEnd = Pick<NetworkEnds, "name" | "localAddress" | "localPort">;

/**
 * One network's heartbeat socket, for all peers. Binding is retried: the interface may not be up yet.
 *
 * The two nodes learn of an address change at different times, and a gap in the heartbeats would
 * cause a failover. So each keeps the previous address in use beside the new one.
 */
export class NetworkSocket {
  readonly #ends: LocalEnd;
  readonly #onDatagram: (datagram: Buffer, from: string) => void;
  readonly #onFailure: (detail: string) => void;
  readonly #backoff = new Backoff(BIND_RETRY_MS_FIRST, BIND_RETRY_MS_MAX);
  #localAddress: string;
  #socket: Socket | null = null;
  /** Only receives. */
  #previousSocket: Socket | null = null;
  #retry: NodeJS.Timeout | undefined;
  #isBound = false;
  #hasReported = false;

  constructor(
    ends: LocalEnd,
    onDatagram: (datagram: Buffer, from: string) => void,
    onFailure: (detail: string) => void,
  ) {
    this.#ends = ends;
    this.#localAddress = ends.localAddress;
    this.#onDatagram = onDatagram;
    this.#onFailure = onFailure;
    this.#bind();
  }

  /** A send that fails (no route, full buffer) is a lost datagram; the next one follows soon. */
  send(datagram: Buffer, { addresses, port }: Destination): void {
    if (!this.#isBound) return;
    for (const address of addresses) this.#socket?.send(datagram, port, address, () => {});
  }

  moveLocal(addresses: Readonly<Record<string, string>>): void {
    const address = addresses[this.#ends.name];
    if (address === undefined || address === this.#localAddress) return;
    clearTimeout(this.#retry);
    this.#previousSocket?.close();
    this.#previousSocket = this.#socket;
    this.#localAddress = address;
    this.#bind();
  }

  close(): void {
    clearTimeout(this.#retry);
    this.#socket?.close();
    this.#previousSocket?.close();
    this.#socket = null;
    this.#previousSocket = null;
  }

  #bind(): void {
    const socket = createSocket(this.#localAddress.includes(":") ? "udp6" : "udp4");
    this.#socket = socket;
    this.#isBound = false;
    receiveDatagrams(socket, this.#onDatagram);
    socket.on("error", (cause) => {
      if (socket !== this.#socket) return;
      // Reported once: an interface that stays down would fill the log.
      if (!this.#hasReported) this.#onFailure(cause.message);
      this.#hasReported = true;
      this.#socket = null;
      socket.close();
      this.#retry = setTimeout(() => this.#bind(), this.#backoff.next()).unref();
    });
    socket.bind(this.#ends.localPort, this.#localAddress, () => {
      if (socket !== this.#socket) return;
      this.#isBound = true;
      this.#hasReported = false;
      this.#backoff.reset();
    });
  }
}
