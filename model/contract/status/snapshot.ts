/**
 * A cluster's status and its incremental changes. Events carry a gapless `seq`. The other parts
 * carry a `revision` and replace their previous value, so that fast-changing figures such as lag do
 * not fill the event log. A client tracks both numbers, and uses one reducer for streams and polls.
 */

import * as z from "zod/mini";
import { HEALTHS } from "../../states/module-health.ts";
import { CloudVm } from "../agent/cloud-vm.ts";
import { Operation } from "../agent/commands.ts";
import { HeartbeatLink, MaintenanceFacts, ModuleReport } from "../agent/report.ts";
import { ClusterSettings, ModuleEntry } from "../cluster/configuration.ts";
import { ModuleVersions, NodeVersion } from "../cluster/versions.ts";
import {
  Address,
  ClusterName,
  Count,
  Epoch,
  Id,
  InSync,
  MODULES_MAX,
  ModuleName,
  NODES_MAX,
  NodeName,
  Sentence,
  UnixMs,
  Word,
} from "../common.ts";
import { BackupStatus, FailedRestore } from "../jobs/backups.ts";
import { AddressView } from "./address-view.ts";
import { EventRecord } from "./events.ts";
import { FailoverSummary } from "./failover.ts";
import { NodeProblem } from "./problems.ts";
import { DiskUsages, NodeUsage } from "./usage.ts";

export const Health = z.enum(HEALTHS);
export type Health = z.infer<typeof Health>;

/** The displayed part of the witness record. */
export const WitnessView = z.object({
  epoch: Epoch,
  primary: z.nullable(NodeName),
  inSync: InSync,
  grant: z.nullable(z.object({ holder: NodeName, epoch: Epoch, expiresAtMs: UnixMs })),
});
export type WitnessView = z.infer<typeof WitnessView>;

/** The data that forcing this node to be primary may lose. Based on reports, never extrapolated. */
export const PossibleLoss = z.object({
  kind: z.enum(["none", "since", "unknown"]),
  /** Writes acknowledged after this time may be missing. */
  sinceMs: z.nullable(UnixMs),
  /** Changes that the other node made alone since then, as of its report at `asOfMs`. */
  changes: z.nullable(Count),
  bytes: z.nullable(Count),
  asOfMs: z.nullable(UnixMs),
  text: Sentence,
});

/** A module on one node: its last report and how old that is. */
export const ModuleOnNode = z.object({
  nodeId: NodeName,
  /** Null before the first report. */
  report: z.nullable(ModuleReport),
  receivedAtMs: z.nullable(UnixMs),
  /** True when reports have stopped: the last known state is shown, but never as current. */
  silent: z.boolean(),
  /** `silent` because the report claims a role in an earlier epoch. */
  superseded: z.optional(z.boolean()),
  /** Of the module and of the node itself; empty while `silent`. */
  problems: z.optional(z.array(NodeProblem)),
  /** Mirrors only. */
  possibleLoss: z.nullable(PossibleLoss),
  version: z.optional(NodeVersion),
  /** The module's data disks and the state disk. Absent while `silent`. */
  disks: z.optional(DiskUsages),
});
export type ModuleOnNode = z.infer<typeof ModuleOnNode>;

export const ModuleView = z.object({
  part: z.literal("module"),
  revision: Count,
  id: ModuleName,
  /** The pending version if there is one, else the active version. */
  configuration: ModuleEntry,
  versions: z.optional(ModuleVersions),
  health: Health,
  /** With Recovering: the module is starting, and no node serves yet. */
  starting: z.optional(z.boolean()),
  /** With Unknown: no reporting node serves, but an unreachable one may. Since 0.6.0. */
  mayBeDown: z.optional(z.boolean()),
  /** With Unprotected: the copy is in sync and can take over, but a problem rules out Protected. Since 0.7.0. */
  canFailOver: z.optional(z.boolean()),
  /** The running job that is changing the module; absent while it is healthy. Since 0.6.0. */
  job: z.optional(z.object({ id: Id, title: Sentence })),
  /** The last restore, if it has failed and the module has not served since. Since 0.6.0. */
  failedRestore: z.optional(FailedRestore),
  /** Explains `health` in one sentence. */
  why: Sentence,
  sinceMs: UnixMs,
  witness: z.nullable(WitnessView),
  address: AddressView,
  nodes: z.array(ModuleOnNode).check(z.maxLength(NODES_MAX)),
  lastFailover: z.nullable(FailoverSummary),
  /** On the control plane's clock; null outside maintenance. */
  maintenance: z.nullable(MaintenanceFacts),
  /** Absent unless backups are enabled. */
  backup: z.optional(BackupStatus),
});
export type ModuleView = z.infer<typeof ModuleView>;

export const NodeView = z.object({
  part: z.literal("node"),
  revision: Count,
  id: NodeName,
  addresses: z.record(Word, Address),
  enrolled: z.boolean(),
  certificateEndsAtMs: z.nullable(UnixMs),
  agentVersion: z.nullable(Word),
  /** From its last report; absent if they are unknown. Since 0.7.0. */
  capabilities: z.optional(z.array(Word)),
  bootId: z.nullable(Id),
  instanceId: z.nullable(Id),
  lastReportAtMs: z.nullable(UnixMs),
  /** The node has stopped reporting. */
  silent: z.boolean(),
  clockOffsetMs: z.nullable(z.int()),
  links: z.array(HeartbeatLink),
  /** The modules in its last report, including those that it is still uninstalling. */
  modules: z.optional(z.array(ModuleName)),
  warnings: z.array(Sentence),
  /** The warning with the command that accepts a waiting machine as this node. Since 0.7.0. */
  acceptRemedy: z.optional(Sentence),
  /** Node-level problems; empty while `silent`. */
  problems: z.optional(z.array(NodeProblem)),
  /** Absent while `silent`. */
  usage: z.optional(NodeUsage),
  /** The cloud instance in its last report. */
  machine: z.optional(CloudVm),
});
export type NodeView = z.infer<typeof NodeView>;

export const OperationView = z.object({
  part: z.literal("operation"),
  revision: Count,
  operation: Operation,
});
export type OperationView = z.infer<typeof OperationView>;

/** A tombstone for a removed module. */
export const RemovedView = z.object({
  part: z.literal("removed"),
  revision: Count,
  id: ModuleName,
});

export const ClusterView = z.object({
  part: z.literal("cluster"),
  revision: Count,
  version: Count,
  settings: ClusterSettings,
});
export type ClusterView = z.infer<typeof ClusterView>;

/** One changed part: replaces the part of the same kind and id. */
export const Change = z.discriminatedUnion("part", [
  ClusterView,
  ModuleView,
  NodeView,
  OperationView,
  RemovedView,
]);
export type Change = z.infer<typeof Change>;

export const ClusterSnapshot = z.object({
  clusterId: ClusterName,
  storeId: Id,
  serverTimeMs: UnixMs,
  /** The newest event that this state already contains. */
  lastSeq: Count,
  revision: Count,
  cluster: ClusterView,
  nodes: z.array(NodeView).check(z.maxLength(NODES_MAX)),
  modules: z.array(ModuleView).check(z.maxLength(MODULES_MAX)),
  operations: z.array(OperationView),
  /** The newest events, oldest first. */
  events: z.array(EventRecord).check(z.maxLength(100)),
});
export type ClusterSnapshot = z.infer<typeof ClusterSnapshot>;

export const ChangesQuery = z.object({
  after: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(Number.MAX_SAFE_INTEGER))),
  revision: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(Number.MAX_SAFE_INTEGER))),
});
/** A poll response. Has a `snapshot` instead of changes if the client cannot resume at `after`. */
export const Changes = z.object({
  storeId: Id,
  serverTimeMs: UnixMs,
  lastSeq: Count,
  revision: Count,
  snapshot: z.nullable(ClusterSnapshot),
  events: z.array(EventRecord),
  changes: z.array(Change),
});
export type Changes = z.infer<typeof Changes>;

export const ClusterSummary = z.object({
  id: ClusterName,
  health: Health,
  why: Sentence,
  nodes: Count,
  nodesSilent: Count,
  /** Module counts by health. Zero counts are omitted. */
  modules: z.partialRecord(Health, Count),
});
export type ClusterSummary = z.infer<typeof ClusterSummary>;

export const Clusters = z.object({ clusters: z.array(ClusterSummary) });
export type Clusters = z.infer<typeof Clusters>;
