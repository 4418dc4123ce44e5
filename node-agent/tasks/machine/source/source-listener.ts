/**
 * Accepts the connection of a server that moves into this node. The server dials, because its firewall
 * may admit nothing. Whichever process needs it listens, and the server dials again after each.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { SOURCE_PORT } from "#model/machine/adoption/source-watch.ts";
import type { FileReader } from "../copier/file-reader.ts";
import type { FileWriter } from "../copier/file-writer.ts";
import { Calls } from "./calls.ts";
import type { MovingServer } from "./moving-server.ts";
import { keyOf, type Pairing, TLS_SETTINGS } from "./pairing.ts";
import { sendSignal } from "./signals.ts";
import type { Source } from "./source.ts";

const TLS_HANDSHAKE = 0x16;
const CONNECTIONS_MAX = 16;
const GREETING_MS_MAX = 30_000;
const POLL_MS = 100;

export class SourceAbsent extends Error {}

export class SourceListener {
  readonly pairing: Pairing;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #calls: Calls | null = null;

  /** `onRequest` answers a connection that begins with a line of text. */
  constructor(pairing: Pairing, onRequest?: (word: string, socket: Socket) => void) {
    this.pairing = pairing;
    const settings = { ...TLS_SETTINGS, pskCallback: () => keyOf(pairing) };
    const secure = createTlsServer({ ...settings, handshakeTimeout: GREETING_MS_MAX }, (socket) => {
      this.#calls?.close();
      this.#calls = new Calls(socket, pairing.address);
    });
    this.#server = createServer({ noDelay: true }, (socket) => {
      this.#sockets.add(socket);
      socket.on("close", () => this.#sockets.delete(socket)).on("error", () => undefined);
      socket.setTimeout(GREETING_MS_MAX, () => socket.destroy());
      socket.once("data", (first: Buffer) => {
        socket.pause();
        if (first[0] === TLS_HANDSHAKE) {
          socket.setTimeout(0).unshift(first);
          secure.emit("connection", socket);
        } else if (onRequest === undefined) socket.destroy();
        else onRequest(first.toString("latin1").trim(), socket);
      });
    });
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** Returns the port. */
  async listen(port = SOURCE_PORT, host = "0.0.0.0"): Promise<number> {
    await once(this.#server.listen(port, host), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close();
    this.#calls?.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Null while the server is not connected. */
  get source(): Source | null {
    const calls = this.#calls;
    if (calls?.isOpen !== true) return null;
    const system = calls.remote<MovingServer>("system");
    const [reader, writer] = [
      calls.remote<FileReader>("reader"),
      calls.remote<FileWriter>("writer"),
    ];
    return { system, reader, writer, server: system, close: () => this.close() };
  }

  /** A server that has released its address takes it back for this. */
  async awaitSource(limitMs: number): Promise<Source> {
    for (
      const endMs = performance.now() + limitMs;
      performance.now() < endMs;
      await sleep(POLL_MS)
    ) {
      const { source } = this;
      if (source !== null) return source;
      sendSignal(this.pairing, "return");
    }
    this.close();
    throw new SourceAbsent(`${this.pairing.address} does not answer`);
  }
}
