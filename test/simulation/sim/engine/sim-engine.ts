import type { LoneCopy } from "#model/quorum/divergence.ts";
import type { Epoch } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { LeaseCell } from "../../../../node-agent/platform/lease-cell.ts";
import type {
  Command,
  CommandResult,
  ToDataThread,
} from "../../../../node-agent/storage/engine/loop-messages.ts";
import type {
  EngineError,
  EngineEvent,
  EngineMetrics,
  MountedSnapshot,
  Opened,
  OpenOptions,
  PeerAddress,
  ReplicationEngine,
  SessionKey,
} from "../../../../node-agent/storage/engine-port.ts";
import { DataLoop, type LoopHost } from "./data-loop.ts";
import { INCOMPLETE, JOINED } from "./resync-run.ts";
import type { SimServer } from "./sim-server.ts";

export type EngineHost = LoopHost & {
  readonly onOpened: (engine: SimEngine) => void;
  readonly onClosed: (engine: SimEngine) => void;
};

const COMMAND_MS_MAX = 90_000;
const OPEN_MS = 20;
const CLOSED: EngineError = { kind: "wrongState", detail: "the engine is not open" };

/**
 * The replication engine of a simulated node. It replaces the mounts and the thread of
 * local-engine.ts with a loop of clock tasks (data-loop.ts).
 */
export class SimEngine implements ReplicationEngine {
  readonly host: EngineHost;
  readonly #loop: DataLoop;
  readonly #listeners: ((event: EngineEvent) => void)[] = [];
  readonly #sessions: SessionKey[] = [];
  readonly #waiting = new Map<
    number,
    { readonly settle: (result: CommandResult) => void; cancel: () => void }
  >();
  #addresses: readonly PeerAddress[] = [];
  #isUsed = false;
  #hasBacklog = false;
  #role: "primary" | "secondary" = "secondary";
  #calls = 0;
  #idle: { readonly calls: number; readonly metrics: EngineMetrics } | null = null;
  #nextId = 1;
  #isClosed = false;
  #epoch: Epoch = 0;
  /** The data loop has confirmed that it rejects all epochs below this one. */
  minAcceptedEpoch: Epoch = 0;
  /** Whether acknowledgements need the peer, according to the last command. */
  requiresPeer = true;

  constructor(host: EngineHost) {
    this.host = host;
    this.#loop = new DataLoop({
      host,
      epoch: () => this.#epoch,
      emit: (event) => this.#emit(event),
      reply: (id, result) => this.#settle(id, result),
    });
  }

  get isPrimary(): boolean {
    return this.#role === "primary" && !this.#isClosed;
  }

  get cell(): LeaseCell | null {
    return this.#loop.cell;
  }

  get server(): SimServer | null {
    return this.#loop.server;
  }

  async open(options: OpenOptions): Promise<Result<Opened, EngineError>> {
    if (this.#isUsed) return err({ kind: "wrongState", detail: "an engine is opened once" });
    this.#isUsed = true;
    this.#hasBacklog = (options.syncMode ?? "write") !== "write";
    await this.#sleep(OPEN_MS);
    const { disk } = this.host;
    if (disk.faults.dataError === "EIO") {
      return err({ kind: "mountFailed", path: options.trees[0]?.path ?? "", detail: "EIO" });
    }
    const port = this.#loop.start(options);
    for (const session of this.#sessions) this.#post({ kind: "addSession", session });
    this.#post({ kind: "setPeer", addresses: this.#addresses });
    this.host.onOpened(this);
    const dataIsComplete = !disk.markers.has(INCOMPLETE);
    return ok({
      port,
      dataIsComplete,
      dataIsEmpty: disk.tree.isEmpty,
      uncovered: disk.isEdited ? "changed" : "unchanged",
    });
  }

  addSession(session: SessionKey): void {
    this.#sessions.push(session);
    this.#post({ kind: "addSession", session });
  }

  dropSession(sessionId: Uint8Array): void {
    this.#post({ kind: "dropSession", sessionId });
  }

  setPeer(addresses: readonly PeerAddress[]): void {
    this.#addresses = addresses;
    this.#post({ kind: "setPeer", addresses });
  }

  setLoneCopy(copy: LoneCopy | null): void {
    const { disk, lifetime } = this.host;
    const isOpen = lifetime.isAlive && this.#loop.isRunning && !this.#isClosed;
    if (isOpen && disk.faults.dataError === null) disk.loneCopy = copy;
  }

  async serve(options: {
    readonly epoch: Epoch;
    readonly ackBy: "peer" | "none";
  }): Promise<Result<void, EngineError>> {
    this.host.disk.checkpoint = null;
    this.cell?.serve(options.epoch);
    this.requiresPeer = options.ackBy === "peer";
    const done = await this.#execute({ kind: "serve", ...options });
    if (done.ok) {
      this.#role = "primary";
      this.#epoch = options.epoch;
    }
    return done;
  }

  acknowledgeAlone(epoch: Epoch): Promise<Result<void, EngineError>> {
    this.requiresPeer = false;
    return this.#execute({ kind: "acknowledgeAlone", epoch });
  }

  requirePeer(epoch: Epoch): Promise<Result<void, EngineError>> {
    this.requiresPeer = true;
    return this.#execute({ kind: "requirePeer", epoch });
  }

  follow(options: { readonly epoch: Epoch }): Promise<Result<void, EngineError>> {
    return this.#bind({ kind: "follow", ...options });
  }

  refuseBelow(epoch: Epoch): Promise<Result<void, EngineError>> {
    return this.#bind({ kind: "refuseBelow", epoch });
  }

  async #bind(command: Extract<Command, { readonly epoch: Epoch }>) {
    const done = await this.#execute(command);
    if (done.ok) this.minAcceptedEpoch = Math.max(this.minAcceptedEpoch, command.epoch);
    return done;
  }

  async drain(): Promise<Result<{ readonly appliedSequence: number }, EngineError>> {
    const done = await this.#command({ kind: "drain" });
    if (!done.ok) return done;
    return ok({ appliedSequence: typeof done.value === "number" ? done.value : 0 });
  }

  admitResync(attachmentId: string, isForeign: boolean): void {
    if (isForeign) this.host.disk.setMarker(JOINED, false);
    this.#post({ kind: "admitResync", attachmentId });
  }

  async flush(): Promise<Result<void, EngineError>> {
    const done = await this.#execute({ kind: "flush" });
    if (done.ok && this.server !== null) this.host.onFlushed(this.server);
    return done;
  }

  fence(): void {
    this.cell?.fence();
  }

  thaw(): void {
    this.cell?.thaw();
  }

  startResync(options: { readonly epoch: Epoch }): Promise<Result<void, EngineError>> {
    return this.#execute({ kind: "startResync", ...options });
  }

  cancelResync(): void {
    this.#post({ kind: "cancelResync" });
  }

  /** Not simulated, because the checkers compare the copies directly. */
  async startComparison(): Promise<Result<void, EngineError>> {
    return err({ kind: "wrongState", detail: "comparisons are not simulated" });
  }

  cancelComparison(): void {}

  openSnapshot(): Promise<Result<MountedSnapshot, string>> {
    return Promise.resolve(err("views are not simulated"));
  }

  archive(): Promise<null> {
    return Promise.resolve(null);
  }

  closeSnapshot(_snapshotId: string): Promise<Result<void, string>> {
    return Promise.resolve(err("no view is open"));
  }

  cachedFiles(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }

  async metrics(): Promise<EngineMetrics | null> {
    const calls = this.#calls;
    // Polling an idle engine must not count as work, or the world would never become idle.
    if (this.#idle?.calls === calls) return this.#idle.metrics;
    const done = await this.#command({ kind: "metrics" });
    const metrics = done.ok ? done.value : undefined;
    if (typeof metrics !== "object" || !("bytesSent" in metrics)) return null;
    const isIdle = metrics.requestsPending === 0 && this.server?.readiness() === 0;
    this.#idle = isIdle ? { calls, metrics } : null;
    return metrics;
  }

  async close(options: { readonly lazy: boolean }): Promise<void> {
    if (!this.#loop.isRunning || this.#isClosed) return;
    if (!options.lazy) await this.#sleep(10);
    this.cell?.serve(null);
    if (!options.lazy && this.#hasBacklog) {
      await Promise.race([this.#command({ kind: "sendRest" }), this.#sleep(5000)]);
    }
    await Promise.race([this.#command({ kind: "close" }), this.#sleep(5000)]);
    this.#end();
  }

  onEvent(listener: (event: EngineEvent) => void): void {
    this.#listeners.push(listener);
  }

  detachMount(): void {
    this.#loop.detachMount();
  }

  wake(): void {
    this.#calls += 1;
    this.#loop.wake();
  }

  #end(): void {
    this.#isClosed = true;
    this.#loop.end();
    this.host.onClosed(this);
    for (const { settle, cancel } of this.#waiting.values()) {
      cancel();
      settle(err({ kind: "threadFailed", detail: "closed" }));
    }
    this.#waiting.clear();
  }

  #post(message: ToDataThread): void {
    if (this.#loop.isRunning || this.#isUsed) this.#loop.post(message);
  }

  async #execute(command: Command): Promise<Result<void, EngineError>> {
    const done = await this.#command(command);
    return done.ok ? ok(undefined) : done;
  }

  #command(command: Command): Promise<CommandResult> {
    if (!this.#loop.isRunning) return Promise.resolve(err(CLOSED));
    const id = this.#nextId;
    this.#nextId += 1;
    const { promise, resolve } = Promise.withResolvers<CommandResult>();
    const { machine, lifetime } = this.host;
    const cancel = machine.after(lifetime, "main", "work", COMMAND_MS_MAX, () => {
      const detail = `${command.kind} was not answered`;
      this.#settle(id, err({ kind: "threadFailed", detail }));
    });
    this.#waiting.set(id, { settle: resolve, cancel });
    this.#post({ kind: "command", id, command });
    return promise;
  }

  #settle(id: number, result: CommandResult): void {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    waiting?.cancel();
    waiting?.settle(result);
  }

  #emit(event: EngineEvent): void {
    if (event.kind === "attached" && this.isPrimary) this.host.disk.setMarker(JOINED, true);
    for (const listener of this.#listeners) listener(event);
  }

  #sleep(delayMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.host.machine.after(this.host.lifetime, "main", "work", delayMs, resolve);
    return promise;
  }
}
