/**
 * fsync(2) on both nodes at once: the peer starts before we do, and the answer waits for both.
 *
 * Who needs durable writes makes them in a rhythm: so many writes to a file, then an fsync, and again.
 * (With O_DSYNC the kernel does, after each write.) Where an open file is used so, both disks begin
 * with the last of those writes, and the fsync joins them when it comes: the way of the write to the
 * peer and back, and to the program and back, costs no time. A guess that was wrong costs one flush.
 *
 * Each write also changes the peer's mtime, and a full fsync would commit its journal for that alone,
 * although the true time is sent only every 100 ms (changed-times.ts). In between, a file whose other
 * metadata is durable there gets fdatasync(2), which covers its content and size.
 */
import { close, fdatasync, fsync, S_IFREG, syncfs } from "../../platform/linux/file.ts";
import type { FileId, Operation, OperationSink } from "../operation.ts";
import type { ChangedTimes } from "./changed-times.ts";
import { EarlyWriteback } from "./early-writeback.ts";
import type { Handle } from "./handle-table.ts";
import type { Node } from "./inode-table.ts";
import type { BlockingCalls, ServedTree } from "./ports.ts";
import type { Replies } from "./replies.ts";

/** As often in a row must an fsync have come after as many writes. */
const RHYTHM_LEAST = 2;

/** `id` 0: here only. `dataOnly`: fdatasync(2). */
type SyncCall = { readonly id: FileId; readonly dataOnly: boolean };

/** Gets 0 or -errno. */
type Done = (error: number) => void;

/** Marks a file, or without one the tree, as flushed in the activity log. */
type LogFlush = (node: Node | null, done: () => void) => void;

/** What both disks were asked for before anybody waited. */
class Flush {
  readonly dataOnly: boolean;
  #error: number | null = null;
  readonly #waiting: Done[] = [];

  constructor(dataOnly: boolean) {
    this.dataOnly = dataOnly;
  }

  /** Whether somebody was told. */
  end(error: number): boolean {
    this.#error = error;
    for (const done of this.#waiting) done(error);
    return this.#waiting.length > 0;
  }

  join(done: Done): void {
    if (this.#error === null) this.#waiting.push(done);
    else done(this.#error);
  }
}

export class Syncs {
  readonly #replies: Replies;
  readonly #blocking: BlockingCalls;
  readonly #sink: OperationSink;
  readonly #times: ChangedTimes;
  readonly #logFlush: LogFlush;
  readonly #writeback: EarlyWriteback;
  /** Of files that nothing has changed since. */
  readonly #begun = new Map<Node, Flush>();
  /** The last full fsync of open files that only writes have changed since. */
  readonly #lastFull = new Map<Node, { isDurable: boolean }>();

  constructor(o: {
    readonly replies: Replies;
    readonly blocking: BlockingCalls;
    readonly sink: OperationSink;
    readonly times: ChangedTimes;
    readonly logFlush: LogFlush;
  }) {
    this.#replies = o.replies;
    this.#blocking = o.blocking;
    this.#sink = o.sink;
    this.#times = o.times;
    this.#logFlush = o.logFlush;
    this.#writeback = new EarlyWriteback(o.blocking);
  }

  /** Answers the current request, without a payload, when both disks have the file. */
  answer(handle: Handle, o: SyncCall): void {
    const { rhythm } = handle;
    const isSame = rhythm.writes === rhythm.last && rhythm.dataOnly === o.dataOnly;
    rhythm.times = isSame ? rhythm.times + 1 : 1;
    rhythm.last = rhythm.writes;
    rhythm.dataOnly = o.dataOnly;
    rhythm.writes = 0;
    const done = this.#deferReply(handle, 0);
    const begun = this.#begun.get(handle.node);
    if (begun !== undefined && (o.dataOnly || !begun.dataOnly)) begun.join(done);
    else if (handle.node.type === S_IFREG) this.#startShared(handle, o, done);
    else this.#start(handle, o, done);
  }

  /** While it runs and the file stays unchanged, other fsyncs of the file join this one. */
  #startShared(handle: Handle, call: SyncCall, done: Done): void {
    const { node } = handle;
    const flush = new Flush(call.dataOnly);
    flush.join(done);
    this.#begun.set(node, flush);
    this.#start(handle, call, (error) => {
      if (this.#begun.get(node) === flush) this.#begun.delete(node);
      flush.end(error);
    });
  }

  /** Gives the current reply when both disks have the file. An fsync that follows joins this flush. */
  answerDurably(handle: Handle, call: SyncCall, replyLength: number): void {
    const flush = new Flush(call.dataOnly);
    flush.join(this.#deferReply(handle, replyLength));
    this.#begun.set(handle.node, flush);
    this.#start(handle, call, (error) => flush.end(error));
  }

  /** Answers the current request when both disks have the whole tree. */
  answerForTree({ id, rootFd }: ServedTree): void {
    const deferred = this.#replies.defer(0);
    this.#times.flush();
    const local = this.#withPeer(null, { kind: "syncfs", id }, (error) =>
      this.#replies.complete(deferred, error),
    );
    if (!this.#blocking.submit("syncfs", rootFd, local)) local(syncfs(rootFd));
  }

  /** Whether the next call of `wrote` starts a flush. */
  flushesAfterWrite({ rhythm }: Handle): boolean {
    return rhythm.times >= RHYTHM_LEAST && rhythm.writes + 1 === rhythm.last;
  }

  /** A write is in the stream: begins what will be asked for next, if the rhythm says so. */
  wrote(handle: Handle, id: FileId, bytes: number): void {
    const { node, rhythm } = handle;
    if (this.#writeback.wrote(bytes)) {
      handle.busy += 1;
      this.#writeback.start(handle.fd, () => this.release(handle));
    }
    const isExpected = this.flushesAfterWrite(handle);
    rhythm.writes += 1;
    if (!isExpected) return;
    const flush = new Flush(rhythm.dataOnly);
    this.#begun.set(node, flush);
    this.#start(handle, { id, dataOnly: rhythm.dataOnly }, (error) => {
      // The disk tells of an error once: it is kept for the next fsync, whether that joins or not.
      if (!flush.end(error) && error < 0) handle.lostError = error;
    });
  }

  /** `node` changes, in its content, attributes or names; or nobody has it open any more. */
  outdate(node: Node): void {
    this.#begun.delete(node);
    this.#lastFull.delete(node);
  }

  /** `node` is written to. */
  outdateContent(node: Node): void {
    this.#begun.delete(node);
  }

  /** A directory moved: a later fsync must follow that in the stream, to cover its file's path. */
  outdateAll(): void {
    this.#begun.clear();
    this.#lastFull.clear();
  }

  /** A call on another thread that used `handle` has ended. */
  release(handle: Handle): void {
    handle.busy -= 1;
    if (!handle.isReleased || handle.busy > 0) return;
    handle.node.busyHandles -= 1;
    close(handle.fd);
  }

  #deferReply(handle: Handle, length: number): Done {
    const deferred = this.#replies.defer(length);
    const lost = handle.lostError;
    handle.lostError = 0;
    return (error) => this.#replies.complete(deferred, error || lost);
  }

  /** Starts the peer's flush and returns the callback for the local one. `done` runs after both. */
  #withPeer(node: Node | null, operation: Operation, done: Done): Done {
    let waitsFor = 3;
    let error = 0;
    const finish: Done = (result) => {
      error ||= result;
      waitsFor -= 1;
      if (waitsFor === 0) done(error);
    };
    this.#sink.submit(operation, () => finish(0));
    this.#sink.hurry();
    this.#logFlush(node, () => finish(0));
    return finish;
  }

  /** As `#withPeer`, for one file. */
  #fileWithPeer(node: Node, { id, dataOnly }: SyncCall, done: Done): Done {
    // The times that changed go along, so that they too are durable.
    const needsMetadata =
      !dataOnly && (this.#times.flushSynced(node) || this.#lastFull.get(node)?.isDurable !== true);
    if (!needsMetadata) return this.#withPeer(node, { kind: "fsync", id, dataOnly: true }, done);
    const full = { isDurable: false };
    if (node.type === S_IFREG) this.#lastFull.set(node, full);
    return this.#withPeer(node, { kind: "fsync", id, dataOnly: false }, (error) => {
      full.isDurable = error === 0;
      done(error);
    });
  }

  #start(handle: Handle, call: SyncCall, done: Done): void {
    const { id, dataOnly } = call;
    const finish = id > 0 ? this.#fileWithPeer(handle.node, call, done) : done;
    handle.busy += 1;
    const local = (result: number) => {
      this.release(handle);
      finish(result);
    };
    // Too many wait already: then everybody waits for this one.
    if (!this.#blocking.submit(dataOnly ? "fdatasync" : "fsync", handle.fd, local)) {
      local(dataOnly ? fdatasync(handle.fd) : fsync(handle.fd));
    }
  }
}
