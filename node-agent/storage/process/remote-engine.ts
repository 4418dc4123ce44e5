import { spawn } from "node:child_process";
import { Socket } from "node:net";
import { join } from "node:path";
import type { LoneCopy } from "#model/quorum/divergence.ts";
import { assert } from "#model/shared/assert.ts";
import type { Epoch } from "#model/shared/ids.ts";
import { err, type Result } from "#model/shared/result.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { startAsIoFlusher } from "../../platform/linux/io-flusher.ts";
import type { ModuleMemory } from "../../platform/module-memory.ts";
import { type RunningTimeout, runningTimeout } from "../../platform/running-timeout.ts";
import type {
  ArchiveOptions,
  ArchiveState,
  EngineError,
  EngineEvent,
  EngineMetrics,
  MountedSnapshot,
  Opened,
  OpenOptions,
  PeerAddress,
  ReplicationEngine,
  SessionKey,
} from "../engine-port.ts";
import { Lines } from "./lines.ts";
import { endOf } from "./process-end.ts";
import { type FromHost, type HostedOptions, keyText, type ToHost } from "./protocol.ts";

/** Added to the data process's own command timeout (data-thread-handle.ts), which expires first. */
const RESPONSE_MARGIN_MS = 5_000;
const METRICS_MS_MAX = 2_000;
const AGENT_DESCRIPTOR = 4;
const MAIN = join(import.meta.dirname, "data-process-main.ts");
/** Agents of every release, bundled or not, find a data process by this word before its socket. */
export const PROCESS_MARKER = "data-process-main.ts"; // verbatim
export const SOCKET_NAME = "data.sock";

const PROCESS_EXITED: EngineError = { kind: "threadFailed", detail: "the data process has exited" };

export type DataLink = { readonly lines: Lines<FromHost>; readonly processId: number };

type PendingCall = {
  readonly settle: (text: string | null) => void;
  readonly timer: RunningTimeout;
};
type Without<T, K extends PropertyKey> = T extends unknown ? Omit<T, K> : never;
type Call = Without<Extract<ToHost, { readonly id: number }>, "id">;

/** A `ReplicationEngine` that forwards its calls to the module's data process. */
export class RemoteEngine implements ReplicationEngine {
  /** Called with the id of each started or adopted data process, which a fence must not stop. */
  readonly #onProcess: (processId: number) => void;
  readonly #listeners: ((event: EngineEvent) => void)[] = [];
  readonly #pendingCalls = new Map<number, PendingCall>();
  /** Sessions and addresses are buffered until the process has started. */
  #sessions: SessionKey[] = [];
  #addresses: readonly PeerAddress[] = [];
  #listenHost: string | undefined;
  #link: DataLink | null = null;
  #cell: LeaseCell | null = null;
  #nextId = 1;
  #isClosing = false;

  constructor(onProcess: (processId: number) => void) {
    this.#onProcess = onProcess;
  }

  /** Adopts a data process that an earlier agent started. */
  static takeOver(link: DataLink, memory: ModuleMemory): RemoteEngine {
    const engine = new RemoteEngine(() => undefined);
    engine.#use(link, memory);
    return engine;
  }

  async open({ leaseCell, ...options }: OpenOptions): Promise<Result<Opened, EngineError>> {
    if (this.#link !== null || this.#isClosing) {
      return err({ kind: "wrongState", detail: "the replication engine was already opened" });
    }
    const link = spawnDataProcess(join(options.stateDirectory, SOCKET_NAME), leaseCell);
    if (link === null)
      return err({ kind: "threadFailed", detail: "the data process did not start" });
    this.#use(link, leaseCell);
    for (const session of this.#sessions) this.addSession(session);
    this.setPeer(this.#addresses);
    const opened = await this.#open(options);
    if (!opened.ok) await this.close({ lazy: true });
    return opened;
  }

  async #open(options: HostedOptions): Promise<Result<Opened, EngineError>> {
    return await this.#request<Result<Opened, EngineError>>(
      { call: "open", options },
      err(PROCESS_EXITED),
    );
  }

  addSession(session: SessionKey): void {
    if (this.#link === null) this.#sessions.push(session);
    else this.#post({ call: "addSession", session: keyText(session) });
  }

  dropSession(sessionId: Uint8Array): void {
    const id = Buffer.from(sessionId);
    this.#sessions = this.#sessions.filter((session) => !id.equals(session.sessionId));
    this.#post({ call: "dropSession", sessionId: id.toString("base64") });
  }

  setPeer(addresses: readonly PeerAddress[]): void {
    this.#addresses = addresses;
    this.#post({ call: "setPeer", addresses, listenHost: this.#listenHost });
  }

  setLoneCopy(copy: LoneCopy | null): void {
    this.#post({ call: "setLoneCopy", copy });
  }

  /** Overrides the address given to `open`, before or after it. */
  moveListener(host: string): void {
    this.#listenHost = host;
    this.setPeer(this.#addresses);
  }

  serve(request: {
    readonly epoch: Epoch;
    readonly ackBy: "peer" | "none";
  }): Promise<Result<void, EngineError>> {
    return this.#command({ call: "serve", ...request });
  }

  acknowledgeAlone(epoch: Epoch): Promise<Result<void, EngineError>> {
    return this.#command({ call: "acknowledgeAlone", epoch });
  }

  requirePeer(epoch: Epoch): Promise<Result<void, EngineError>> {
    return this.#command({ call: "requirePeer", epoch });
  }

  follow({ epoch }: { readonly epoch: Epoch }): Promise<Result<void, EngineError>> {
    return this.#command({ call: "follow", epoch });
  }

  refuseBelow(epoch: Epoch): Promise<Result<void, EngineError>> {
    return this.#command({ call: "refuseBelow", epoch });
  }

  drain(): Promise<Result<{ readonly appliedSequence: number }, EngineError>> {
    return this.#request({ call: "drain" }, err(PROCESS_EXITED));
  }

  admitResync(attachmentId: string, isForeign: boolean): void {
    this.#post({ call: "admitResync", attachmentId, isForeign });
  }

  cachedFiles(): Promise<readonly string[]> {
    return this.#request<readonly string[]>({ call: "cachedFiles" }, [], METRICS_MS_MAX);
  }

  flush(): Promise<Result<void, EngineError>> {
    return this.#command({ call: "flush" });
  }

  /** Uses the shared memory, so that it takes effect at once, even if the process hangs. */
  fence(): void {
    this.#cell?.fence();
  }

  thaw(): void {
    this.#cell?.thaw();
  }

  startResync({ epoch }: { readonly epoch: Epoch }): Promise<Result<void, EngineError>> {
    return this.#command({ call: "startResync", epoch });
  }

  cancelResync(): void {
    this.#post({ call: "cancelResync" });
  }

  startComparison(request: {
    readonly epoch: Epoch;
    readonly bytesPerSecond: number | null;
  }): Promise<Result<void, EngineError>> {
    return this.#command({ call: "startComparison", ...request });
  }

  cancelComparison(): void {
    this.#post({ call: "cancelComparison" });
  }

  openSnapshot(options?: { readonly isWatch: boolean }): Promise<Result<MountedSnapshot, string>> {
    return this.#request({ call: "openView", ...options }, err("the data process did not respond"));
  }

  closeSnapshot(snapshotId: string): Promise<Result<void, string>> {
    return this.#request(
      { call: "closeView", viewId: snapshotId },
      err("the data process did not respond"),
    );
  }

  archive(options: ArchiveOptions | null): Promise<ArchiveState | null> {
    return this.#request<ArchiveState | null>({ call: "archive", options }, null);
  }

  metrics(): Promise<EngineMetrics | null> {
    return this.#request<EngineMetrics | null>({ call: "metrics" }, null, METRICS_MS_MAX);
  }

  async close({ lazy }: { readonly lazy: boolean }): Promise<void> {
    this.#isClosing = true;
    const link = this.#link;
    if (link === null) return;
    await this.#request<unknown>({ call: "close", lazy }, null, this.#cell?.giveUpAfterMs);
    this.#link = null;
    link.lines.socket.destroy();
    // The process exits by itself. If it hangs, it is killed so that the next one can mount.
    await endOf(link.processId);
  }

  onEvent(listener: (event: EngineEvent) => void): void {
    this.#listeners.push(listener);
  }

  #use(link: DataLink, memory: ModuleMemory): void {
    this.#link = link;
    this.#cell = new LeaseCell(memory);
    this.#onProcess(link.processId);
    link.lines.socket.on("close", () => this.#onProcessExit());
    link.lines.onMessage = (message) => this.#handleMessage(message);
  }

  #handleMessage(message: FromHost): void {
    // `open` includes the check of the copy, which may go on for as long as it reports progress.
    if (message.kind === "notice")
      for (const { timer } of this.#pendingCalls.values()) timer.refresh();
    if (message.kind === "event" || message.kind === "notice") this.#emit(message.event);
    if (message.kind !== "reply") return;
    this.#settle(message.id, message.text);
  }

  /** The process has exited, and the kernel has aborted its mounts. */
  #onProcessExit(): void {
    for (const id of [...this.#pendingCalls.keys()]) this.#settle(id, null);
    if (this.#isClosing) return;
    this.#isClosing = true;
    const detail = "the data process exited and its mounts were lost";
    this.#emit({ kind: "localFault", errno: ERRNO.ENODEV, detail });
  }

  #emit(event: EngineEvent): void {
    for (const listener of this.#listeners) listener(event);
  }

  #post(message: ToHost): void {
    this.#link?.lines.write(message);
  }

  #command(call: Call): Promise<Result<void, EngineError>> {
    return this.#request<Result<void, EngineError>>(call, err(PROCESS_EXITED));
  }

  /** Resolves to `defaultResult` if the process exits or times out. The reply is not validated. */
  #request<T>(call: Call, defaultResult: T, timeoutMs?: number): Promise<T> {
    const link = this.#link;
    const cell = this.#cell;
    if (link === null || cell === null || link.lines.socket.destroyed)
      return Promise.resolve(defaultResult);
    const id = this.#nextId;
    this.#nextId += 1;
    return new Promise((resolve) => {
      const settle = (text: string | null): void => {
        const value: T = text === null ? defaultResult : JSON.parse(text);
        resolve(value);
      };
      const timer = runningTimeout(
        () => this.#settle(id, null),
        timeoutMs ?? cell.commandMs + RESPONSE_MARGIN_MS,
      );
      this.#pendingCalls.set(id, { settle, timer });
      link.lines.write({ id, ...call });
    });
  }

  #settle(id: number, text: string | null): void {
    const pending = this.#pendingCalls.get(id);
    if (pending === undefined) return;
    this.#pendingCalls.delete(id);
    pending.timer.cancel();
    pending.settle(text);
  }
}

function spawnDataProcess(socketPath: string, memory: ModuleMemory): DataLink | null {
  assert("descriptor" in memory, "the data process requires shared memory");
  // It may lie beneath the writeback of a file system on a loop device, and starts no program.
  const child = startAsIoFlusher(() =>
    spawn(process.execPath, [MAIN, PROCESS_MARKER, socketPath], {
      // In its own session, it does not get the signals for the agent's process group.
      detached: true,
      stdio: ["ignore", "inherit", "inherit", memory.descriptor, "pipe"],
    }),
  );
  child.on("error", () => undefined);
  child.unref();
  const socket = child.stdio[AGENT_DESCRIPTOR];
  if (child.pid === undefined || !(socket instanceof Socket)) return null;
  return { lines: new Lines(socket), processId: child.pid };
}
