/** Entry point of a verification thread, which compares both copies as source or target. */

import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import { EVERYTHING } from "#model/replication/dirty-set.ts";
import type { Result } from "#model/shared/result.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import type { ResyncError } from "../resync/resync.ts";
import { SealedChannel } from "../transport/sealed-channel.ts";
import type { ComparisonCalls } from "../verify/comparison.ts";
import { runComparisonSource } from "../verify/source.ts";
import { runComparisonTarget } from "../verify/target.ts";
import type { DataThreadLink, ResyncFailure, ResyncSpec } from "./resync-link.ts";
import { connectSource, failureOf, runThreadJob, threadClock } from "./thread-job.ts";

type SourceSpec = Extract<ResyncSpec, { role: "comparisonSource" }>;
type TargetSpec = Extract<ResyncSpec, { role: "comparisonTarget" }>;

/**
 * Timeout for the secondary to apply the stream up to a marked position. That normally takes
 * milliseconds, so a secondary this slow is about to be detached.
 */
const MARK_MS_MAX = 10_000;
const MARK_POLL_MS = 1;

function compareAsSource(spec: SourceSpec, link: DataThreadLink): ResyncFailure | null {
  const channel = connectSource(spec, "comparison", link);
  if (!(channel instanceof SealedChannel)) return channel;
  const result = runComparisonSource({
    trees: spec.trees,
    stateDirectory: spec.stateDirectory,
    channel,
    dataThread: dataThreadCalls(link),
    clock: threadClock,
    bytesPerSecond: spec.bytesPerSecond,
    progress: (progress) => link.report({ kind: "progress", progress }),
    isCancelled: () => link.isCancelled,
  });
  return reportResult(result, "sourceFault", link);
}

function compareAsTarget(spec: TargetSpec, link: DataThreadLink): ResyncFailure | null {
  const isCancelled = (): boolean => link.isCancelled;
  const channel = new SealedChannel(spec.established, isCancelled);
  const result = runComparisonTarget({
    trees: spec.trees,
    stateDirectory: spec.stateDirectory,
    channel,
    isCancelled,
  });
  return reportResult(result, "targetFault", link);
}

function reportResult(
  result: Result<ComparisonResult, ResyncError>,
  localFaultKind: "sourceFault" | "targetFault",
  link: DataThreadLink,
): ResyncFailure | null {
  if (!result.ok) return failureOf(result.error, localFaultKind);
  link.report({ kind: "compared", result: result.value });
  return null;
}

function dataThreadCalls(link: DataThreadLink): ComparisonCalls {
  return {
    mark: () => {
      if (link.call({ kind: "mark" }) !== true) return false;
      for (const sinceMs = bootMs(); bootMs() - sinceMs < MARK_MS_MAX;) {
        const isReached = link.call({ kind: "isMarkReached" });
        if (typeof isReached !== "boolean") return false;
        if (isReached) return true;
        threadClock.sleepMs(MARK_POLL_MS);
      }
      return false;
    },
    touched: () => {
      const response = link.call({ kind: "takeDirty" });
      const isSnapshot = response !== null && typeof response === "object" && "entries" in response;
      return isSnapshot ? response : EVERYTHING;
    },
    pause: () => link.call({ kind: "pause" }) === true,
    resume: () => {
      link.call({ kind: "resume" });
    },
  };
}

runThreadJob<SourceSpec | TargetSpec>((spec, link) =>
  spec.role === "comparisonSource" ? compareAsSource(spec, link) : compareAsTarget(spec, link),
);
