/** One attempt of a resync, with the real source and target in one thread, message by message. */
import { ChangeRecord, checkpointOf, pointOf } from "#model/replication/change-record.ts";
import { planResync } from "#model/replication/decide-resync.ts";
import { NOTHING } from "#model/replication/dirty-set.ts";
import {
  type TargetLink,
  targetOptions,
} from "../../../../node-agent/storage/engine/target-options.ts";
import { withRollbackLog } from "../../../../node-agent/storage/engine/target-rollback-log.ts";
import type {
  DataThreadCalls,
  ResyncSummary,
} from "../../../../node-agent/storage/resync/resync.ts";
import { runResyncSource } from "../../../../node-agent/storage/resync/source/source.ts";
import { applyBatch } from "../../../../node-agent/storage/resync/target/serve-source.ts";
import { ResyncTarget } from "../../../../node-agent/storage/resync/target/target.ts";
import { DirectStream } from "../../../../node-agent/storage/resync/testing/direct-stream.ts";
import { idleDataThread } from "../../../../node-agent/storage/resync/testing/pair.ts";
import { decodeRecord } from "../../../../node-agent/storage/resync/wire.ts";
import type { RecordChannel } from "../../../../node-agent/storage/transport/record-channel.ts";
import { withDirectory } from "../../../../node-agent/storage/tree/with-directory.ts";
import { LoopUndo } from "../../../../node-agent/storage/undo/loop-undo.ts";
import type { History } from "./application.ts";

const CHECKPOINT_DUE_MS = 10_000;

export type Folders = { readonly source: string; readonly target: string; readonly state: string };

export type AttemptOptions = {
  /** The source's history, which the attempt extends. */
  readonly history: History;
  readonly hasCheckpoints?: boolean | undefined;
  /** Stops when the target has applied every change, but has not yet discarded its rollback data. */
  readonly stopsBeforeFinish?: boolean;
  readonly afterFirstPass?: () => void;
  /** Called after each resync message, and after each operation that is replicated during the resync. */
  readonly afterMessage?: (kind: string) => void;
};

export function recordOf(history: History): ChangeRecord {
  const record = new ChangeRecord("no point yet");
  for (const event of history) event(record);
  return record;
}

/** Throws if the attempt fails. */
export function attempt(folders: Folders, options: AttemptOptions): ResyncSummary["comparison"] {
  // The id must be unique within a history and deterministic. The no-op entry reserves it.
  const attachmentId = `a${options.history.length}`;
  options.history.push(() => undefined);
  const undo = new LoopUndo();
  const link: TargetLink = {
    isCancelled: false,
    report: () => undefined,
    call: (call) => {
      if (call.kind === "keepFallback") undo.start(call.undo);
      return true;
    },
  };
  let nowMs = 0;
  const afterMessage = (kind: string): void => {
    if (options.hasCheckpoints && (kind === "list" || kind === "write")) nowMs += CHECKPOINT_DUE_MS;
    options.afterMessage?.(kind);
  };
  const stream = new DirectStream(folders.target, undo, ({ kind }) => afterMessage(kind));
  let comparison: ResyncSummary["comparison"] = null;
  const runSource = (rootFd: number, channel: RecordChannel): void => {
    let isStopped = false;
    const result = runResyncSource({
      trees: [{ rootFd, exclusions: [] }],
      channel,
      dataThread: dataThreadCalls(options, stream, attachmentId),
      clock: { nowMs: () => nowMs, sleepMs: () => undefined },
      bandwidthBytesPerSecond: null,
      progress: (progress) => {
        ({ comparison } = progress);
        isStopped = options.stopsBeforeFinish === true && progress.phase === "syncing";
      },
      isCancelled: () => isStopped,
    });
    if (!result.ok && !isStopped)
      throw new Error(`the resync failed: ${JSON.stringify(result.error)}`);
  };
  withDirectory(folders.target, (rootFd) => {
    const copy = {
      stateDirectory: folders.state,
      attachmentId,
      trees: [{ rootFd, exclusions: [] }],
    };
    withRollbackLog(copy, link, (logged) => {
      const responses: Uint8Array[] = [];
      const channel = channelOf((record) => responses.push(record), []);
      const target = new ResyncTarget({ ...targetOptions(copy, link), ...logged, channel });
      const toTarget = channelOf((record) => deliver(target, record, afterMessage), responses);
      try {
        withDirectory(folders.source, (sourceFd) => runSource(sourceFd, toTarget));
        return null;
      } finally {
        target.close();
        stream.close();
        undo.releaseRollbackLog();
      }
    });
  });
  return comparison;
}

const channelOf = (send: (record: Uint8Array) => void, received: Uint8Array[]): RecordChannel => ({
  send: (record) => send(Buffer.from(record)),
  receive: () => {
    const record = received.shift();
    if (record === undefined) throw new Error("the target did not answer");
    return record;
  },
  close: () => undefined,
});

function deliver(target: ResyncTarget, record: Uint8Array, after: (kind: string) => void): void {
  const messages = decodeRecord(record);
  if (!messages.ok) throw new Error(messages.error);
  applyBatch(
    messages.value,
    (message) => target.prepare(message),
    (message) => {
      target.apply(message);
      after(message.kind);
    },
  );
}

function dataThreadCalls(
  { history, afterFirstPass }: AttemptOptions,
  stream: DirectStream,
  attachmentId: string,
): DataThreadCalls {
  const begin = (point: string): string => {
    history.push((record) => record.begin(point));
    return point;
  };
  const beginCheckpoint = (): string => begin(checkpointOf(attachmentId, history.length));
  let pending = afterFirstPass;
  return {
    ...idleDataThread(),
    plan: (target) => planResync(recordOf(history), target),
    takeDirty: () => {
      if (pending === undefined) return NOTHING;
      const { length } = history;
      pending();
      pending = undefined;
      return recordOf([(record) => record.begin("pass"), ...history.slice(length)]).all();
    },
    attach: (backlog) => {
      if (backlog === null) begin(pointOf(attachmentId, 0));
      return stream.attach(backlog);
    },
    backfill: {
      ...stream.dataThread,
      newestPoint: () => recordOf(history).points.at(-1) ?? beginCheckpoint(),
      changesSince: (point) => recordOf(history).since(point),
      beginCheckpoint,
      end: () => begin(pointOf(attachmentId, 0)),
    },
  };
}
