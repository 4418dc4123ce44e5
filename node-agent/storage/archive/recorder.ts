/**
 * Encodes a primary's operations for the archive, on the data thread. It passes them to the spool's
 * thread and never waits for it: a log that cannot be kept complete ends.
 *
 * A log is the successor of another if its `follows` matches the other's `end`
 * (model/backup/archive-logs.ts).
 */
import { randomBytes } from "node:crypto";
import { receiveMessageOnPort } from "node:worker_threads";
import { bootMs } from "../../platform/linux/clock.ts";
import type { ArchiveLog, ArchiveSwitch, SentStream, StreamPosition } from "../archive-port.ts";
import type { ArchiveState } from "../engine-port.ts";
import type { ReplyGate } from "../fuse/ports.ts";
import type { FileId, Operation } from "../operation.ts";
import { codeOf, encodeOperation } from "../stream/operation-codec.ts";
import { WireWriter } from "../transport/wire.ts";
import { RECORD } from "./segment.ts";
import {
  type FromSpool,
  QUEUED_BYTES_MAX,
  type SpoolLink,
  type ToSpool,
  WORD,
} from "./spool-messages.ts";

const BATCH_BYTES = 512 * 1024;
const BATCH_MS = 200;
/** Bounds the memory here, and the open files of a replay. */
const FILES_MAX = 16_384;
/** After a larger step, one time would name two states, or none. */
const CLOCK_STEP_MS = 1_000;

export class Recorder implements ArchiveSwitch, ArchiveLog {
  log: ArchiveLog | null = null;
  readonly #treeCount: number;
  /** Differs between nodes that replicate other paths, whose logs must not be joined. */
  readonly #layout: string;
  readonly #batch = new WireWriter(0);
  readonly #files = new Map<FileId, boolean>();
  #spool: SpoolLink | null = null;
  #state: ArchiveState = { log: null };
  #stream: SentStream | null = null;
  #attachmentId = "";
  /** A secondary that has applied this operation has the log's state. -1 if there is none. */
  #sequence = -1;
  #operationMs = 0;
  #completeToMs = 0;
  #sentAtMs = 0;
  #bootedAtMs = 0;

  constructor(treeCount: number, layout: string) {
    this.#treeCount = treeCount;
    this.#layout = layout;
  }

  get state(): ArchiveState {
    return this.#state;
  }

  /** Null turns archiving off. A log starts with the next base or promotion. */
  use(spool: SpoolLink | null): void {
    this.#end(undefined);
    this.#post({ kind: "close" });
    this.#spool = spool;
  }

  /** `from`: the last operation that this node has applied, if its copy is complete. */
  promote(stream: SentStream, from: StreamPosition | null): void {
    this.#stream = stream;
    if (this.#spool !== null && from !== null) this.#start(newLogId(), this.#linkOf(from));
  }

  /** Runs `attach`, which gives all files new ids. */
  attach(attachmentId: string, attach: () => void): void {
    // The secondary is sent the content of all unnamed files, which the log does not need.
    const { log } = this;
    this.log = null;
    attach();
    this.log = log;
    this.#attachmentId = attachmentId;
    this.#sequence = 0;
    if (log !== null) this.#forgetFiles();
  }

  /** Starts a log at this instant, for a base. Returns its id, if this node archives. */
  startLog(): string | undefined {
    if (this.#spool === null || this.#stream === null) return undefined;
    const id = newLogId();
    this.tick(null);
    this.#end(`${id}.0`);
    this.#start(id, `${id}.0`);
    return id;
  }

  /** A fenced primary's log must not cover the time in which another node may take writes. */
  tick(gate: Pick<ReplyGate, "mayReply"> | null): void {
    if (this.log === null || this.#spool === null) return;
    const nowMs = Date.now();
    const bootedAtMs = nowMs - bootMs();
    const failure: FromSpool | undefined = receiveMessageOnPort(this.#spool.port)?.message;
    if (failure?.id === this.#state.log) this.fail(failure.reason);
    else if (Math.abs(bootedAtMs - this.#bootedAtMs) > CLOCK_STEP_MS)
      this.fail("the node's clock was set");
    if (this.log === null) return;
    this.#bootedAtMs = bootedAtMs;
    // The lease is checked after the clock was read, because this thread may stall at any point.
    if (gate?.mayReply()) this.#completeToMs = Math.max(this.#completeToMs, nowMs - 1);
    if (this.#files.size > FILES_MAX) this.#forgetFiles();
    if (Math.abs(nowMs - this.#sentAtMs) < BATCH_MS) return;
    this.#sentAtMs = nowMs;
    this.#send();
  }

  close(): void {
    const position = { attachmentId: this.#attachmentId, sequence: this.#sequence };
    this.#end(position.sequence < 0 ? undefined : this.#linkOf(position));
    this.use(null);
  }

  includes(id: FileId): boolean | undefined {
    return id <= this.#treeCount || this.#files.get(id);
  }

  bind(id: FileId, tree: number, path: Uint8Array): void {
    this.#files.set(id, true);
    this.#batch.u8(RECORD.path);
    this.#batch.u64(id);
    this.#batch.u8(tree);
    this.#batch.long(path);
  }

  ignore(id: FileId): void {
    this.record({ kind: "forget", id });
    this.#files.set(id, false);
  }

  record(operation: Operation): void {
    if (this.log === null || !this.#isNeeded(operation)) return;
    if (operation.kind !== "forget") this.#noteChange();
    this.#batch.u8(codeOf(operation.kind));
    encodeOperation(this.#batch, operation);
    if (this.#batch.length >= BATCH_BYTES) this.#send();
  }

  fail(reason: string): void {
    if (this.log === null) return;
    this.#post({ kind: "end", end: undefined });
    this.log = null;
    this.#state = { log: null, failure: reason };
  }

  #isNeeded(operation: Operation): boolean {
    switch (operation.kind) {
      case "bind":
      case "touch":
      case "fsync":
      case "syncfs":
        return false;
      case "forget": {
        const wasIncluded = this.#files.get(operation.id) === true;
        this.#files.delete(operation.id);
        return wasIncluded;
      }
      case "orphan":
      case "create":
      case "mkdir":
      case "symlink":
        this.#files.set(operation.id, true);
        return true;
      case "link":
      case "unlink":
      case "rmdir":
      case "rename":
        return true;
      default: {
        const isIncluded = this.includes(operation.id);
        if (isIncluded === undefined) this.fail(`the file of a ${operation.kind} is unknown`);
        return isIncluded === true;
      }
    }
  }

  #noteChange(): void {
    this.#notePosition();
    const nowMs = Date.now();
    if (nowMs <= this.#operationMs) return;
    this.#operationMs = nowMs;
    this.#batch.u8(RECORD.time);
    this.#batch.u64(nowMs);
  }

  #notePosition(): void {
    this.#sequence = this.#stream?.isAttached ? this.#stream.lastSequence : -1;
  }

  #linkOf({ attachmentId, sequence }: StreamPosition): string {
    return `${attachmentId}${this.#layout}.${sequence}`;
  }

  #forgetFiles(): void {
    this.#files.clear();
    this.#batch.u8(RECORD.reset);
  }

  #start(id: string, follows: string): void {
    const fromMs = Date.now();
    this.#files.clear();
    this.#batch.clear();
    this.#operationMs = 0;
    this.#completeToMs = fromMs;
    this.#bootedAtMs = fromMs - bootMs();
    this.#notePosition();
    this.log = this;
    this.#state = { log: id, start: { fromMs, follows } };
    this.#post({ kind: "start", id, fromMs, follows });
  }

  #end(end: string | undefined): void {
    if (this.log !== null) this.#send();
    if (this.log === null) return;
    this.#post({ kind: "end", end });
    this.log = null;
    this.#state = { log: null };
  }

  #send(): void {
    if (this.#spool === null) return;
    const { words, port } = this.#spool;
    const { written } = this.#batch;
    if (Atomics.load(words, WORD.queuedBytes) + written.length > QUEUED_BYTES_MAX) {
      this.fail("the state disk did not keep up with the application's writes");
      return;
    }
    Atomics.add(words, WORD.queuedBytes, written.length);
    const bytes = new Uint8Array(written).buffer;
    this.#batch.clear();
    const message: ToSpool = { kind: "records", bytes, toMs: this.#completeToMs };
    port.postMessage(message, [bytes]);
  }

  #post(message: ToSpool): void {
    this.#spool?.port.postMessage(message);
  }
}

const newLogId = (): string => randomBytes(8).toString("hex");
