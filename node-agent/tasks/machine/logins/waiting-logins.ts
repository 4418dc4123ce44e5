/**
 * The gate of the node's sshd connects to this socket, and continues when the connection closes. A
 * session therefore starts only after the node has repeated the machine's latest revocations.
 */
import { rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";

/** ssh-gate.sh has the same path. */
const SOCKET = "/run/mirrorfarm-logins.sock";
const SESSIONS_MAX = 256;
/** Longer than a session waits. */
const CHANGE_MS = 20_000;

export class WaitingLogins {
  readonly #onLogin: () => void;
  #changes: (readonly [credential: string, atMs: number])[] = [];
  #server: Server | null = null;
  readonly #waiting: Socket[] = [];

  constructor(onLogin: () => void) {
    this.#onLogin = onLogin;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Every user may connect, so nothing is read from a connection. */
  listen(): void {
    if (this.#server !== null) return;
    rmSync(SOCKET, { force: true });
    const server = createServer({ pauseOnConnect: true }, (socket) => {
      this.#waiting.push(socket.on("error", () => undefined));
      this.#onLogin();
    });
    server.maxConnections = SESSIONS_MAX;
    server.on("error", () => this.close()).unref();
    this.#server = server.listen({ path: SOCKET, writableAll: true });
  }

  close(): void {
    this.#server?.close();
    this.#server = null;
  }

  /** The gate refuses a session that was authenticated before such a change. */
  onChanged(credentials: readonly string[]): void {
    this.#changes.push(...credentials.map((one) => [one, Date.now()] as const));
  }

  /** Runs `pass`, and then admits the sessions that were waiting when it began. */
  async admitAfter(pass: (isAwaited: boolean) => Promise<void>): Promise<void> {
    const sockets = this.#waiting.splice(0);
    try {
      await pass(sockets.length > 0);
    } finally {
      this.#changes = this.#changes.filter(([, atMs]) => Date.now() < atMs + CHANGE_MS);
      const reply = JSON.stringify(this.#changes);
      for (const socket of sockets) socket.end(reply, () => socket.destroy());
    }
  }
}
