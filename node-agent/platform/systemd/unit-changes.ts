/**
 * Notices that any unit has changed. systemd sends all its signals to each client of its private
 * socket (bus_foreach_bus() in src/core/dbus.c), so counting their arrivals needs no D-Bus parser.
 */
import { connect, type Socket } from "node:net";
import { systemctl } from "./tools.ts";

const SOCKET = "/run/systemd/private";
/** "30" is root's uid in hexadecimal ASCII. */
const GREETING = "\0AUTH EXTERNAL 30\r\n";
const RETRY_MS = 60_000;
const AGE_MS_MAX = 3_600_000;
/** Showing it makes systemd announce a new unit. */
const ABSENT_UNIT = "mirrorfarm-absent.service";

export class UnitChanges {
  readonly #path: string;
  #socket: Socket | null = null;
  #retryAtMs = 0;
  #count = 0;
  #hasSignals = false;

  constructor(path = SOCKET) {
    this.#path = path;
  }

  /** Grows with each change. Null until a signal has proved that the connection delivers them. */
  get count(): number | null {
    if (this.#socket === null && performance.now() >= this.#retryAtMs) this.#connect();
    return this.#hasSignals ? this.#count : null;
  }

  #connect(): void {
    const socket = connect(this.#path).unref();
    this.#socket = socket;
    socket.on("error", () => undefined);
    socket.once("close", () => {
      this.#socket = null;
      this.#hasSignals = false;
      this.#retryAtMs = performance.now() + RETRY_MS;
    });
    socket.once("data", (reply: Buffer) => {
      if (!/^OK \w+\r\n$/.test(reply.toString("latin1"))) return void socket.destroy();
      socket.on("data", () => {
        this.#count += 1;
        this.#hasSignals = true;
      });
      socket.write("BEGIN\r\n", () => void systemctl.run(["show", "-PId", ABSENT_UNIT]));
    });
    socket.write(GREETING);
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
