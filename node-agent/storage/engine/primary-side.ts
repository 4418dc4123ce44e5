/**
 * The data thread as primary. It connects to the secondary, runs a resync, attaches the live
 * stream, and resumes the stream after a short loss of the connection.
 *
 * The stages of an attachment:
 * - `asking`: waits for the secondary's main thread to allow its copy to be overwritten.
 * - `copying`: the resync threads of both nodes run passes, while this thread records mutations.
 * - `backfilling`: names and attributes were equal during a pause of the application. The stream
 *   has run since, and also carries the content that the passes have left out.
 * - `syncing`: the copies are equal, and the secondary flushes its copy.
 * - `attached`: complete. Only now may the peer be required and recorded as in sync.
 *
 * A connection lost while `copying` ends the attempt. In later stages the stream waits
 * `replTimeoutMs` for a new connection, and resumes where the secondary stopped.
 *
 * An *attachment* is one replication session with the secondary. A durable sync point is a stream
 * position up to which both copies are equal and flushed; `keeper` records the changes since.
 */

import { pointOf } from "#model/replication/change-record.ts";
import {
  planResync,
  type ResyncPlan,
  type TargetRecord,
} from "#model/replication/decide-resync.ts";
import { DirtySet } from "#model/replication/dirty-set.ts";
import type { BootMs, Epoch } from "#model/shared/ids.ts";
import { isDiskError } from "../../platform/linux/errno.ts";
import type { BegunPoint } from "../change-log/change-keeper.ts";
import type { PeerAddress } from "../engine-port.ts";
import type { PinnedFile } from "../resync/resync.ts";
import {
  ATTACHMENT_ID_BYTES,
  type DecodedFrame,
  encodeFrame,
  type Frame,
} from "../stream/frame.ts";
import { LiveConnection } from "../stream/live-connection.ts";
import type { Sender } from "../stream/sender.ts";
import { Connector } from "../transport/connector.ts";
import type { Established, Pollable } from "../transport/pollable.ts";
import { WireWriter } from "../transport/wire.ts";
import { DurablePoints } from "./durable-points.ts";
import { PrimaryComparison } from "./loop-comparison.ts";
import type { LoopContext, ServedTrees } from "./loop-context.ts";
import { PrimaryBackfill, syncRoots } from "./primary-backfill.ts";
import type { ResyncFailure, ResyncLink, ResyncMessage, ResyncResponse } from "./resync-link.ts";

/** Time for the secondary's main thread to connect, follow and persist its state. */
const ADMISSION_MS_MAX = 15_000;
/** Retry delay if the secondary does not know our epoch yet. */
const REQUEST_RETRY_MS = 100;
/** Limits the application's pause for the final pass, even if the resync thread hangs. */
const PAUSE_MS_MAX = 3000;
/** How often the stream is checked for running on a fallback network. */
const FAILBACK_MS = 5_000;
/** TCP doubles its wait after each loss. Beyond this, reconnecting on any network is faster. */
const RETRANSMIT_MS_MAX = 2_000;
/** A backfill ends when its target lags by this much, and the next resync continues it. */
const LAG_BYTES_MAX = 128 * 1024 * 1024;
const LAG_MS_MAX = 60_000;

type Stage = "asking" | "copying" | "backfilling" | "syncing" | "attached";
type Attachment = {
  readonly id: Buffer;
  readonly epoch: Epoch;
  stage: Stage;
  requestedAtMs: BootMs;
  worker: ResyncLink | null;
  readonly backfill: PrimaryBackfill;
  /** The durable point at which the copies became equal. Both nodes must record it. */
  point: BegunPoint | null;
  /** The address of the current connection, which the resync thread also uses. */
  address: PeerAddress | null;
  /** When the connection was lost, on the sender's clock. Null while connected. */
  brokenAtMs: BootMs | null;
};

export class PrimarySide {
  readonly #context: LoopContext;
  readonly #sender: Sender;
  readonly #trees: ServedTrees;
  readonly #dirty = new DirtySet();
  readonly #points: DurablePoints;
  readonly #comparison: PrimaryComparison;
  #attachment: Attachment | null = null;
  readonly #live: LiveConnection;
  #connector: Connector | null = null;
  #failbackAtMs: BootMs = 0;
  #pausedAtMs: BootMs | null = null;
  #lagBytesMax = LAG_BYTES_MAX;
  /** The application's requests so far; a resync yields to them. */
  requestCount = 0;

  constructor(context: LoopContext, sender: Sender, trees: ServedTrees) {
    this.#context = context;
    this.#sender = sender;
    this.#trees = trees;
    this.#points = new DurablePoints({ ...context, sender });
    this.#comparison = new PrimaryComparison(context, sender, trees);
    const { network, compression: settings, nowMs } = context;
    this.#live = new LiveConnection({
      network,
      compression: settings && { settings, nowMs },
      take: (decoded) => this.#handleFrame(decoded),
      onLost: (reason) => this.#onConnectionLost(reason),
    });
  }

  get bytesSent(): number {
    return this.#live.bytesSent;
  }
  get bytesReceived(): number {
    return this.#live.bytesReceived;
  }
  get isAttached(): boolean {
    return this.#attachment?.stage === "attached";
  }
  /** Operations are sent to the peer, whose copy is complete or only needs a flush. */
  get isStreaming(): boolean {
    return this.#attachment?.stage === "syncing" || this.isAttached;
  }
  /** Requests must wait, for the final pass of a resync or for a verification's recheck. */
  get isPaused(): boolean {
    return this.#pausedAtMs !== null || this.#comparison.isPausingRequests;
  }
  get pollables(): readonly (Pollable | null)[] {
    return [this.#live.isOpen ? this.#live : null, this.#connector];
  }

  /** Begins a new attachment, and ends any earlier one. */
  start(epoch: Epoch): void {
    this.end();
    const id = this.#context.network.randomBytes(ATTACHMENT_ID_BYTES);
    this.#attachment = {
      id,
      backfill: new PrimaryBackfill(this.#context, this.#sender, id.toString("hex")),
      epoch,
      stage: "asking",
      requestedAtMs: this.#context.nowMs(),
      worker: null,
      point: null,
      address: null,
      brokenAtMs: null,
    };
    this.#connect();
  }

  /** Starts a verification. Returns null, or the reason why it cannot start. */
  compare(bytesPerSecond: number | null): string | null {
    const address = this.#attachment?.address ?? null;
    if (!this.isAttached || address === null) return "no secondary is in sync";
    return this.#comparison.start(address, bytesPerSecond);
  }

  cancelComparison(reason = "cancelled on request"): void {
    this.#comparison.end(reason);
  }

  /** Ends an attachment that is not complete yet. */
  cancelResync(): void {
    if (!this.isAttached) this.#fail("cancelled");
  }

  /** Operations wait for the peer from now on. An incomplete copy must not acknowledge them. */
  requirePeer(): void {
    if (this.#sender.isBackfilling)
      this.#fail("the peer was required before its copy was complete");
    this.#sender.window.requirePeer();
  }

  /** The local directories no longer match the stream, so a resync is needed. */
  diverged(detail: string): void {
    this.#fail(detail);
  }

  /** Ends the attachment without emitting an event for it. */
  end(): void {
    this.#closeConnection();
    this.#attachment?.worker?.cancel();
    this.#attachment?.worker?.close();
    this.#attachment = null;
    this.#points.stop();
    this.#comparison.end("the secondary disconnected");
    this.#stopWatching();
    if (this.#sender.window.isAttached) this.#sender.detach();
  }

  /** Sends the operations that were submitted in this turn of the loop. */
  flush(): void {
    if (this.#sender.isBackfilling) this.#checkBackfill();
    const flushed = this.#sender.endTurn();
    if (!flushed.ok) this.#onConnectionLost(flushed.error.reason);
  }

  #checkBackfill(): void {
    const { window, oldestUnacknowledgedMs, hasShiftedContent } = this.#sender;
    if (hasShiftedContent) this.#fail("a range of a file was collapsed or inserted");
    else if (
      window.unacknowledgedBytes > this.#lagBytesMax ||
      oldestUnacknowledgedMs > LAG_MS_MAX
    ) {
      this.#fail("the peer did not keep up with the application's writes");
    }
  }

  tick(nowMs: BootMs): void {
    this.#sender.hurry();
    this.drainWorker();
    this.#comparison.tick(nowMs);
    this.#connector?.tick(nowMs);
    if (this.isAttached) this.#points.tick(nowMs);
    const attachment = this.#attachment;
    if (attachment === null) return;
    if (attachment.stage === "asking" && nowMs - attachment.requestedAtMs > ADMISSION_MS_MAX) {
      const { reason = "silent", isUnreachable } = this.#connector?.lastFailure ?? {};
      this.#fail(`the peer did not accept a resync: ${reason}`, isUnreachable);
      return;
    }
    const { brokenAtMs } = attachment;
    if (brokenAtMs !== null && this.#sender.nowMs - brokenAtMs > this.#context.replTimeoutMs) {
      const { reason = "lost", isUnreachable } = this.#connector?.lastFailure ?? {};
      this.#fail(`no connection to the peer: ${reason}`, isUnreachable);
      return;
    }
    if (this.#pausedAtMs !== null && nowMs - this.#pausedAtMs > PAUSE_MS_MAX)
      this.#pausedAtMs = null;
    this.#detachSlowPeer();
    if (nowMs >= this.#failbackAtMs) this.#failBack(attachment, nowMs);
  }

  /** The current connection stays in use until one to the preferred address is established. */
  #failBack({ address, brokenAtMs }: Attachment, nowMs: BootMs): void {
    this.#failbackAtMs = nowMs + FAILBACK_MS;
    if (!this.isAttached || brokenAtMs !== null || this.#connector !== null) return;
    const { addresses } = this.#context;
    const isOnFallback = addresses().findIndex(({ host }) => host === address?.host) > 0;
    if (isOnFallback) this.#connect(0, () => addresses().slice(0, 1));
  }

  drainWorker(): void {
    const worker = this.#attachment?.worker;
    worker?.drain((message) => this.#onWorker(message));
    this.#comparison.drain();
  }

  /** A hung peer that is not required yet must not block the application. */
  #detachSlowPeer(): void {
    const { window } = this.#sender;
    if (!window.isAttached || window.isPeerRequired || this.#sender.isBackfilling) return;
    if (this.#sender.oldestUnacknowledgedMs > this.#context.replTimeoutMs) {
      this.#fail("the peer did not keep up");
    }
  }

  #connect(delayMs = 0, addresses = this.#context.addresses): void {
    const { moduleId, nodeId, network, sessions, replTimeoutMs } = this.#context;
    this.#connector?.close();
    this.#connector = new Connector({
      purpose: "live",
      moduleId,
      nodeId,
      network,
      userTimeoutMs: Math.min(replTimeoutMs, RETRANSMIT_MS_MAX),
      notBeforeMs: this.#context.nowMs() + delayMs,
      session: () => sessions.newest(),
      addresses,
      onConnected: (established, address) => this.#onConnected(established, address),
    });
    this.#connector.tick(this.#context.nowMs());
  }

  #onConnected(established: Established, address: PeerAddress): void {
    const attachment = this.#attachment;
    this.#connector = null;
    if (attachment === null) {
      // The attachment ended while connecting.
      this.#context.network.close(established.fd);
      return;
    }
    if (this.#live.isOpen) {
      // A failback resumes the stream as after a broken connection.
      this.#closeConnection();
      attachment.brokenAtMs = this.#sender.nowMs;
    }
    this.#live.open(established);
    attachment.address = address;
    const attachmentId = attachment.id;
    const kind = attachment.stage === "asking" ? "beginResync" : "resumeStream";
    this.#sendControl({ kind, attachmentId });
  }

  #sendControl(frame: Frame): void {
    const bytes = new WireWriter(256);
    encodeFrame(bytes, this.#attachment?.epoch ?? 0, frame);
    const sent = this.#live.send(bytes.written);
    if (!sent.ok) this.#onConnectionLost(sent.error.reason);
  }

  /** Returns null, or the reason to close the connection. */
  #handleFrame({ epoch, frame }: DecodedFrame): string | null {
    const attachment = this.#attachment;
    if (attachment === null) return "no resync is in progress";
    switch (frame.kind) {
      case "refused":
        this.#onRefused(attachment, frame.known, frame.reason);
        return null;
      case "fault":
        this.#context.emit({ kind: "peerFault", errno: frame.errno, detail: frame.reason });
        this.#fail(`the peer failed: ${frame.reason}`);
        return null;
      case "resyncAdmitted":
        return attachment.stage === "asking"
          ? this.#startCopying(attachment)
          : "unexpected response";
      case "continueFrom":
        return this.#onContinue(attachment, frame.sequence);
      case "applied":
      case "durable": {
        // Sequence numbers of another epoch refer to other operations.
        if (epoch !== attachment.epoch) return `unexpected acknowledgement for epoch ${epoch}`;
        const acknowledged = this.#sender.acknowledge(frame);
        return acknowledged.ok ? null : acknowledged.error.reason;
      }
      case "pointNoted":
        if (epoch === attachment.epoch) this.#points.onRecordedByPeer(frame.sequence);
        return null;
      default:
        return `unexpected ${frame.kind} frame on a primary`;
    }
  }

  #onContinue(attachment: Attachment, sequence: number): string | null {
    if (attachment.stage === "asking" || attachment.stage === "copying") {
      return "no replication stream is open";
    }
    if (attachment.brokenAtMs === null) return null;
    attachment.brokenAtMs = null;
    const resumed = this.#sender.resume(this.#live, sequence);
    this.#points.sendPointRequest();
    return resumed.ok ? null : resumed.error.reason;
  }

  #onRefused(attachment: Attachment, known: Epoch, reason: string): void {
    // The secondary's main thread has yet to pass this epoch to its data thread.
    if (attachment.stage === "asking" && known <= attachment.epoch) {
      this.#closeConnection();
      this.#connect(REQUEST_RETRY_MS);
      return;
    }
    this.#context.emit({ kind: "peerRefused", epoch: known, reason });
    this.#fail(reason);
  }

  #startCopying(attachment: Attachment): string | null {
    const { sessions, moduleId, nodeId, replTimeoutMs, resyncBytesPerSecond } = this.#context;
    const session = sessions.newest();
    if (session === null || attachment.address === null) return "the peer session is closed";
    attachment.stage = "copying";
    // Earlier changes are in the change record, or a full pass compares them anyway.
    this.#dirty.take();
    this.#trees.watch(this.#dirty);
    attachment.worker = this.#context.startResync({
      role: "source",
      stateDirectory: this.#context.stateDirectory,
      moduleId,
      nodeId,
      address: attachment.address,
      session,
      bytesPerSecond: resyncBytesPerSecond,
      userTimeoutMs: replTimeoutMs,
    });
    return null;
  }

  #onWorker(message: ResyncMessage): ResyncResponse | null {
    switch (message.kind) {
      case "plan":
        return this.#plan(message.target);
      case "takeDirty":
        return this.#dirty.take();
      case "pause":
        this.#pausedAtMs = this.#context.nowMs();
        return this.#attachment?.stage === "copying";
      case "resume":
        this.#pausedAtMs = null;
        return true;
      case "requestCount":
        return this.requestCount;
      case "attach":
        return this.#attach(message.backlog ?? null);
      case "endBackfill":
        if (this.#attachment?.stage === "backfilling") this.#beginSyncing(this.#attachment);
        return true;
      case "progress":
        this.#context.emit({ kind: "resyncProgress", progress: message.progress });
        return null;
      case "finished":
        this.onCopied(message.failure);
        return null;
      default:
        return this.#attachment?.backfill.handleCall(message) ?? false;
    }
  }

  #plan(target: TargetRecord): ResyncPlan {
    const { record } = this.#context.keeper;
    const plan = planResync(record, target);
    // The target will never offer an older point.
    if (plan.kind === "delta" && target.kind === "record") record.settle(target.point);
    return plan;
  }

  /** Starts the live stream. The copies are equal at this instant, except for `backlog`. */
  #attach(backlog: readonly PinnedFile[] | null): boolean {
    const attachment = this.#attachment;
    if (attachment?.stage !== "copying" || !this.#live.isOpen) return false;
    // The pause has timed out and requests were handled since, so the copies differ again.
    if (this.#pausedAtMs === null) return false;
    const sender = this.#sender;
    if (backlog !== null && sender.window.isPeerRequired) return false;
    this.#stopWatching();
    if (backlog === null) this.#beginSyncing(attachment);
    else attachment.stage = "backfilling";
    const opened = sender.attach(this.#live, attachment.id);
    sender.isBackfilling = backlog !== null;
    if (!opened.ok) this.#onConnectionLost(opened.error.reason);
    this.#trees.onAttach(attachment.id.toString("hex"));
    this.#context.blocks.bind(backlog ?? []);
    // `onAttach` has just queued every open, unlinked file in full. That does not count as lag.
    this.#lagBytesMax = LAG_BYTES_MAX + sender.window.unacknowledgedBytes;
    return true;
  }

  #beginSyncing(attachment: Attachment): void {
    attachment.stage = "syncing";
    this.#sender.isBackfilling = false;
    attachment.point = attachment.backfill.beginLoggedPoint(
      pointOf(attachment.id.toString("hex"), 0),
    );
  }

  /** The resync thread has ended. `failure` is null on success. */
  onCopied(failure: ResyncFailure | null): void {
    const attachment = this.#attachment;
    if (attachment === null) return;
    attachment.worker?.close();
    attachment.worker = null;
    if (failure !== null || attachment.stage !== "syncing") {
      const errno = failure?.errno ?? 0;
      if (isDiskError(errno)) {
        this.#context.emit({ kind: "localFault", errno, detail: failure?.reason ?? "" });
      }
      const reason = failure?.reason ?? "the resync ended before live replication started";
      this.#fail(reason, failure?.isUnreachable);
      return;
    }
    this.#syncLocalDisk(attachment);
  }

  /** The peer has recorded the first durable point. This node records it after flushing its disk. */
  #syncLocalDisk(attachment: Attachment): void {
    const { keeper } = this.#context;
    syncRoots(this.#context, (result) => {
      if (attachment !== this.#attachment) return;
      if (result < 0 || attachment.point === null) this.#markAttached(attachment);
      else keeper.commitPoint(attachment.point, () => this.#markAttached(attachment));
    });
  }

  #markAttached(attachment: Attachment): void {
    if (attachment !== this.#attachment) return;
    attachment.stage = "attached";
    this.#sender.window.complete();
    const attachmentId = attachment.id.toString("hex");
    this.#points.start(attachmentId, this.#context.nowMs());
    this.#context.emit({ kind: "attached", epoch: attachment.epoch, attachmentId });
  }

  #onConnectionLost(reason: string): void {
    this.#closeConnection();
    const attachment = this.#attachment;
    if (attachment === null) return;
    if (attachment.stage === "copying") {
      this.#fail(reason);
      return;
    }
    if (attachment.stage !== "asking") attachment.brokenAtMs ??= this.#sender.nowMs;
    this.#connect();
  }

  #fail(reason: string, isUnreachable = false): void {
    const attachment = this.#attachment;
    if (attachment === null) return;
    const { epoch } = attachment;
    const kind = attachment.stage === "attached" ? "detached" : "resyncFailed";
    this.end();
    this.#context.emit({ kind, epoch, reason, ...(isUnreachable && { isUnreachable }) });
  }

  #closeConnection(): void {
    this.#connector?.close();
    this.#connector = null;
    this.#sender.disconnect();
    this.#live.close();
  }

  #stopWatching(): void {
    this.#trees.watch(null);
    this.#pausedAtMs = null;
  }
}
