/** The work that makes a mirror's other node able to run the application, and that proves it. */

import * as z from "zod/mini";
import { Count, ExactText, Id, ModuleName, NodeName, Sentence, UnixMs, Word } from "../common.ts";
import { MachineChange, PatchRun } from "../jobs/patching.ts";
import { AbsolutePath, listOf, UnitName } from "./protect-terms.ts";

export const RUN_DETAILS_MAX = 200;

/** A node's background work. `skipped`: it has no result, and `text` says why. */
export const NodeRun = z.extend(PatchRun, {
  details: z.optional(listOf(Sentence, RUN_DETAILS_MAX)),
});
export type NodeRun = z.infer<typeof NodeRun>;

export const RunQuestion = z.object({ kind: z.literal("run"), runId: Id });

/** The response to the request that starts a run. */
export const StartedRun = z.extend(NodeRun, { nodeId: NodeName });
export type StartedRun = z.infer<typeof StartedRun>;

export const RehearsalRequest = z.object({
  /** Starts the application on the backup of this time, instead of the present data. */
  at: z.optional(z.object({ atMs: UnixMs, untilMs: UnixMs })),
});
export type RehearsalRequest = z.infer<typeof RehearsalRequest>;

export const RehearsalOrder = z.extend(RehearsalRequest, {
  kind: z.literal("rehearse"),
  /** Since 0.7.0. Tries a patch of the machine in the copy. */
  change: z.optional(MachineChange),
  runId: Id,
  moduleId: ModuleName,
});
export type RehearsalOrder = z.infer<typeof RehearsalOrder>;

/** On the node itself. The copy stays after the start, for as long as the request is repeated. */
export const LocalRehearsalRequest = z.extend(RehearsalRequest, {
  runId: Id,
  keepsCopy: z.boolean(),
});
export type LocalRehearsalRequest = z.infer<typeof LocalRehearsalRequest>;

/** `enter`: the prefix that runs a command in the copy. Absent while there is none. */
export const LocalRehearsal = z.extend(NodeRun, { enter: z.optional(z.array(z.string())) });
export type LocalRehearsal = z.infer<typeof LocalRehearsal>;

export const RehearsalFacts = z.object({
  /** The module's setting `REHEARSAL`. */
  mode: Word,
  /** The application's last start on this node, if its software and configuration are unchanged. */
  proof: z.optional(z.object({ atMs: UnixMs, isRehearsal: z.boolean() })),
});
export type RehearsalFacts = z.infer<typeof RehearsalFacts>;

/** What a manifest is derived from. */
export const ManifestScope = z.object({
  units: listOf(UnitName, 200),
  replicated: listOf(AbsolutePath, 64),
  /** Left to each node. */
  ignored: listOf(AbsolutePath, 256),
});
export type ManifestScope = z.infer<typeof ManifestScope>;

/** Lets `peerId` read the manifest of the application that runs on this node, and its content. */
export const OfferOrder = z.object({
  kind: z.literal("offerManifest"),
  moduleId: ModuleName,
  peerId: NodeName,
  scope: ManifestScope,
});
export type OfferOrder = z.infer<typeof OfferOrder>;

/** What a sync applies besides the application's software. Since 0.6.0. */
const SyncSelection = z.object({
  /** The node's settings, and the packages and accounts of other services. */
  all: z.optional(z.boolean()),
  /** Every difference in these paths, including data and the standby's own files. */
  paths: z.optional(listOf(AbsolutePath, 64)),
});
export type SyncSelection = z.infer<typeof SyncSelection>;

/** `download` fetches the packages without installing them. */
export const SyncOrder = z.extend(SyncSelection, {
  kind: z.literal("syncManifest"),
  runId: Id,
  moduleId: ModuleName,
  peerId: NodeName,
  action: z.enum(["compare", "download", "apply"]),
});
export type SyncOrder = z.infer<typeof SyncOrder>;

export const SyncRequest = z.extend(SyncSelection, {
  /** By default the mirror's other node. */
  node: z.optional(NodeName),
  dryRun: z.optional(z.boolean()),
});
export type SyncRequest = z.infer<typeof SyncRequest>;

export const NEEDS_MAX = 2_000;

export const NeededPackage = z.object({
  name: Word,
  version: Word,
  /**
   * `pinned`: the application itself, in this version or a later one. `needed`: in any version.
   * `extra`: a library or tool that the application may use.
   */
  role: z.enum(["pinned", "needed", "extra"]),
  /** The packages of other services that it depends on. It must not bring them along. */
  services: z.optional(z.array(Word)),
});
export type NeededPackage = z.infer<typeof NeededPackage>;

/** A `directory` and an `empty` file are only created. A `tree` is copied with all that it contains. */
export const NeededPath = z.object({
  path: AbsolutePath,
  kind: z.enum(["directory", "empty", "tree"]),
});
export type NeededPath = z.infer<typeof NeededPath>;

/** A scheduled job belongs to the application if it runs as one of the users, or names a path or a program. */
export const JobTerms = z.object({
  users: z.array(z.string()),
  paths: z.array(AbsolutePath),
  programs: z.array(z.string()),
});
export type JobTerms = z.infer<typeof JobTerms>;

/** What an application needs besides its data. It names things, and has none of their content. */
export const Needs = z.object({
  packages: listOf(NeededPackage, NEEDS_MAX),
  paths: listOf(NeededPath, NEEDS_MAX),
  jobCount: Count,
  /** Since 0.6.0. */
  jobTerms: z.optional(JobTerms),
});
export type Needs = z.infer<typeof Needs>;

/** The part of the needs that a node lacks. */
export const Lacking = z.object({
  /** Null if the node cannot install packages. */
  packages: z.nullable(listOf(Word, NEEDS_MAX)),
  paths: listOf(AbsolutePath, NEEDS_MAX),
});
export type Lacking = z.infer<typeof Lacking>;

/** What `protect` will add to the other node. */
export const Provision = z.object({
  packages: z.array(z.pick(NeededPackage, { name: true, version: true, role: true })),
  paths: z.array(z.extend(NeededPath, { isReplaced: z.boolean() })),
  images: z.array(ExactText),
  jobCount: Count,
  /** The other differences, by their kind. Absent if a node has no inventory yet. Since 0.6.0. */
  differences: z.optional(
    z.array(z.object({ group: Sentence, count: Count, names: z.array(z.string()) })),
  ),
});
export type Provision = z.infer<typeof Provision>;
