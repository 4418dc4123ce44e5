/**
 * The stored records, by collection. A cluster's settings and modules share one record, so the
 * whole configuration has one version and changes atomically.
 */

import * as z from "zod/mini";
import { NodeMachines } from "#model/contract/access/attested-join.ts";
import { AgentRunSchema } from "#model/contract/agent/agent-run.ts";
import { Operation } from "#model/contract/agent/commands.ts";
import { NodeReport } from "#model/contract/agent/report.ts";
import {
  ClusterSettings,
  LastPrimaries,
  ModuleEntry,
} from "#model/contract/cluster/configuration.ts";
import { VersionId } from "#model/contract/cluster/versions.ts";
import {
  Count,
  Id,
  ModuleName,
  NodeName,
  REMOVED_MAX,
  REVOKED_MAX,
  Sentence,
  Sha256Hex,
  UnixMs,
} from "#model/contract/common.ts";
import { PreflightFinding, PreflightOutcome } from "#model/contract/diagnostics/preflight.ts";
import { BackupSettings, BackupTarget, FailedRestore } from "#model/contract/jobs/backups.ts";
import { AddressView } from "#model/contract/status/address-view.ts";
import { Collection } from "./collection.ts";
import type { RecordStore } from "./ports.ts";

const StoredVersion = z.omit(ModuleEntry, {
  nodes: true,
  rollout: true,
  replaces: true,
  move: true,
});
export type StoredVersion = z.infer<typeof StoredVersion>;

/** A module's versions other than the active one. */
const VersionHistory = z.object({
  moduleId: ModuleName,
  /** Version numbers are not reused after a rollback. */
  highest: Count,
  pending: z.nullable(StoredVersion),
  /** Most recently active first. */
  earlier: z.array(StoredVersion),
  /** Pending versions that a later one replaced, newest first. A change may start from one. Since 0.6.0. */
  replaced: z.optional(z.array(VersionId)),
  /** Digests of the replicated paths that a user's own file has listed. Since 0.6.0. */
  listedPaths: z.optional(z.array(z.string())),
});
export type VersionHistory = z.infer<typeof VersionHistory>;

export const ClusterRecord = z.object({
  settings: ClusterSettings,
  modules: z.array(ModuleEntry),
  versions: z.optional(z.array(VersionHistory)),
  /** Holds secrets. */
  backups: z.optional(z.array(BackupSettings)),
  backupTarget: z.optional(BackupTarget),
  /** Removed modules, newest last. A node uninstalls only modules that are explicitly listed. */
  removed: z.optional(z.array(ModuleName).check(z.maxLength(REMOVED_MAX))),
  lastPrimaries: z.optional(LastPrimaries),
  /** The SHA-256 of each revoked public key, and the expiry of its last certificate. */
  revoked: z.optional(
    z.array(z.object({ sha256: Sha256Hex, endsAtMs: UnixMs })).check(z.maxLength(REVOKED_MAX)),
  ),
  /** Present if the record was rebuilt from the nodes, after the loss of a control plane. */
  recovery: z.optional(
    z.object({
      /** Each node of the lost cluster, with the configuration version that it uploaded, or 0. */
      nodes: z.array(z.object({ id: NodeName, version: Count })),
      /** Equals the record's version until an operator changes the recovered configuration. */
      version: Count,
    }),
  ),
  /** Increases with every change to this record. */
  version: z.int().check(z.positive()),
  createdAtMs: UnixMs,
});
export type ClusterRecord = z.infer<typeof ClusterRecord>;

/** A node's identity, made at its enrolment. */
export const NodeRecord = z.object({
  nodeId: NodeName,
  /** SubjectPublicKeyInfo, DER in base64. */
  publicKey: z.string(),
  enrolledAtMs: UnixMs,
  certificateEndsAtMs: UnixMs,
  /** The attested cloud instance; absent if the node joined with a token. */
  machine: z.optional(Id),
});
export type NodeRecord = z.infer<typeof NodeRecord>;

/** A node's rules for attested joins. `former` machines are excluded from them. */
export const MachinesRecord = z.extend(NodeMachines, {
  former: z.optional(z.array(Id).check(z.maxLength(16))),
});
export type MachinesRecord = z.infer<typeof MachinesRecord>;

/** Which machine runs a node; functions/access/nodes/incumbents.ts is its only writer. */
export const IncumbentRecord = z.object({
  generation: z.int().check(z.nonnegative()),
  run: z.nullable(AgentRunSchema),
  /** The last refused attempt by a second machine with the same identity, shown in the status. */
  second: z.optional(
    z.object({
      text: Sentence,
      instanceId: Id,
      atMs: UnixMs,
      awaitsOperator: z.optional(z.boolean()),
    }),
  ),
  /** Present if that attempt was a takeover request. */
  waiting: z.optional(z.object({ machine: Id, sinceMs: UnixMs, isClean: z.boolean() })),
  /** The machine that an operator has accepted. */
  accepted: z.optional(z.object({ machine: Id, atMs: UnixMs })),
  keepsData: z.optional(z.literal(true)),
});
export type IncumbentRecord = z.infer<typeof IncumbentRecord>;

/** The latest report of a node; its events are in the log. */
export const ReportRecord = z.object({
  report: z.omit(NodeReport, { events: true }),
  receivedAtMs: UnixMs,
  /** The control plane's clock minus the node's, with an uncertainty of `errorMs`. */
  offsetMs: z.int(),
  errorMs: Count,
  /** The node counts as unreachable after this long without a report; 15 s by default. */
  quietMs: z.optional(Count),
  /** Set once the event that the node is unreachable (`nodeSilent`) has been logged. */
  silenceTold: z.boolean(),
  /** Absent if a release without a service history stored this report. */
  isInHistory: z.optional(z.boolean()),
  /** By module: when its service last began or ceased to answer, as this node saw it. */
  serviceChangedAtMs: z.optional(z.record(ModuleName, UnixMs)),
  /** The EC2 instance under which instance-index.ts lists this node. */
  indexedInstance: z.optional(z.string()),
});
export type ReportRecord = z.infer<typeof ReportRecord>;

/** The desired state: whether an operator last started or stopped the module. */
const WantedRecord = z.object({
  isWanted: z.boolean(),
  sinceMs: UnixMs,
  /** Removed by the next start. */
  failedRestore: z.optional(FailedRestore),
});
type WantedRecord = z.infer<typeof WantedRecord>;

/** An enrolment token, found by the hash of its secret. */
export const TokenRecord = z.object({
  id: Id,
  clusterId: NodeName,
  node: NodeName,
  expiresAtMs: UnixMs,
  usedAtMs: z.nullable(UnixMs),
  madeBy: Sentence,
  /** Absent before release 0.7.0. */
  createdAtMs: z.optional(UnixMs),
  isRecovery: z.optional(z.boolean()),
});
export type TokenRecord = z.infer<typeof TokenRecord>;

/** `asked` is the request's hash, which detects an idempotency key reused for another request. */
export const OperationRecord = z.object({ operation: Operation, asked: z.string() });
export type OperationRecord = z.infer<typeof OperationRecord>;

/** `basis` is a digest of the check's inputs. Without a `cause`, the check has passed. */
const RecordedCheck = z.object({ basis: z.string(), cause: z.optional(PreflightFinding) });

const PreflightRecord = z.object({
  /** Of the last hourly preflight, so that only changes are logged. */
  outcome: PreflightOutcome,
  cloud: z.optional(RecordedCheck),
  scripts: z.optional(RecordedCheck),
});
export type PreflightRecord = z.infer<typeof PreflightRecord>;

/** The partition for global records, such as clusters and tokens. */
export const EVERYWHERE = "all";

export interface Collections {
  readonly clusters: Collection<ClusterRecord>;
  /** The last record of each deleted cluster, whose revoked keys a cluster of the same name inherits. */
  readonly deletedClusters: Collection<ClusterRecord>;
  readonly nodes: Collection<NodeRecord>;
  readonly incumbents: Collection<IncumbentRecord>;
  /** Which machines may join as a node without a token. */
  readonly machines: Collection<MachinesRecord>;
  readonly reports: Collection<ReportRecord>;
  readonly wanted: Collection<WantedRecord>;
  readonly tokens: Collection<TokenRecord>;
  readonly operations: Collection<OperationRecord>;
  readonly addresses: Collection<AddressView>;
  readonly preflights: Collection<PreflightRecord>;
}

export const openCollections = (store: RecordStore): Collections => ({
  clusters: new Collection(store, "clusters", ClusterRecord),
  deletedClusters: new Collection(store, "deleted-clusters", ClusterRecord),
  nodes: new Collection(store, "nodes", NodeRecord),
  // "places" is the stored name of this collection.
  incumbents: new Collection(store, "places", IncumbentRecord),
  machines: new Collection(store, "machines", MachinesRecord),
  reports: new Collection(store, "reports", ReportRecord),
  wanted: new Collection(store, "wanted", WantedRecord),
  tokens: new Collection(store, "tokens", TokenRecord),
  operations: new Collection(store, "operations", OperationRecord),
  addresses: new Collection(store, "addresses", AddressView),
  preflights: new Collection(store, "preflights", PreflightRecord),
});
