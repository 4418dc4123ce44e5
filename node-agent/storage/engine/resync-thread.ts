/** Entry point of a thread that runs one resync, as source or target, over its own connection. */

import { join } from "node:path";
import { NO_OFFLINE_CHANGES } from "#model/replication/offline-changes.ts";
import { readStreamEnd } from "../change-log/stream-end.ts";
import { clearOfflineChanges, readOfflineChanges } from "../offline-changes/changes-file.ts";
import { runResyncSource } from "../resync/source/source.ts";
import { runResyncTarget } from "../resync/target/target.ts";
import { SealedChannel } from "../transport/sealed-channel.ts";
import { showPath } from "../tree/tree.ts";
import { dataThreadCalls } from "./data-thread-calls.ts";
import { powerCutAfter } from "./power-cut.ts";
import type { DataThreadLink, ResyncFailure, ResyncSpec } from "./resync-link.ts";
import { targetOptions } from "./target-options.ts";
import { type LoggedTarget, withRollbackLog } from "./target-rollback-log.ts";
import { connectSource, failureOf, isAsideFull, runThreadJob, threadClock } from "./thread-job.ts";

type SourceSpec = Extract<ResyncSpec, { role: "source" }>;
type TargetSpec = Extract<ResyncSpec, { role: "target" }>;

function runSource(spec: SourceSpec, link: DataThreadLink): ResyncFailure | null {
  const channel = connectSource(spec, "resync", link);
  if (!(channel instanceof SealedChannel)) return channel;
  const { stateDirectory } = spec;
  const offlineChanges = readOfflineChanges(stateDirectory);
  const rootFds = spec.trees.map(({ rootFd }) => rootFd);
  const onOfflineChangesHandled = (): void => clearOfflineChanges(stateDirectory);
  const result = runResyncSource({
    trees: spec.trees,
    channel,
    dataThread: dataThreadCalls(link),
    offlineChanges: offlineChanges ?? NO_OFFLINE_CHANGES,
    onOfflineChangesHandled,
    endedStream: readStreamEnd(stateDirectory, rootFds),
    powerCutMs: (point) => powerCutAfter(stateDirectory, point)?.atMs,
    clock: threadClock,
    bandwidthBytesPerSecond: spec.bytesPerSecond,
    progress: (progress) => link.report({ kind: "progress", progress }),
    isCancelled: () => link.isCancelled,
  });
  if (!result.ok) return failureOf(result.error, "sourceFault");
  onOfflineChangesHandled();
  return null;
}

function runTarget(
  spec: TargetSpec,
  link: DataThreadLink,
  target: LoggedTarget,
): ResyncFailure | null {
  const channel = new SealedChannel(spec.established, () => link.isCancelled);
  const result = runResyncTarget({ ...targetOptions(spec, link), ...target, channel });
  if (result.ok) return null;
  if (isAsideFull(result.error)) {
    const [path, folder] = [
      showPath(result.error.location.path),
      join(spec.stateDirectory, "aside"),
    ];
    link.report({ kind: "copyNotice", notice: { kind: "noRoom", path, folder } });
  }
  return failureOf(result.error, "targetFault");
}

runThreadJob<SourceSpec | TargetSpec>((spec, link) =>
  spec.role === "source"
    ? runSource(spec, link)
    : withRollbackLog(spec, link, (target) => runTarget(spec, link, target)),
);
