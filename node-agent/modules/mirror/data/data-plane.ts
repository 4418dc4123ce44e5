import type { LoneCopy } from "#model/quorum/divergence.ts";
import type { SurvivingPlane } from "#model/quorum/surviving-plane.ts";
import { assertNever } from "#model/shared/assert.ts";
import { areEqual } from "#model/shared/equal.ts";
import type { Epoch, NodeId } from "#model/shared/ids.ts";
import type { LeaseCell } from "../../../platform/lease-cell.ts";
import type {
  EngineEvent,
  OpenOptions,
  PeerAddress,
  ReplicationEngine,
  SessionKey,
} from "../../../storage/engine-port.ts";
import type { TakenOverEngine } from "../../../storage/process/survivor-port.ts";

/** The results of the data plane's work. data-events.ts translates them for the quorum protocol. */
export type DataPlaneEvent =
  | { readonly kind: "opened"; readonly port: number; readonly dataIsComplete: boolean }
  | { readonly kind: "openFailed"; readonly cause: string }
  | { readonly kind: "serving"; readonly epoch: Epoch }
  /** No request is answered any more, but the directories are still mounted. */
  | { readonly kind: "servingEnded" }
  | { readonly kind: "attachedAsPrimary"; readonly epoch: Epoch }
  | { readonly kind: "attachedAsSecondary"; readonly epoch: Epoch }
  | { readonly kind: "detached"; readonly cause: string }
  | { readonly kind: "stalled"; readonly oldestUnacknowledgedMs: number }
  | { readonly kind: "resyncAsked"; readonly attachmentId: string }
  | {
      readonly kind: "resyncFailed";
      readonly cause: string;
      readonly isUnreachable?: boolean | undefined;
    }
  | { readonly kind: "drained" }
  | { readonly kind: "flushed" }
  | { readonly kind: "flushFailed"; readonly cause: string }
  | { readonly kind: "paused"; readonly lastedMs: number }
  | { readonly kind: "closed"; readonly isSynced: boolean }
  | { readonly kind: "faulted"; readonly cause: string; readonly errno?: number };

export type DataPlaneOptions = {
  newEngine(): ReplicationEngine;
  /** Takes over the engine of an earlier agent, if one survived. Called once, before any other. */
  takeOver(open: OpenOptions): Promise<TakenOverEngine | null>;
  /** Flushes this node's copy to disk; false if that failed or timed out. */
  sync(): Promise<boolean>;
  /** The last chance to read the directories beneath their mounts. */
  beforeMount?(): Promise<void> | undefined;
  /** The last chance to read what the kernel has cached above a primary's mounts. Never rejects. */
  beforeAbort?(): Promise<void> | undefined;
  /** See write-back.ts. */
  readonly writeBack?: ((paths: readonly string[]) => Promise<void>) | undefined;
  readonly open: OpenOptions;
  readonly cell: LeaseCell;
  onEvent(event: DataPlaneEvent): void;
  /** Receives every event of the current engine, for status and logging. */
  onEngineEvent(event: EngineEvent): void;
};

/**
 * Opens, drives and closes a mirror's replication engine on behalf of the quorum protocol. Calls
 * are queued and run one at a time, and each result is reported as an event. An engine is not
 * reused: a primary that becomes secondary closes it, so that withheld replies are never sent.
 */
export class DataPlane {
  readonly #options: DataPlaneOptions;
  readonly #sessions = new Map<string, SessionKey>();
  #addresses: readonly PeerAddress[] = [];
  #loneCopy: LoneCopy | null | undefined;
  #engine: ReplicationEngine | null = null;
  #mode: { readonly epoch: Epoch; readonly role: "primary" | "secondary" } | null = null;
  /** The protocol's latest setting. */
  #acknowledgedBy: "peer" | "none" = "peer";
  #queue: Promise<void> = Promise.resolve();
  #requestedAttachmentId: string | null = null;
  #closingCount = 0;
  /** Settles when the engine that is being opened has opened or failed. */
  #opening: Promise<unknown> = Promise.resolve();
  /** Awaited before an open: two engines must never share mounts, port or lease cell. */
  #previousCloses: Promise<unknown> = Promise.resolve();
  /** Incremented by each abort, which cancels the calls queued before it. */
  #generation = 0;
  #isFenced = false;
  #isEnded = false;
  #changesWhileUnmounted: "unchanged" | "changed" = "unchanged";

  constructor(options: DataPlaneOptions) {
    this.#options = options;
  }

  get isServing(): boolean {
    return this.#mode?.role === "primary";
  }

  get isOpen(): boolean {
    return this.#engine !== null;
  }

  /** Nothing is mounted, and nothing is being unmounted. */
  get isClosed(): boolean {
    return this.#engine === null && this.#closingCount === 0;
  }

  get engine(): ReplicationEngine | null {
    return this.#engine;
  }

  /**
   * Takes over the engine of an earlier agent if `mayAdopt` agrees, and closes it otherwise. Must be
   * the first call on this data plane.
   */
  async keep(
    peer: NodeId,
    mayAdopt: (adoptedState: SurvivingPlane) => boolean,
  ): Promise<SurvivingPlane | null> {
    const survivor = await this.#options.takeOver(this.#options.open);
    if (survivor === null) return null;
    const { engine, standing: engineState, port, dataIsComplete } = survivor;
    const { role, epoch, isAttached, isPeerRequired } = engineState;
    const isComplete = isAttached && (isPeerRequired || role === "secondary");
    const adoptedState: SurvivingPlane =
      role === "primary"
        ? { role, epoch, attached: isComplete ? [peer] : [] }
        : { role, epoch, isAttached };
    if (!mayAdopt(adoptedState)) {
      const beforeAbort = role === "primary" ? this.#options.beforeAbort?.() : undefined;
      if (beforeAbort !== undefined) await beforeAbort;
      await engine.close({ lazy: true });
      return null;
    }
    engine.onEvent((event) => this.#onEngineEvent(engine, event));
    this.#engine = engine;
    this.#mode = { epoch, role };
    this.#options.onEvent({ kind: "opened", port, dataIsComplete });
    // The earlier agent ended before it called `requirePeer`, so finish the attachment now.
    if (isAttached && !isComplete) {
      this.#onEngineEvent(engine, { kind: "attached", epoch, attachmentId: "" });
    }
    return adoptedState;
  }

  addSession(session: SessionKey): void {
    // Keep the previous session too, because a connection may still be opening with it.
    const older = [...this.#sessions.keys()].slice(0, -1);
    for (const id of older) this.#dropSession(id);
    this.#sessions.set(Buffer.from(session.sessionId).toString("hex"), session);
    this.#engine?.addSession(session);
  }

  /** No connection to the peer can be opened or accepted until the next `addSession`. */
  dropSessions(): void {
    for (const id of this.#sessions.keys()) this.#dropSession(id);
  }

  setPeer(addresses: readonly PeerAddress[]): void {
    this.#addresses = addresses;
    this.#engine?.setPeer(addresses);
  }

  /** Marks the directories now, or when they are next mounted. Undefined keeps their mark. */
  setLoneCopy(copy: LoneCopy | null | undefined): void {
    if (areEqual(copy, this.#loneCopy)) return;
    this.#loneCopy = copy;
    if (copy !== undefined) this.#engine?.setLoneCopy(copy);
  }

  /**
   * Mounts the directories read-only. Resolves with whether they were changed while unmounted, or
   * with null if they were not mounted.
   */
  async open(): Promise<"unchanged" | "changed" | null> {
    this.#enqueue(async () => {
      await this.#ensureOpen();
    });
    await this.#queue;
    return this.isOpen ? this.#changesWhileUnmounted : null;
  }

  serve(epoch: Epoch, ackBy: "peer" | "none"): void {
    this.#enqueue(async () => {
      const engine = await this.#ensureOpen();
      if (engine === null) return;
      const isServing = this.#mode?.role === "primary" && this.#mode.epoch === epoch;
      this.#options.cell.serve(epoch);
      this.#acknowledgedBy = ackBy;
      const result = isServing
        ? await (ackBy === "none" ? engine.acknowledgeAlone(epoch) : engine.requirePeer(epoch))
        : await engine.serve({ epoch, ackBy });
      // The engine was closed meanwhile, so an error does not indicate a disk fault.
      if (engine !== this.#engine) return;
      if (!result.ok && isServing && result.error.kind === "detached") {
        this.#options.onEvent({ kind: "detached", cause: describe(result.error) });
        return;
      }
      if (!result.ok)
        return this.#fault(`cannot become primary in epoch ${epoch}: ${describe(result.error)}`);
      this.#mode = { epoch, role: "primary" };
      if (!isServing) this.#options.onEvent({ kind: "serving", epoch });
    });
  }

  follow(epoch: Epoch): void {
    this.#enqueue(async () => {
      // Replies that this node withheld as primary must never be sent.
      if (this.#mode?.role === "primary") await this.#stepDown(true);
      this.#options.cell.serve(null);
      const engine = await this.#ensureOpen();
      if (engine === null) return;
      const result = await engine.follow({ epoch });
      if (engine !== this.#engine) return;
      if (!result.ok)
        return this.#fault(`cannot become secondary in epoch ${epoch}: ${describe(result.error)}`);
      this.#mode = { epoch, role: "secondary" };
    });
  }

  refuseBelow(epoch: Epoch): void {
    this.#enqueue(async () => {
      await this.#engine?.refuseBelow(epoch);
    });
  }

  drain(): void {
    const drained = () => this.#options.onEvent({ kind: "drained" });
    this.#enqueue(async () => {
      const engine = this.#engine;
      const result = await engine?.drain();
      // Closing a receiver that fails to drain guarantees that it applies nothing more.
      if (result?.ok === false && engine === this.#engine) await this.#close(true);
      drained();
    }, drained);
  }

  /** Call before a stop or switchover: an exiting process or loop device may cache writes. */
  async writeBack(): Promise<void> {
    if (this.#options.open.cachesWrites !== true || this.#isFenced) return;
    await this.#options.writeBack?.((await this.#engine?.cachedFiles()) ?? []);
  }

  flush(): void {
    const failed = (cause: string) => this.#options.onEvent({ kind: "flushFailed", cause });
    this.#enqueue(
      async () => {
        const result = await this.#engine?.flush();
        if (result === undefined) failed(CLOSED);
        else if (result.ok) this.#options.onEvent({ kind: "flushed" });
        else failed(describe(result.error));
      },
      () => failed(CLOSED),
    );
  }

  /** As if the stream had broken: the protocol continues alone, and then resyncs the peer. */
  detachPeer(reason: string): void {
    if (this.#engine === null || this.#mode?.role !== "primary") return;
    this.#onEngineEvent(this.#engine, { kind: "detached", epoch: this.#mode.epoch, reason });
  }

  resyncPeer(epoch: Epoch): void {
    const failed = (cause: string) => this.#options.onEvent({ kind: "resyncFailed", cause });
    this.#enqueue(
      async () => {
        const result = await this.#engine?.startResync({ epoch });
        if (result === undefined) failed(CLOSED);
        else if (!result.ok) failed(describe(result.error));
      },
      () => failed(CLOSED),
    );
  }

  /**
   * Lets a requested resync overwrite this node's copy, which must be durably marked as outdated.
   * `isForeign`: the copy is from another history than the primary's, so its files are set aside.
   */
  admitResync(isForeign: boolean): void {
    if (this.#requestedAttachmentId === null) return;
    this.#engine?.admitResync(this.#requestedAttachmentId, isForeign);
    this.#requestedAttachmentId = null;
  }

  close(): void {
    const closed = async () => {
      this.#closingCount += 1;
      await this.#stepDown(false);
      // Sync even if nothing was open, because an earlier agent may have written.
      const isSynced = await this.#options.sync();
      this.#closingCount -= 1;
      this.#options.onEvent({ kind: "closed", isSynced });
    };
    this.#enqueue(closed, closed);
  }

  /** Fails every open file operation, then mounts the directories again read-only. */
  async abort(): Promise<void> {
    // Not queued, because the running call may be waiting for the operations to be aborted. Queued
    // calls are cancelled, because they would undo the abort.
    this.#generation += 1;
    // Directories that were not mounted may not have passed their check.
    const wasClosed = this.isClosed;
    const closing = this.#close(true);
    this.#enqueue(async () => {
      if (!wasClosed) await this.#ensureOpen();
    });
    const reopened = this.#queue;
    await closing;
    await reopened;
  }

  /** Fails every open file operation, and never mounts again. */
  async end(): Promise<void> {
    this.#isEnded = true;
    this.#generation += 1;
    await this.#close(true);
    await this.#queue;
  }

  fence(): void {
    this.#isFenced = true;
    this.#options.cell.fence();
    this.#engine?.fence();
  }

  thaw(): void {
    this.#isFenced = false;
    this.#options.cell.thaw();
    this.#engine?.thaw();
  }

  /** After an abort, `onCancelled` replaces `step`, so that the protocol still gets a result. */
  #enqueue(step: () => Promise<void>, onCancelled: () => unknown = () => undefined): void {
    const generation = this.#generation;
    this.#queue = this.#queue
      .then(async () => {
        await (generation === this.#generation ? step() : onCancelled());
      })
      .catch((error: unknown) => {
        this.#fault(error instanceof Error ? error.message : String(error));
      });
  }

  async #ensureOpen(): Promise<ReplicationEngine | null> {
    if (this.#engine !== null) return this.#engine;
    await this.#previousCloses;
    const beforeMount = this.#options.beforeMount?.();
    if (beforeMount !== undefined) await beforeMount;
    if (this.#isEnded) return null;
    const engine = this.#options.newEngine();
    engine.onEvent((event) => this.#onEngineEvent(engine, event));
    for (const session of this.#sessions.values()) engine.addSession(session);
    engine.setPeer(this.#addresses);
    this.#engine = engine;
    const opening = engine.open(this.#options.open);
    this.#opening = opening;
    const opened = await opening;
    if (engine !== this.#engine) return null;
    if (!opened.ok) {
      this.#engine = null;
      const { error } = opened;
      const cause =
        error.kind === "mountFailed"
          ? `cannot mount ${error.path}: ${error.detail}`
          : `cannot open the replicated directories: ${describe(error)}`;
      this.#options.onEvent({ kind: "openFailed", cause });
      return null;
    }
    if (this.#loneCopy !== undefined) engine.setLoneCopy(this.#loneCopy);
    const { port, dataIsComplete } = opened.value;
    this.#changesWhileUnmounted = opened.value.uncovered;
    this.#options.onEvent({ kind: "opened", port, dataIsComplete });
    return engine;
  }

  /** Reports `servingEnded` early, because unmounting a million cached files takes seconds. */
  async #stepDown(lazy: boolean): Promise<void> {
    const wasServing = this.isServing;
    const closing = this.#close(lazy);
    if (wasServing) this.#options.onEvent({ kind: "servingEnded" });
    await closing;
  }

  async #close(lazy: boolean): Promise<void> {
    const engine = this.#engine;
    const opening = this.#opening;
    const beforeAbort = lazy && this.isServing ? this.#options.beforeAbort?.() : undefined;
    this.#engine = null;
    this.#mode = null;
    this.#requestedAttachmentId = null;
    this.#options.cell.serve(null);
    this.#closingCount += 1;
    const closing = Promise.allSettled([this.#previousCloses, opening]).then(async () => {
      if (beforeAbort !== undefined) await beforeAbort;
      await engine?.close({ lazy });
    });
    this.#previousCloses = closing.catch(() => undefined);
    try {
      await closing;
    } finally {
      this.#closingCount -= 1;
    }
    // A fence that was set only because the data thread died ends with its engine.
    if (this.#engine === null && !this.#isFenced) this.#options.cell.thaw();
  }

  #dropSession(id: string): void {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    if (session !== undefined) this.#engine?.dropSession(session.sessionId);
  }

  #fault(cause: string): void {
    this.#options.onEvent({ kind: "faulted", cause });
  }

  #onEngineEvent(engine: ReplicationEngine, event: EngineEvent): void {
    // A closed engine may still emit events.
    if (engine !== this.#engine) return;
    this.#options.onEngineEvent(event);
    if (event.kind === "resyncAsked") this.#requestedAttachmentId = event.attachmentId;
    if (event.kind === "threadFailed") this.#options.cell.fence();
    if (event.kind === "attached") {
      this.#onAttached(engine, event.epoch);
      return;
    }
    const translated = translate(event);
    if (translated !== null) this.#options.onEvent(translated);
  }

  #onAttached(engine: ReplicationEngine, epoch: Epoch): void {
    if (this.#mode?.role !== "primary") {
      this.#options.onEvent({ kind: "attachedAsSecondary", epoch });
      return;
    }
    this.#enqueue(async () => {
      const result = await engine.requirePeer(epoch);
      if (engine !== this.#engine) return;
      if (result.ok) {
        this.#options.onEvent({ kind: "attachedAsPrimary", epoch });
        return;
      }
      // The protocol never learns of this attachment, so restore its last setting. Otherwise every
      // write would wait forever for a peer that is not in the in-sync set.
      if (this.#acknowledgedBy === "none") await engine.acknowledgeAlone(epoch);
      this.#options.onEvent({ kind: "detached", cause: describe(result.error) });
    });
  }
}

/** Null for the events that only status and logging need. */
function translate(event: Exclude<EngineEvent, { kind: "attached" }>): DataPlaneEvent | null {
  switch (event.kind) {
    case "detached":
      return { kind: "detached", cause: event.reason };
    case "peerFault":
      return { kind: "detached", cause: `replication failed on the peer: ${event.detail}` };
    case "peerRefused":
      return { kind: "detached", cause: event.reason };
    case "stalled":
      return { kind: "stalled", oldestUnacknowledgedMs: event.oldestUnacknowledgedMs };
    case "resyncAsked":
      return { kind: "resyncAsked", attachmentId: event.attachmentId };
    case "resyncFailed":
      return { kind: "resyncFailed", cause: event.reason, isUnreachable: event.isUnreachable };
    case "localFault":
      return { kind: "faulted", cause: event.detail, errno: event.errno };
    case "threadFailed":
      return { kind: "faulted", cause: `the data thread exited: ${event.detail}` };
    case "gapNoticed":
      return { kind: "paused", lastedMs: event.gapMs };
    case "caughtUp":
    case "writeRefused":
    case "copyNotice":
    case "resyncProgress":
    case "comparisonProgress":
    case "comparisonEnded":
      return null;
    default:
      return assertNever(event);
  }
}

const CLOSED = "replication is stopped";

function describe(error: { readonly kind: string; readonly detail?: string }): string {
  return error.detail === undefined ? error.kind : `${error.kind}: ${error.detail}`;
}
