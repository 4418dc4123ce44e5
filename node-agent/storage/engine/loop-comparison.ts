/**
 * The data thread's part in comparing both copies (node-agent/storage/verify): it marks instants of the
 * stream for the thread that compares, says what was touched since, and holds the application for a
 * moment where a place is written all the time. Neither copy is changed, and the stream goes on.
 */
import { DirtySet } from "#model/replication/dirty-set.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { PeerAddress } from "../engine-port.ts";
import type { Sender } from "../stream/sender.ts";
import type { Established } from "../transport/pollable.ts";
import type { CoreContext, ServedTrees } from "./loop-context.ts";
import type { ResyncAnswer, ResyncLink, ResyncMessage } from "./resync-link.ts";

/** So long the application is held at most, whatever the comparing thread does. */
const HELD_MS_MAX = 500;

export class PrimaryComparison {
  readonly #context: CoreContext;
  readonly #sender: Sender;
  readonly #trees: ServedTrees;
  readonly #touched = new DirtySet();
  #link: ResyncLink | null = null;
  #mark = 0;
  #heldAtMs: BootMs | null = null;

  constructor(context: CoreContext, sender: Sender, trees: ServedTrees) {
    this.#context = context;
    this.#sender = sender;
    this.#trees = trees;
  }

  /** No request may be handled. */
  get isHolding(): boolean {
    return this.#heldAtMs !== null;
  }

  /** With the secondary that is attached at `address`. Null, or why not. */
  start(address: PeerAddress, bytesPerSecond: number | null): string | null {
    const { sessions, moduleId, nodeId, replTimeoutMs } = this.#context;
    const session = sessions.newest();
    if (this.#link !== null) return "a comparison is already running";
    if (session === null) return "the peer link is down";
    this.#link = this.#context.startResync({
      role: "comparisonSource",
      stateDirectory: this.#context.stateDirectory,
      moduleId,
      nodeId,
      address,
      session,
      bytesPerSecond,
      userTimeoutMs: replTimeoutMs,
    });
    return null;
  }

  /** Breaks off one that runs: nobody can tell then whether the copies are equal. */
  end(why: string): void {
    if (this.#link === null) return;
    this.#link.cancel();
    this.#close();
    this.#context.emit({ kind: "comparisonEnded", result: null, why });
  }

  tick(nowMs: BootMs): void {
    this.drain();
    if (this.#heldAtMs !== null && nowMs - this.#heldAtMs > HELD_MS_MAX) this.#heldAtMs = null;
  }

  drain(): void {
    this.#link?.drain((message) => this.#answer(message));
  }

  #answer(message: ResyncMessage): ResyncAnswer | null {
    switch (message.kind) {
      case "mark":
        // Times travel later than what changed them: those of before the mark belong before it.
        this.#trees.flushTimes();
        this.#touched.take();
        this.#trees.watch(this.#touched);
        this.#mark = this.#sender.window.lastSequence;
        return true;
      case "isMarkReached":
        return this.#sender.window.appliedSequence >= this.#mark;
      case "takeDirty":
        this.#trees.watch(null);
        return this.#touched.take();
      case "pause":
        this.#heldAtMs = this.#context.nowMs();
        return true;
      case "resume":
        this.#heldAtMs = null;
        return true;
      case "progress":
        this.#context.emit({ kind: "comparisonProgress", progress: message.progress });
        return null;
      case "compared":
        this.#close();
        this.#context.emit({ kind: "comparisonEnded", result: message.result, why: "" });
        return null;
      case "finished":
        this.end(message.failure?.reason ?? "the comparison ended without a result");
        return null;
      default:
        return false;
    }
  }

  #close(): void {
    this.#link?.close();
    this.#link = null;
    this.#heldAtMs = null;
    this.#trees.watch(null);
  }
}

/** The secondary's: a thread that reads, and at its end knows what the primary found. */
export class SecondaryComparison {
  readonly #context: CoreContext;
  #link: ResyncLink | null = null;

  constructor(context: CoreContext) {
    this.#context = context;
  }

  start(established: Established): void {
    // The primary has begun anew, so that nobody waits for the one before.
    this.end();
    this.#link = this.#context.startResync({
      role: "comparisonTarget",
      stateDirectory: this.#context.stateDirectory,
      established,
    });
  }

  end(): void {
    this.#link?.cancel();
    this.#link?.close();
    this.#link = null;
  }

  drain(): void {
    this.#link?.drain((message) => {
      if (message.kind === "compared") {
        this.#context.emit({ kind: "comparisonEnded", result: message.result, why: "" });
      }
      if (message.kind === "finished") this.end();
      return null;
    });
  }
}
