/**
 * Jobs, such as drills, moves, rollouts and backups, run step by step. A job
 * has one task per module and cluster. The tasks of a wave run in parallel, their steps in order.
 */

import * as z from "zod/mini";
import { Move, PIECES_MAX } from "../cluster/configuration.ts";
import { BaseVersion, VersionNumber } from "../cluster/versions.ts";
import {
  ClusterName,
  Count,
  Id,
  ModuleName,
  NodeName,
  Sentence,
  Sha256Hex,
  UnixMs,
  Word,
} from "../common.ts";
import { PreflightFinding } from "../diagnostics/preflight.ts";
import { ProtectSettings } from "../protect/protect-job.ts";
import { ManifestScope } from "../protect/standby.ts";
import { RepositoryFacts, RestoreSpec } from "./backups.ts";
import { GrowthSettings } from "./growth.ts";
import {
  MachinePatchSettings,
  PackageSpecs,
  PatchSettings,
  RebootPolicy,
  Script,
} from "./patching.ts";
import { UpdateSettings } from "./updates.ts";

export const StepKind = z.enum([
  "switch",
  "return",
  "address",
  "compare",
  "drain",
  "start",
  "install",
  "apply",
  "healthy",
  "watch",
  "rollback",
  "download",
  "plan",
  "stop",
  "upgrade",
  "reboot",
  "resume",
  "protected",
  "connect",
  "schedule",
  "backup",
  "verify",
  "fetch",
  "halt",
  "swap",
  "promote",
  "launch",
  "replicate",
  "prepare",
  "retire",
  "pair",
  "assign",
  "revert",
  "join",
  "resync",
  "record",
  "accounts",
  "create",
  "handover",
  "recall",
  "uninstall",
  "restore",
  "release",
  "carry",
  "machine",
  "grow",
  "obtain",
  "provision",
  "rehearse",
  "survey",
  // Only in stored jobs.
  "enable",
  "package",
  "restart",
  "template",
  "review",
  "equip",
  "copy",
  "confirm",
  "conclude",
  "attach",
  "detach",
]);
export type StepKind = z.infer<typeof StepKind>;

/** `unknown`: the result was not observed. */
export const StepState = z.enum(["waiting", "running", "done", "failed", "unknown", "skipped"]);
export type StepState = z.infer<typeof StepState>;

export const JobStep = z.object({
  kind: StepKind,
  node: z.optional(NodeName),
  /** Patches: the module that the step concerns, if only one. */
  module: z.optional(ModuleName),
  /** Patches: the step acts in the machine `module`. Since 0.7.0. */
  isInside: z.optional(z.boolean()),
  /** `upgrade` in a machine: its last backup before the step, and whether an archive leads on from it. */
  backup: z.optional(z.object({ id: z.string(), isArchived: z.boolean() })),
  /** Patches and moves: a failure runs only the undo steps of its own stage. */
  stage: z.optional(Count),
  /** Restores: the previous epoch, if the restoring node was primary with its peer in sync, or takes over from it first. */
  inSyncEpoch: z.optional(Count),
  /** `fetch`: the nodes have no data that the module could serve instead of the restored data. */
  isRebuild: z.optional(z.boolean()),
  /** `halt`: the node that was primary at the stop, and so has the last writes. */
  lastPrimary: z.optional(NodeName),
  /** `swap`: the set of the previous files needs a source that nothing keeps. */
  isSetAtRisk: z.optional(z.boolean()),
  /** In a job that enables backups. */
  repository: z.optional(RepositoryFacts),
  /** The step has found a fault that does not make its job fail. */
  isWarning: z.optional(z.boolean()),
  /** `promote`: the history that began with the restored data. */
  historyId: z.optional(z.string()),
  /** Runs only after an earlier step has failed, to restore the state before the task. */
  isUndo: z.optional(z.boolean()),
  state: StepState,
  /** The progress, then the result. */
  text: Sentence,
  startedAtMs: z.optional(UnixMs),
  finishedAtMs: z.optional(UnixMs),
  /** `switch`: how long no node served, if the event log shows it. */
  serviceDownMs: z.optional(Count),
  /** Until then, only the process that started the step's action may perform it. */
  claimedUntilMs: z.optional(UnixMs),
  /** Since when the result is provisional, because reports may still change it. */
  provisionalSinceMs: z.optional(UnixMs),
});
export type JobStep = z.infer<typeof JobStep>;

export const JobTask = z.object({
  clusterId: ClusterName,
  /** `all` in a patch, an upgrade or an update, which have one task per cluster. */
  moduleId: ModuleName,
  wave: Count,
  state: StepState,
  text: Sentence,
  /** Rollouts: the cluster's version before, and the one that was installed. */
  versions: z.optional(z.object({ from: VersionNumber, to: VersionNumber })),
  /** Rollouts: the cluster's newest version when the job was started. Since 0.6.0. */
  base: z.optional(BaseVersion),
  /** The end of the maintenance window in which the task began. */
  windowEndsAtMs: z.optional(UnixMs),
  /** A cluster's task has succeeded, and whether it had anything to change. Since 0.7.0. */
  isChanged: z.optional(z.boolean()),
  /** The task has succeeded, but `text` is a warning. Since 0.7.0. */
  isWarning: z.optional(z.boolean()),
  steps: z.array(JobStep),
});
export type JobTask = z.infer<typeof JobTask>;

/** The kinds of jobs, with the titles that the console, the CLI and the event log show. */
export const JOB_TITLES = {
  drill: "Failover test",
  drain: "Drain",
  undrain: "Undrain",
  rollout: "Rollout",
  patch: "Patch",
  upgrade: "Upgrade",
  schedule: "Backup setup",
  backup: "Backup",
  verify: "Backup verification",
  restore: "Restore",
  move: "Move",
  protect: "Protection",
  update: "Update",
  grow: "Disk growth",
} as const;

export const JobSummary = z.object({
  id: Id,
  kind: z.enum(Object.keys(JOB_TITLES) as (keyof typeof JOB_TITLES)[]),
  /** The node of a drain or undrain, the cluster or the number of clusters of a patch or an upgrade; otherwise the module. */
  subject: z.string(),
  actor: z.string(),
  /** `incomplete`: nothing failed, but tasks were skipped. `planned`: a dry run. */
  state: z.enum(["planned", "running", "done", "incomplete", "failed", "unknown"]),
  text: Sentence,
  createdAtMs: UnixMs,
  finishedAtMs: z.nullable(UnixMs),
});
export type JobSummary = z.infer<typeof JobSummary>;

export const Job = z.extend(JobSummary, {
  /** When the control plane last worked on the job, to the minute. */
  checkedAtMs: UnixMs,
  /** Why no further task starts. */
  stopReason: z.optional(Sentence),
  /** An operator has cancelled this protect job, so it rolls back even after the handover. */
  isCancelled: z.optional(z.boolean()),
  /** The job does not wait for maintenance windows. */
  ignoresWindows: z.optional(z.boolean()),
  /** No cluster's maintenance window is open, and the job checks them again at this time. */
  pausedUntilMs: z.optional(UnixMs),
  tasks: z.array(JobTask),
  drill: z.optional(
    z.object({
      moduleVersion: VersionNumber,
      productVersion: z.string(),
      addressDriver: z.string(),
      readiness: z.array(PreflightFinding),
    }),
  ),
  rollout: z.optional(
    z.object({
      sha256: Sha256Hex,
      watchMs: Count,
      /** Each cluster keeps its own files, and `sha256` is the canary's archive. */
      keepsFiles: z.optional(z.boolean()),
      /** Each cluster restarts with its pending version. Since 0.6.0. */
      appliesPending: z.optional(z.boolean()),
      /** The parameters to set. Their values may be secrets, so they are in the blob `sha256`. */
      values: z.optional(z.object({ names: z.array(z.string()), sha256: Sha256Hex })),
    }),
  ),
  /** Patches and upgrades. */
  patch: z.optional(PatchSettings),
  /** Absent if a patch leaves the machines alone. */
  machinePatch: z.optional(MachinePatchSettings),
  growth: z.optional(GrowthSettings),
  upgrade: z.optional(z.object({ rehearses: z.boolean() })),
  restore: z.optional(RestoreSpec),
  move: z.optional(
    z.extend(Move, { notes: z.array(Sentence), manifest: z.optional(ManifestScope) }),
  ),
  protect: z.optional(ProtectSettings),
  update: z.optional(UpdateSettings),
});
export type Job = z.infer<typeof Job>;

export const EnableAnswer = z.object({
  job: Job,
  /** Null unless the key is new. No request returns it once backups are enabled. */
  recoveryKey: z.nullable(z.string()),
});
export type EnableAnswer = z.infer<typeof EnableAnswer>;

/** All newest first. */
/** With `dryRun`, a request is checked and planned but not started. */
export const DrainRequest = z.object({ dryRun: z.optional(z.boolean()) });
export const DrillRequest = z.extend(DrainRequest, {
  /** False: do not compare the copies, which reads all data on both nodes. */
  verify: z.optional(z.boolean()),
});
export type DrillRequest = z.infer<typeof DrillRequest>;

export const ROLLOUT_CLUSTERS_MAX = 500;
export const ROLLOUT_BATCH = 5;
export const ROLLOUT_BATCH_MAX = 20;
export const ROLLOUT_WATCH_MS = 300_000;
const ROLLOUT_WATCH_MS_MAX = 86_400_000;

export const RolloutRequest = z.extend(DrainRequest, {
  module: ModuleName,
  /** In order; the first is the canary. */
  clusters: z.array(ClusterName).check(z.minLength(1), z.maxLength(ROLLOUT_CLUSTERS_MAX)),
  /** The .safe file, as uploaded to `POST /v1/clusters/CANARY/pieces`. Absent: only `values` change. */
  pieces: z.optional(z.array(Sha256Hex).check(z.minLength(1), z.maxLength(PIECES_MAX))),
  /** Parameter values that replace those of each cluster. */
  values: z.optional(z.record(Word, z.string().check(z.maxLength(8192)))),
  /** In place of `pieces` and `values`: apply the version that is pending in each cluster. */
  pending: z.optional(z.boolean()),
  /** Do not wait for the clusters' maintenance windows. */
  ignoreWindows: z.optional(z.boolean()),
  /** Clusters that are updated in parallel after the canary. */
  batch: z.optional(z.int().check(z.minimum(1), z.maximum(ROLLOUT_BATCH_MAX))),
  /** How long a cluster must stay healthy after its restart. */
  watchMs: z.optional(Count.check(z.maximum(ROLLOUT_WATCH_MS_MAX))),
});
export type RolloutRequest = z.infer<typeof RolloutRequest>;

const FleetRequest = z.pick(RolloutRequest, {
  dryRun: true,
  clusters: true,
  batch: true,
  ignoreWindows: true,
});
export type FleetRequest = z.infer<typeof FleetRequest>;

export const PatchRequest = z.extend(FleetRequest, {
  /** `auto`, the default, reboots a node or a machine if its packages need that. */
  reboot: z.optional(RebootPolicy),
  /** By default, a patch upgrades both. */
  only: z.optional(z.enum(["nodes", "machines"])),
  /** Patches only this machine, which every cluster must have. */
  module: z.optional(ModuleName),
  /** With `module`: installs these packages, instead of upgrading all. */
  packages: z.optional(PackageSpecs),
  /** With `module`: runs this script as root in the machine, after `packages` and instead of an upgrade. */
  script: z.optional(Script),
  /** False: change the machines without a rehearsal. */
  rehearse: z.optional(z.boolean()),
});
export type PatchRequest = z.infer<typeof PatchRequest>;

export const UpgradeRequest = z.extend(FleetRequest, {
  /** False: switch over without a rehearsal. */
  rehearse: z.optional(z.boolean()),
});
export type UpgradeRequest = z.infer<typeof UpgradeRequest>;
