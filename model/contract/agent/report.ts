/**
 * A node's status report. Each report holds the complete state and replaces the previous one, so a
 * lost report needs no repair. Only `events` are appended, and they are deduplicated by id.
 */

import * as z from "zod/mini";
import {
  Address,
  Count,
  Epoch,
  ExactText,
  Id,
  InSync,
  MODULES_MAX,
  ModuleName,
  NODES_MAX,
  NodeName,
  Sentence,
  Sha256Hex,
  UnixMs,
  Word,
} from "../common.ts";
import { PreflightFinding } from "../diagnostics/preflight.ts";
import { BACKUP_RUNS_MAX, BackupFacts, RepositoryFacts } from "../jobs/backups.ts";
import { PatchRun } from "../jobs/patching.ts";
import { EarlierTemplate } from "../jobs/upgrades.ts";
import { RehearsalFacts } from "../protect/standby.ts";
import { AsideFacts } from "../status/aside.ts";
import { ComparisonFacts } from "../status/comparison.ts";
import { EventDraft } from "../status/events.ts";
import { MachineFacts } from "../status/machine.ts";
import { NodeProblems } from "../status/problems.ts";
import { NodeUsage } from "../status/usage.ts";
import { CloudVm, PublicClients } from "./cloud-vm.ts";

/** The highest weight that Google Cloud's load balancer accepts. */
export const FARM_WEIGHT_MAX = 1000;

/** ALONE, PRIM and SECOND are mirror roles. UP is a serving farm node. */
export const ModuleStateWord = z.enum(["STOP", "WAIT", "ALONE", "PRIM", "SECOND", "UP"]);
export type ModuleStateWord = z.infer<typeof ModuleStateWord>;
export const Readiness = z.enum(["Ready", "Transient", "NotReady"]);
export type Readiness = z.infer<typeof Readiness>;

/** The node has lost its peer, and serves again only if a voter returns or by force-primary. */
export const Stranded = z.object({
  lacksWitness: z.boolean(),
  /** The virtual IP leads to the peer, and only the unreachable control plane can move it. */
  isAddressElsewhere: z.boolean(),
});
export type Stranded = z.infer<typeof Stranded>;

/** The node's view of the quorum, which may differ from the witness record. */
export const QuorumFacts = z.object({
  epoch: Epoch,
  primary: z.nullable(NodeName),
  inSync: InSync,
  outdated: z.boolean(),
  /** The node's lease, with its issuers and remaining time; null if it holds none. */
  grant: z.nullable(z.object({ voters: z.array(Word).check(z.maxLength(8)), remainingMs: Count })),
  fenced: z.boolean(),
  /** Since 0.5.0. */
  stranded: z.optional(Stranded),
  /** A failover rule keeps the application stopped on this node. */
  blocked: z.optional(z.boolean()),
  /** A change of role in progress on this node. */
  transition: z.optional(z.nullable(z.enum(["checking", "promoting", "handingOver", "stopping"]))),
  /** Changed by a forced promotion. Equal epochs with different ids hold divergent data. */
  historyId: z.optional(z.nullable(Id)),
  /** The history of the node's files; null if they belong to none. */
  copyHistoryId: z.optional(z.nullable(Id)),
  /** The operating system crashed, so unflushed writes were lost. */
  unclean: z.optional(z.boolean()),
  /** When the node recorded its copy as outdated, by its own clock. */
  outdatedSinceMs: z.optional(z.nullable(UnixMs)),
  /** The tie-breaker has given this node's vote to the primary. Since 0.5.0. */
  voteLent: z.optional(z.boolean()),
});
export type QuorumFacts = z.infer<typeof QuorumFacts>;

export const ResyncProgress = z.object({
  kind: z.enum(["full", "delta"]),
  /** The reason for a full resync, or the starting point of a delta. */
  why: z.optional(Sentence),
  phase: z.enum(["comparing", "copying", "attaching", "recording"]),
  doneBytes: Count,
  totalBytes: Count,
  bytesPerSecond: Count,
  /** Absent while there is no estimate. */
  secondsLeft: z.optional(Count),
});
export type ResyncProgress = z.infer<typeof ResyncProgress>;

const Rate = z.number().check(z.nonnegative());

/** Replication traffic since the previous report. */
export const ReplicationTraffic = z.object({
  intervalMs: Count,
  operationsPerSecond: Rate,
  /** The bytes that the application wrote. */
  bytesPerSecond: Rate,
  /** The live stream's bytes after compression, without TCP/IP headers. Since 0.4.0. */
  sentBytesPerSecond: z.optional(Rate),
  /** How long writes waited for the peer. Each value is an upper bound, within a factor of two. */
  acknowledgement: z.nullable(
    z.object({
      count: Count,
      /** Null if above the largest bucket. */
      medianMs: z.nullable(Rate),
      p99Ms: z.nullable(Rate),
      /** The non-empty buckets in order. `upToMs` is null for the overflow bucket. */
      buckets: z.array(z.object({ upToMs: z.nullable(Rate), count: Count })).check(z.maxLength(32)),
    }),
  ),
});
export type ReplicationTraffic = z.infer<typeof ReplicationTraffic>;

export const ReplicationFacts = z.object({
  attached: z.boolean(),
  lagMs: Count,
  backlogBytes: Count,
  resync: z.nullable(ResyncProgress),
  /** A resync of this copy is unfinished, so it mixes old and new files. */
  halfWritten: z.optional(z.boolean()),
  /** When that resync began, if force-primary can return the copy to its state before. */
  fallbackAtMs: z.optional(UnixMs),
  /** A `CopyEvidence` (model/quorum/copy-evidence.ts). */
  copy: z.optional(Word),
  /** Last primary only: by path, as model/directories/reported-identity.ts encodes them. */
  identities: z.optional(z.record(z.string(), ExactText)),
  /** When this copy was last known to be current, by this node's clock. */
  currentAtMs: z.optional(UnixMs),
  /** The module's `<rfs sync>`, or `MACHINE_SYNC`. */
  sync: z.optional(Word),
  /** Null until two reports have been made as primary. */
  traffic: z.optional(z.nullable(ReplicationTraffic)),
  /** Since when the copies have been in sync; null if they are not. */
  attachedSinceMs: z.optional(z.nullable(UnixMs)),
  comparison: z.optional(ComparisonFacts),
  /** As primary: the changes made without the peer, and the bytes that they wrote. */
  alone: z.optional(z.object({ changes: Count, bytes: Count })),
  /** The replicated directories. */
  trees: z.array(ExactText).check(z.maxLength(64)),
});
export type ReplicationFacts = z.infer<typeof ReplicationFacts>;

export const VipFacts = z.object({
  address: Address,
  interface: z.nullable(Word),
  /** Whether the kernel currently has the address on the interface. */
  present: z.boolean(),
  /** The epoch in which this node last added or removed the address. */
  epoch: Epoch,
});
export type VipFacts = z.infer<typeof VipFacts>;

export const ResourceFacts = z.object({
  /** As rules name it: `tcp.5432`, `proc.postgres`, `intf.eth0`. */
  name: Word,
  value: z.enum(["up", "down", "init", "unknown"]),
  sinceMs: UnixMs,
  text: z.optional(Sentence),
});
export type ResourceFacts = z.infer<typeof ResourceFacts>;
export const RESOURCES_MAX = 200;

/** A configured checker, running or not. No rule acts on a disabled one. */
export const CheckerFacts = z.object({
  name: ExactText,
  isEnabled: z.boolean(),
  disabledUntilMs: z.nullable(UnixMs),
});
export type CheckerFacts = z.infer<typeof CheckerFacts>;

/** Automatic actions are suspended until `untilMs`, by this node's clock. */
export const MaintenanceFacts = z.object({
  untilMs: UnixMs,
  by: z.string().check(z.maxLength(100)),
  reason: Sentence,
});
export type MaintenanceFacts = z.infer<typeof MaintenanceFacts>;

/** A farm module on this node. */
export const FarmFacts = z.object({
  /** The node's relative share of new connections; 0 for none. */
  weight: Count.check(z.maximum(FARM_WEIGHT_MAX)),
  /** Set while the node takes no new connections. With `untilMs` null, that lasts until a start. */
  drain: z.nullable(z.object({ untilMs: z.nullable(UnixMs) })),
});
export type FarmFacts = z.infer<typeof FarmFacts>;

/** The result of connecting to the service ports of one node, which may be the reporting node. */
export const ProbeFacts = z.object({
  target: NodeName,
  /** `inconclusive`: no connection, but clients may use another path. `off`: no attempt is made. */
  outcome: z.enum(["answered", "failed", "inconclusive", "off"]),
  text: Sentence,
});
export type ProbeFacts = z.infer<typeof ProbeFacts>;

/** Whether a failed probe moves the role, or why it does not. */
export const ProbeSwitchoverFacts = z.object({
  /** `off`, `invalid`, or the state of a `SwitchoverDecision` (model/health/probe-switchover.ts). */
  state: Word,
  text: Sentence,
  remedy: z.optional(Sentence),
});
export type ProbeSwitchoverFacts = z.infer<typeof ProbeSwitchoverFacts>;

/** The requests for a module's `ready.txt` from outside the cluster: a load balancer's health checks. */
export const BalancerProbes = z.object({
  /** Null if the agent does not listen. */
  port: z.nullable(Count),
  /** The time since the last request, or without one, since the agent started. */
  silentMs: Count,
  /** The last request's sender; absent if none has arrived. */
  source: z.optional(z.string().check(z.maxLength(100))),
});
export type BalancerProbes = z.infer<typeof BalancerProbes>;

export const FINDINGS_MAX = 100;

export const ModuleReport = z.object({
  moduleId: ModuleName,
  /** A mirror's other node. */
  peer: z.optional(NodeName),
  mode: z.enum(["mirror", "farm", "light"]),
  state: ModuleStateWord,
  /** Mirror: no script runs and the node is not fenced, whether or not the application is up. */
  scriptsEnded: z.optional(z.boolean()),
  readiness: Readiness,
  /** The reason for the state, including what a node in WAIT is waiting for. */
  why: Sentence,
  /** `why` asks the operator to choose a copy, which can lose data. Since 0.7.0. */
  choosesCopy: z.optional(z.boolean()),
  sinceMs: UnixMs,
  quorum: z.nullable(QuorumFacts),
  replication: z.nullable(ReplicationFacts),
  vips: z.array(VipFacts).check(z.maxLength(16)),
  resources: z.array(ResourceFacts).check(z.maxLength(RESOURCES_MAX)),
  checkers: z.optional(z.array(CheckerFacts).check(z.maxLength(RESOURCES_MAX))),
  /** Configuration version that runs (or is installed and stopped); 0 before the first. */
  configurationVersion: Count,
  /** Hash of that version's archive. */
  archiveSha256: z.optional(Sha256Hex),
  /** Present if that version comes from a template of an earlier release. Since 0.5.0. */
  earlierTemplate: z.optional(EarlierTemplate),
  maintenance: z.optional(z.nullable(MaintenanceFacts)),
  /** The node's local failover readiness checks; absent until they have run. */
  preflight: z.optional(z.array(PreflightFinding).check(z.maxLength(FINDINGS_MAX))),
  /** Mirrors only: files that resyncs have set aside on this node. */
  aside: z.optional(AsideFacts),
  backup: z.optional(BackupFacts),
  /** Mirrors only: the job that sent the last stop, while the module stays stopped. Since 0.6.0. */
  stoppedByJob: z.optional(Id),
  /** Present during `replication hold`. */
  heldUntilMs: z.optional(UnixMs),
  /** Mirrors only: the timer profile in use. */
  timers: z.optional(Word),
  probes: z.optional(z.array(ProbeFacts).check(z.maxLength(NODES_MAX))),
  /** Since 0.6.0. */
  balancerProbes: z.optional(BalancerProbes),
  /** From a healthy primary, and from every node while it is off. Since 0.4.0. */
  probeSwitchover: z.optional(ProbeSwitchoverFacts),
  /** Clients reach the service on this node. Checked only while a probe fails. */
  hasClients: z.optional(z.boolean()),
  /** With `hasClients`: no client was seen, but this `SharedCause` blocks only the probe. Since 0.7.0. */
  probeFilter: z.optional(Word),
  /** Mirrors only: the clients of the last 24 hours, also after a change of role. Since 0.7.0. */
  publicClients: z.optional(PublicClients),
  /** Why the node cannot observe the clients of its public address. Since 0.7.0. */
  publicClientsUnknown: z.optional(Sentence),
  /** As printed by the module's `startcheck`. */
  applicationVersion: z.optional(Word),
  /** The longest crash recovery, as estimated by the module's `startcheck`. Since 0.4.0. */
  recoveryMs: z.optional(Count),
  /** Mirrors only: the time from the primary's last heartbeat until this node takes over. Since 0.4.0. */
  takeoverMs: z.optional(Count),
  /** Mirrors only. Since 0.5.0. */
  rehearsal: z.optional(RehearsalFacts),
  /** The module has no systemd unit, so its standby cannot be synced. Since 0.7.0. */
  namesNoUnit: z.optional(z.boolean()),
  /** Machines only. Since 0.6.0. */
  machine: z.optional(MachineFacts),
  /** Farms only. */
  farm: z.optional(FarmFacts),
  warnings: z.optional(z.array(Sentence).check(z.maxLength(20))),
  problems: z.optional(NodeProblems),
});
export type ModuleReport = z.infer<typeof ModuleReport>;

export const HeartbeatLink = z.object({
  peer: NodeName,
  network: Word,
  up: z.boolean(),
  roundTripMs: z.nullable(z.number().check(z.nonnegative())),
  lossRatio: z.number().check(z.minimum(0), z.maximum(1)),
  lastHeardMs: z.nullable(Count),
  /** No heartbeats arrive, although the peer answers on the TLS link. Since 0.6.0. */
  isBlocked: z.optional(z.boolean()),
});
export type HeartbeatLink = z.infer<typeof HeartbeatLink>;

export const EVENTS_PER_REPORT_MAX = 200;

export const BackupRun = z.extend(PatchRun, {
  /** After a swap: the set of the previous files needs a source that nothing keeps. */
  isSetAtRisk: z.optional(z.boolean()),
  /** The disk is too small to keep the previous files, so the restore leaves them to the archive. */
  reliesOnArchive: z.optional(z.boolean()),
  repository: z.optional(RepositoryFacts),
});
export type BackupRun = z.infer<typeof BackupRun>;

/** A field that an earlier release lacks stays optional, because each node's last report is stored. */
export const NodeReport = z.object({
  agentVersion: Word,
  /** Read it with `agentSupports`. */
  capabilities: z.optional(z.array(Word).check(z.maxLength(100))),
  /** `windows`; absent on Linux. */
  system: z.optional(Word),
  /** The operating system's host name. Since 0.4.0. */
  hostName: z.optional(z.string().check(z.maxLength(255))),
  bootId: Id,
  /** Random for each agent start, to detect two agents with the same identity. */
  instanceId: Id,
  /** Orders the reports of an instance that sends them to two Regions. */
  sequence: z.optional(Count),
  /** The cloud instance; absent outside a cloud, or until its metadata has been read. */
  machine: z.optional(CloudVm),
  /** Known from the firmware, also while the cloud's metadata service does not answer. */
  cloud: z.optional(Word),
  /** The node's wall clock when it sent this. */
  sentAtMs: UnixMs,
  /** The node's own measure of `serverClock - nodeClock`, once it has one. */
  clock: z.optional(z.object({ offsetMs: z.int(), errorMs: Count })),
  /** The cluster configuration version in use; absent before the first. */
  configurationVersion: z.optional(Count),
  modules: z.array(ModuleReport).check(z.maxLength(MODULES_MAX)),
  links: z.array(HeartbeatLink).check(z.maxLength(NODES_MAX * 4)),
  warnings: z.optional(z.array(Sentence).check(z.maxLength(20))),
  problems: z.optional(NodeProblems),
  /** The node's latest patch order; null before the first. Absent if the node cannot be patched. */
  patch: z.optional(z.nullable(PatchRun)),
  /** `guard` and `data`, if such a process has outlived the package that started it. Since 0.5.0. */
  oldProcesses: z.optional(z.array(Word).check(z.maxLength(8))),
  /** The latest backup orders of this agent process. Absent if the node cannot take backups. */
  backupRuns: z.optional(z.array(BackupRun).check(z.maxLength(BACKUP_RUNS_MAX))),
  /** Since 0.4.0. */
  usage: z.optional(NodeUsage),
  events: z.array(EventDraft).check(z.maxLength(EVENTS_PER_REPORT_MAX)),
});
export type NodeReport = z.infer<typeof NodeReport>;

export const SecondRegionUrl = z.url({ protocol: /^https$/ }).check(z.maxLength(300));

/** `nextReportMs` is short during transitions and commands, and long while the node is idle. */
export const NodeReportAnswer = z.object({
  serverTimeMs: UnixMs,
  nextReportMs: Count,
  /** The agent fetches the configuration if this differs from its own version. */
  configurationVersion: Count,
  commandsWaiting: Count,
  /** A WebSocket on which any message means: poll for commands and configuration now. */
  pushUrl: z.optional(z.string().check(z.maxLength(500))),
  /** Another endpoint for votes, reports and commands, over the same store. */
  secondRegionUrl: z.optional(SecondRegionUrl),
  /** The kind of the cluster's running job. Sent only while a failed probe may move a role. */
  runningJob: z.optional(Word),
});
export type NodeReportAnswer = z.infer<typeof NodeReportAnswer>;
