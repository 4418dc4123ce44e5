/**
 * Notices that any unit has changed. systemd sends all its signals to each client of its private
 * socket (bus_foreach_bus() in src/core/dbus.c), so counting their arrivals needs no D-Bus parser.
 */
import { connect, type Socket } from "node:net";
import { systemctl } from "./tools.ts";

export const PRIVATE_SOCKET = "/run/systemd/private";
/** "30" is root's uid in hexadecimal ASCII. */
const GREETING = "\0AUTH EXTERNAL 30\r\n";
const RETRY_MS = 60_000;
const AGE_MS_MAX = 3_600_000;
/** Showing it makes systemd announce a new unit. */
const ABSENT_UNIT = "mirrorfarm-absent.service";

export class UnitChanges {
  readonly #open: () => Promise<Socket>;
  readonly #systemctl: (args: readonly string[]) => Promise<unknown>;
  #socket: Socket | null = null;
  #retryAtMs = 0;
  #count = 0;
  #hasSignals = false;
  #isClosed = false;

  /** Both functions reach the same systemd, which is the node's by default. */
  constructor(
    open = async (): Promise<Socket> => connect(PRIVATE_SOCKET).on("error", () => undefined),
    run = (args: readonly string[]): Promise<unknown> => systemctl.run(args),
  ) {
    this.#open = open;
    this.#systemctl = run;
  }

  /** Grows with each change. Null until a signal has proved that the connection delivers them. */
  get count(): number | null {
    if (performance.now() >= this.#retryAtMs) {
      this.#retryAtMs = Number.POSITIVE_INFINITY;
      this.#open().then(
        (socket) => this.#listen(socket),
        () => this.#onLost(),
      );
    }
    return this.#hasSignals ? this.#count : null;
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.destroy();
  }

  #onLost(): void {
    this.#hasSignals = false;
    if (!this.#isClosed) this.#retryAtMs = performance.now() + RETRY_MS;
  }

  #listen(socket: Socket): void {
    this.#socket = socket.unref();
    socket.on("error", () => undefined);
    socket.once("close", () => this.#onLost());
    socket.once("data", (reply: Buffer) => {
      if (!/^OK \w+\r\n$/.test(reply.toString("latin1"))) return void socket.destroy();
      socket.on("data", () => {
        this.#count += 1;
        this.#hasSignals = true;
      });
      const announce = async (): Promise<unknown> =>
        await this.#systemctl(["show", "-PId", ABSENT_UNIT]);
      socket.write("BEGIN\r\n", () => void announce().catch(() => undefined));
    });
    if (this.#isClosed) socket.destroy();
    else socket.write(GREETING);
  }
}

export const unitChanges = new UnitChanges();

/** Repeats a reading of systemd's state only after a change, and after `AGE_MS_MAX`. */
export class UnitCache<T> {
  readonly #changes: Pick<UnitChanges, "count">;
  readonly #known = new Map<string, { value: T; count: number; atMs: number }>();

  constructor(changes: Pick<UnitChanges, "count"> = unitChanges) {
    this.#changes = changes;
  }

  read(key: string, readNow: () => T): T {
    const [{ count }, atMs, known] = [this.#changes, performance.now(), this.#known.get(key)];
    if (known?.count === count && atMs - known.atMs < AGE_MS_MAX) return known.value;
    for (const [other, one] of this.#known) if (one.count !== count) this.#known.delete(other);
    this.#known.delete(key);
    const value = readNow();
    if (count !== null) this.#known.set(key, { value, count, atMs });
    if (value instanceof Promise) value.catch(() => this.#known.delete(key));
    return value;
  }

  /** For a change that systemd may not have noticed yet. */
  clear(): void {
    this.#known.clear();
  }
}
