/**
 * Communication between a data thread and a resync thread. Neither returns to an event
 * loop, so messages on their port are signalled by the loop's eventfd in one direction and by a
 * futex (Atomics.wait) in the other. The resync thread blocks in each call, and the data thread
 * responds between two FUSE requests.
 */

import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import type { ResyncPlan, TargetRecord } from "#model/replication/decide-resync.ts";
import type { DirtySnapshot } from "#model/replication/dirty-set.ts";
import { write } from "../../platform/linux/file.ts";
import type { CopyNotice, PeerAddress, SessionKey } from "../engine-port.ts";
import type { PinnedFile, ResyncProgress, SentBlocks } from "../resync/resync.ts";
import type { BlocksToSave } from "../resync/saved-blocks.ts";
import type { Established } from "../transport/pollable.ts";
import type { Extent } from "../tree/content.ts";
import type { SharedUndo } from "../undo-port.ts";

/** The data thread normally responds within one turn of its loop. A timeout cancels the run. */
const RESPONSE_MS_MAX = 10_000;
const POLL_MS = 50;
const RESPONSE_COUNT = 0;
const CANCELLED = 1;
const ONE = new Uint8Array(BigUint64Array.of(1n).buffer);

export function wake(eventfd: number): void {
  write(eventfd, ONE, ONE.length);
}

export type TreeSpec = {
  readonly rootFd: number;
  readonly exclusions: readonly Uint8Array[];
  readonly image?: string | undefined;
};

type SourceJob = {
  readonly stateDirectory: string;
  readonly moduleId: string;
  readonly nodeId: string;
  readonly address: PeerAddress;
  readonly session: SessionKey;
  readonly bytesPerSecond: number | null;
  readonly userTimeoutMs: number;
};

/** A resync thread's job. It is sent to the thread, so it holds only plain data. */
export type ResyncSpec = {
  readonly trees: readonly TreeSpec[];
  readonly wakeFd: number;
  /** From `newSharedState`. A data process of the previous release sends this key, so it stays. */
  readonly words: SharedArrayBuffer;
} & (
  | ({ readonly role: "source" } & SourceJob)
  | {
      readonly role: "target";
      readonly established: Established;
      readonly attachmentId: string;
      readonly stateDirectory: string;
    }
  /** A verification, which changes neither copy (../verify). */
  | ({ readonly role: "comparisonSource" } & SourceJob)
  | {
      readonly role: "comparisonTarget";
      readonly stateDirectory: string;
      readonly established: Established;
    }
);

/**
 * Calls from the resync thread. A sync point is a stream position since which the change log lists
 * the changes. A *backfill* sends large files' content through the live stream; `number` identifies
 * such a file. See `DataThreadCalls` and `BackfillCalls` in ../resync/resync.ts.
 */
export type ResyncCall =
  | { readonly kind: "takeDirty" | "pause" | "resume" | "requestCount" }
  | { readonly kind: "attach"; readonly backlog?: readonly PinnedFile[] | null }
  /** `mark` notes the stream's current end. `isMarkReached`: has the peer applied that much? */
  | { readonly kind: "mark" | "isMarkReached" }
  | { readonly kind: "plan"; readonly target: TargetRecord }
  | { readonly kind: "canBackfill" | "endBackfill" }
  /** A *checkpoint* lets a retry continue. It builds on a point, which the first two return. */
  | { readonly kind: "newestPoint" | "beginCheckpoint" | "commitCheckpoint" }
  | { readonly kind: "changesSince"; readonly point: string }
  | { readonly kind: "sendBlocks"; readonly number: number; readonly extents: readonly Extent[] }
  | { readonly kind: "releaseFile"; readonly number: number }
  /**
   * The remaining calls are the target's. This one makes the data thread save the old state of
   * whatever the stream changes in the `undo` logs, so that an unfinished resync can be rolled
   * back.
   */
  | { readonly kind: "keepFallback"; readonly undo: SharedUndo }
  /** Makes the data thread save the blocks of `file` before the stream overwrites them. */
  | { readonly kind: "keepBlocks"; readonly file: BlocksToSave; readonly identity: string }
  /** Allocates the holes of the tree's image. Returns 0 or -errno. */
  | { readonly kind: "reserveImage"; readonly tree: number }
  | { readonly kind: "setBackfilling"; readonly isBackfilling: boolean };
export type ResyncReport =
  | { readonly kind: "progress"; readonly progress: ResyncProgress }
  | { readonly kind: "copyNotice"; readonly notice: CopyNotice }
  | { readonly kind: "compared"; readonly result: ComparisonResult }
  | { readonly kind: "finished"; readonly failure: ResyncFailure | null };

/** Why a run ended early. `errno` is set only if this node's own disk caused it. */
export type ResyncFailure = {
  readonly reason: string;
  readonly errno: number | null;
  /** The file operation that returned `errno`. */
  readonly operation?: string;
  readonly isUnreachable?: boolean;
};
export type ResyncMessage = ResyncCall | ResyncReport;
export type ResyncResponse = boolean | number | string | DirtySnapshot | ResyncPlan | SentBlocks;
/** A data process of the previous release sends this too, so the key must stay. */
type ResponseMessage = { readonly answer: ResyncResponse };

/** One run's shared memory: a counter of responses to wait on, and a cancellation flag. */
export const newSharedState = (): SharedArrayBuffer => new SharedArrayBuffer(8);

export interface ResyncLink {
  /** Passes each pending message to `take`, and sends back any response that it returns. */
  drain(take: (message: ResyncMessage) => ResyncResponse | null): void;
  cancel(): void;
  close(): void;
}

/** The data thread's end. */
export class ResyncWorkerLink implements ResyncLink {
  readonly #port: MessagePort;
  readonly #sharedState: Int32Array;
  onClose?: () => void;

  constructor(port: MessagePort, sharedMemory: SharedArrayBuffer) {
    this.#port = port;
    this.#sharedState = new Int32Array(sharedMemory);
  }

  drain(take: (message: ResyncMessage) => ResyncResponse | null): void {
    for (;;) {
      const received: { message: ResyncMessage } | undefined = receiveMessageOnPort(this.#port);
      if (received === undefined) return;
      const answer = take(received.message);
      if (answer !== null) this.#respond({ answer });
    }
  }

  cancel(): void {
    Atomics.store(this.#sharedState, CANCELLED, 1);
  }

  close(): void {
    this.#port.close();
    this.onClose?.();
  }

  #respond(answer: ResponseMessage): void {
    this.#port.postMessage(answer);
    Atomics.add(this.#sharedState, RESPONSE_COUNT, 1);
    Atomics.notify(this.#sharedState, RESPONSE_COUNT);
  }
}

/** The resync thread's end. */
export class DataThreadLink {
  readonly #port: MessagePort;
  readonly #sharedState: Int32Array;
  readonly #wakeFd: number;

  constructor(port: MessagePort, sharedMemory: SharedArrayBuffer, wakeFd: number) {
    this.#port = port;
    this.#sharedState = new Int32Array(sharedMemory);
    this.#wakeFd = wakeFd;
  }

  get isCancelled(): boolean {
    return Atomics.load(this.#sharedState, CANCELLED) !== 0;
  }

  report(report: ResyncReport): void {
    this.#port.postMessage(report);
    wake(this.#wakeFd);
  }

  /** Null if the run was cancelled or the data thread did not respond. The run must then end. */
  call(call: ResyncCall): ResyncResponse | null {
    if (this.isCancelled) return null;
    const before = Atomics.load(this.#sharedState, RESPONSE_COUNT);
    this.#port.postMessage(call);
    wake(this.#wakeFd);
    for (let waitedMs = 0; waitedMs < RESPONSE_MS_MAX; waitedMs += POLL_MS) {
      // The wake-up for the previous response may arrive late.
      Atomics.wait(this.#sharedState, RESPONSE_COUNT, before, POLL_MS);
      if (Atomics.load(this.#sharedState, RESPONSE_COUNT) !== before || this.isCancelled) break;
    }
    const received: { message: ResponseMessage } | undefined = receiveMessageOnPort(this.#port);
    if (received !== undefined) return received.message.answer;
    // A late response would be taken for the next call's.
    Atomics.store(this.#sharedState, CANCELLED, 1);
    return null;
  }
}
