/** Bounds a listener's connections. At the limit, a new one replaces the least useful one. */

export interface Connection {
  readonly localAddress?: string | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export type RequestKind = "poll" | "other" | "vote";
/** `new` has sent no request yet, and may be about to send a vote. */
type Activity = RequestKind | "idle" | "new";
type Entry = {
  readonly key: string;
  readonly socket: Connection;
  activity: Activity;
  sinceMs: number;
};

/** A vote on a connection that has been silent for this long has already timed out. */
const SILENT_MS_MAX = 5_000;
/** A connection that has been idle for this long does not carry a node's reports. */
const IDLE_MS_MAX = 12_000;
/** From this many on, a new connection replaces an unused one, to save its 60 KiB. */
const MANY_CONNECTIONS = 2_000;
const EVICTION_ORDER: readonly Activity[] = ["poll", "other", "new", "vote"];

/** A request sees only the TLS socket, which has the addresses of the accepted one. */
const keyOf = ({ localAddress, remoteAddress, remotePort }: Connection): string =>
  [localAddress, remoteAddress, remotePort].join();

export class Connections {
  readonly limit: number;
  readonly #entries = new Map<string, Entry>();
  /** Oldest first. */
  readonly #byActivity: Readonly<Record<Activity, Set<Entry>>> = {
    idle: new Set(),
    poll: new Set(),
    other: new Set(),
    new: new Set(),
    vote: new Set(),
  };
  readonly #nowMs: () => number;
  #evictionCount = 0;

  constructor(limit: number, nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
    this.limit = limit;
  }

  get size(): number {
    return this.#entries.size;
  }

  takeEvictionCount(): number {
    const count = this.#evictionCount;
    this.#evictionCount = 0;
    return count;
  }

  accept(socket: Connection): void {
    const entry: Entry = {
      key: keyOf(socket),
      socket,
      activity: "new",
      sinceMs: this.#nowMs(),
    };
    // A reused port shows that its earlier connection is dead.
    this.#close(this.#entries.get(entry.key));
    if (this.size >= this.limit) this.#evict();
    else if (this.size >= MANY_CONNECTIONS) this.#close(this.#oldest("idle", IDLE_MS_MAX));
    this.#entries.set(entry.key, entry);
    this.#byActivity.new.add(entry);
    socket.once("close", () => this.#forget(entry));
  }

  /** Returns the function to call when the response has ended. */
  beginRequest(socket: Connection, kind: RequestKind): () => void {
    const entry = this.#entries.get(keyOf(socket));
    this.#move(entry, kind);
    return () => this.#move(entry, "idle");
  }

  #move(entry: Entry | undefined, activity: Activity): void {
    if (entry === undefined || !this.#byActivity[entry.activity].delete(entry)) return;
    entry.activity = activity;
    entry.sinceMs = this.#nowMs();
    this.#byActivity[activity].add(entry);
  }

  #evict(): void {
    this.#close(
      this.#oldest("new", SILENT_MS_MAX) ??
        this.#oldest("idle", IDLE_MS_MAX) ??
        // Nodes report in turn, so the oldest idle connection is the one that is needed next.
        [...this.#byActivity.idle].at(-1) ??
        EVICTION_ORDER.map((activity) => this.#oldest(activity, 0)).find(Boolean),
    );
    this.#evictionCount += 1;
  }

  #oldest(activity: Activity, ageMsMin: number): Entry | undefined {
    const [entry] = this.#byActivity[activity];
    return entry !== undefined && this.#nowMs() - entry.sinceMs >= ageMsMin ? entry : undefined;
  }

  #close(entry: Entry | undefined): void {
    if (entry === undefined) return;
    this.#forget(entry);
    entry.socket.destroy();
  }

  #forget(entry: Entry): void {
    if (this.#byActivity[entry.activity].delete(entry)) this.#entries.delete(entry.key);
  }
}
