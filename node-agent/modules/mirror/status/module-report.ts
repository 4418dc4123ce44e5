import type {
  ModuleReport,
  ReplicationFacts,
  ReplicationTraffic,
} from "#model/contract/agent/report.ts";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { AsideFacts } from "#model/contract/status/aside.ts";
import type { ComparisonFacts } from "#model/contract/status/comparison.ts";
import { hasCode } from "#model/problems/problem.ts";
import type { Explanation } from "#model/quorum/explanation.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { statusOf } from "#model/states/node-state.ts";
import { reportedProblems } from "../../../platform/reports/problem-list.ts";
import { sentence } from "../../../platform/reports/sentence.ts";
import type { EngineMetrics, ResyncProgress } from "../../../storage/engine-port.ts";
import { checkerFacts } from "../../lifecycle/checker-commands.ts";
import { addressFacts, maintenanceFacts, resourceFacts } from "../../lifecycle/report-facts.ts";
import type { MirrorModule } from "../quorum/mirror-module.ts";
import type { CopyIdentity } from "./copy-identity.ts";

export type ReportInputs = {
  readonly module: MirrorModule;
  readonly moduleId: string;
  readonly nodeId: string;
  readonly now: { readonly bootMs: number; readonly unixMs: number };
  readonly version: number;
  readonly warnings: readonly string[];
  readonly trees: readonly string[];
  readonly sinceMs: UnixMs;
  readonly metrics: EngineMetrics | null;
  readonly resync: ResyncProgress | null;
  readonly traffic: ReplicationTraffic | null;
  readonly isAttached: boolean;
  /** Null unless the copy is held. */
  readonly heldUntilMs: UnixMs | null;
  readonly aside?: AsideFacts | null;
  readonly comparison: ComparisonFacts;
  /** Null before the first check. */
  readonly preflight: readonly PreflightFinding[] | null;
  readonly attachedSinceMs: UnixMs | null;
  /** See storage/change-log/incomplete-marker.ts. */
  readonly isHalfWritten: boolean;
  readonly identity: CopyIdentity;
  readonly fallbackAtMs?: number | undefined;
  readonly leaseRemainingMs: number | null;
  readonly leaseVoters: readonly string[];
};

export function moduleReport(inputs: ReportInputs): ModuleReport {
  const { module } = inputs;
  const { durable, stranded } = module;
  const { view } = module.service;
  const readiness = statusOf({
    state: view.state,
    runsScripts: view.runsScripts || view.state !== view.target,
    isResynchronising: view.state === "SECOND" && !module.target.isReady,
    awaitsFirstResults: module.service.checks.awaitsFirstResults,
  });
  const { leaseRemainingMs, leaseVoters, heldUntilMs } = inputs;
  const job = view.state === "STOP" ? module.stoppingJob : null;
  const jobText = job && `stopped by a job: ${job.title} (${job.id})`;
  const cause = heldUntilMs === null ? jobText : heldText(heldUntilMs);
  const { reason, advice }: Explanation = cause === null ? module.explanation : { reason: cause };
  return {
    moduleId: inputs.moduleId,
    mode: "mirror",
    state: view.state,
    scriptsEnded: !module.isFenced && !view.runsScripts && view.state === view.target,
    readiness: module.isFenced ? "NotReady" : module.service.application.readiness(readiness),
    why: sentence(reason),
    ...(advice === undefined ? {} : { choosesCopy: true }),
    ...(job === null ? {} : { stoppedByJob: job.id }),
    sinceMs: inputs.sinceMs,
    quorum: {
      epoch: durable.epoch,
      primary: durable.primary,
      inSync: [...durable.inSync],
      outdated: durable.outdated,
      grant:
        leaseRemainingMs === null
          ? null
          : { voters: [...leaseVoters], remainingMs: Math.max(0, Math.floor(leaseRemainingMs)) },
      fenced: module.isFenced,
      ...(stranded === null ? {} : { stranded }),
      ...(view.state === "WAIT" ? { blocked: module.waitCause === "blocked" } : {}),
      transition: module.transition,
      historyId: durable.historyId,
      copyHistoryId: durable.copyHistoryId,
      unclean: durable.isUnclean,
      outdatedSinceMs: durable.outdatedSinceMs,
      ...(durable.lentVote === undefined ? {} : { voteLent: true }),
    },
    replication: replicationFacts(inputs),
    ...(inputs.aside ? { aside: inputs.aside } : {}),
    ...(heldUntilMs === null ? {} : { heldUntilMs }),
    vips: addressFacts(module.service, durable.epoch),
    resources: resourceFacts(module.service),
    checkers: checkerFacts(module.service.checks.suspensions),
    configurationVersion: inputs.version,
    maintenance: maintenanceFacts(durable.maintenance, inputs.now),
    ...(inputs.preflight === null ? {} : { preflight: [...inputs.preflight] }),
    warnings: inputs.warnings.slice(0, 20).map(sentence),
    problems: reportedProblems([
      ...module.problems.all.filter(
        (problem) => module.awaitsCopyChoice || !hasCode("directoryAdded")(problem),
      ),
      ...module.service.application.problems(inputs),
      ...module.service.checks.problems,
      ...module.service.addresses.problems.all,
    ]),
  };
}

/** Also the result of the `hold` command. */
export const heldText = (untilMs: UnixMs): string =>
  `held for backup: replication to this node is paused until ${utcText(untilMs)}`;

function replicationFacts(inputs: ReportInputs): ReplicationFacts {
  const { metrics, resync } = inputs;
  return {
    attached: inputs.isAttached,
    lagMs: Math.max(0, Math.round(metrics?.oldestUnacknowledgedMs ?? 0)),
    backlogBytes: metrics?.bytesUnacknowledged ?? 0,
    traffic: inputs.traffic,
    attachedSinceMs: inputs.attachedSinceMs,
    ...inputs.module.copy.lossFacts,
    ...inputs.identity,
    halfWritten: inputs.isHalfWritten,
    ...(inputs.fallbackAtMs === undefined ? {} : { fallbackAtMs: inputs.fallbackAtMs }),
    comparison: inputs.comparison,
    ...(metrics === null || inputs.module.durable.primary !== inputs.nodeId
      ? {}
      : { alone: { changes: metrics.changesAlone, bytes: metrics.bytesAlone } }),
    resync:
      resync === null
        ? null
        : {
            kind: resync.comparison?.kind ?? "full",
            ...(resync.comparison === null ? {} : { why: sentence(resync.comparison.why) }),
            phase: PHASES[resync.phase] ?? "copying",
            doneBytes: Math.min(resync.bytesChecked, resync.bytesTotal),
            totalBytes: resync.bytesTotal,
            bytesPerSecond: Math.round(resync.bytesPerSecond),
            ...(resync.secondsLeft === null ? {} : { secondsLeft: resync.secondsLeft }),
          },
    trees: inputs.trees.map(sentence),
  };
}

/** Maps the phases of a resync (node-agent/storage/resync) to those that status shows. */
const PHASES: Readonly<Record<string, "comparing" | "copying" | "attaching" | "recording">> = {
  counting: "comparing",
  comparing: "comparing",
  catchingUp: "copying",
  backfilling: "copying",
  finalPass: "attaching",
  syncing: "attaching",
  finished: "recording",
};
