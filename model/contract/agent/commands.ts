/**
 * Commands and their results. A command creates an operation with per-node steps in sequential
 * phases. Nodes fetch their steps by long poll, deduplicate them by id and report the results.
 */

import * as z from "zod/mini";
import { MAINTENANCE_MS_MAX } from "../../quorum/maintenance.ts";
import { VersionId, VersionNumber } from "../cluster/versions.ts";
import {
  Count,
  Epoch,
  ExactText,
  Id,
  ModuleName,
  NodeName,
  Sentence,
  UnixMs,
  Word,
} from "../common.ts";
import { AsideRequest } from "../status/aside.ts";
import { RepairPaths } from "../status/comparison.ts";
import { NodeQueries } from "./node-queries.ts";

export const CommandKind = z.enum([
  "start",
  "stop",
  "restart",
  "drain",
  "switchover",
  "force-primary",
  "full-resync",
  "verify",
  "verify-cancel",
  "repair",
  "hold",
  "aside-restore",
  "aside-purge",
  "checker-disable",
  "checker-enable",
  "maintenance-on",
  "maintenance-off",
]);
export type CommandKind = z.infer<typeof CommandKind>;

export const Role = z.enum(["viewer", "operator", "admin"]);
export type Role = z.infer<typeof Role>;

/** Commands that can lose data require the admin role. */
export const ROLE_OF_COMMAND: Readonly<Record<CommandKind, "operator" | "admin">> = {
  start: "operator",
  stop: "operator",
  restart: "operator",
  drain: "operator",
  switchover: "operator",
  "force-primary": "admin",
  "full-resync": "admin",
  verify: "operator",
  "verify-cancel": "operator",
  repair: "admin",
  hold: "operator",
  "aside-restore": "admin",
  "aside-purge": "admin",
  "checker-disable": "operator",
  "checker-enable": "operator",
  "maintenance-on": "operator",
  "maintenance-off": "operator",
};

/** From one second to one week, so that maintenance always expires. */
const MaintenanceMs = z.int().check(z.minimum(1000), z.maximum(MAINTENANCE_MS_MAX));

/** Body of `POST …/commands`; the header `idempotency-key` is required. */
export const CommandRequest = z.object({
  kind: CommandKind,
  /** Limits the command to this node. For `switchover` and `force-primary`, the new primary. */
  node: z.optional(NodeName),
  /** The node with the authoritative copy, for a first start, a forced start or a repair. */
  dataFrom: z.optional(NodeName),
  /** `restart`: apply this stored version (a rollback). Needs the admin role. */
  version: z.optional(VersionNumber),
  /** `restart`: refused unless this is still the module's newest version. */
  seenVersion: z.optional(VersionNumber),
  /** `start`: run the active version, and leave a pending one pending. Since 0.7.0. */
  keepsVersion: z.optional(z.boolean()),
  /** The command is refused as stale if the epoch has changed. */
  seenEpoch: z.optional(Epoch),
  /** The module's name, typed by the operator to confirm possible data loss. */
  confirm: z.optional(ModuleName),
  reason: z.optional(ExactText),
  /** `maintenance-on`, `hold`, `checker-disable`: how long. */
  forMs: z.optional(MaintenanceMs),
  aside: z.optional(AsideRequest),
  paths: z.optional(RepairPaths),
  checker: z.optional(Word),
  /**
   * For a local `force-primary` while the control plane is unreachable: the operator guarantees
   * that the other node is off. The control plane always refuses this flag.
   */
  withoutWitness: z.optional(z.boolean()),
});
export type CommandRequest = z.infer<typeof CommandRequest>;

/** The two address commands are issued by the reconciler. */
export const NodeCommandKind = z.enum([
  ...CommandKind.options,
  "announce-address",
  "withdraw-address",
]);
export type NodeCommandKind = z.infer<typeof NodeCommandKind>;

/** The job that has sent a command. Since 0.7.0. */
export const JobName = z.object({ id: Id, title: Sentence });
export type JobName = z.infer<typeof JobName>;

export const NodeCommand = z.object({
  id: Id,
  operationId: Id,
  moduleId: ModuleName,
  kind: NodeCommandKind,
  /** The new primary, for commands that change it. */
  node: z.optional(NodeName),
  dataFrom: z.optional(NodeName),
  /** The epoch in which the command was issued. A node with a newer epoch refuses it. */
  epoch: z.optional(Epoch),
  forMs: z.optional(MaintenanceMs),
  aside: z.optional(AsideRequest),
  paths: z.optional(RepairPaths),
  checker: z.optional(Word),
  reason: z.optional(Sentence),
  job: z.optional(JobName),
  withoutWitness: z.optional(z.boolean()),
  /** The module version that this operation puts into effect. */
  applies: z.optional(VersionId),
  /** `start`, `stop`: the module's other node gets the same command. Since 0.7.0. */
  withPeer: z.optional(z.boolean()),
  /** The command expires unless it starts within this time after receipt. */
  remainingMs: Count,
  /** `person:ann` or `control-plane`. */
  actor: z.string().check(z.maxLength(100)),
});
export type NodeCommand = z.infer<typeof NodeCommand>;

export const COMMANDS_PER_POLL_MAX = 32;

/** Query of the long poll: `known` are the ids that the agent already holds, comma separated. */
export const NodeCommandsQuery = z.object({
  known: z.optional(z.string().check(z.maxLength(4000))),
  waitMs: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(30_000))),
  /** Always set, because a control plane of 0.6.0 otherwise sends no queries (node-queries.ts). */
  queries: z.optional(z.literal("1")),
});
export const NodeCommands = z.object({
  commands: z.array(NodeCommand).check(z.maxLength(COMMANDS_PER_POLL_MAX)),
  queries: z.optional(NodeQueries),
});
export type NodeCommands = z.infer<typeof NodeCommands>;

export const CommandResult = z.object({
  id: Id,
  /** `unknown`: the command started, but no result was seen in time. It may still succeed. */
  outcome: z.enum(["running", "done", "failed", "refused", "unknown"]),
  text: Sentence,
});
export type CommandResult = z.infer<typeof CommandResult>;
export const CommandResults = z.object({
  results: z.array(CommandResult).check(z.minLength(1), z.maxLength(COMMANDS_PER_POLL_MAX)),
});
export type CommandResults = z.infer<typeof CommandResults>;
/** `ignored` counts results for unknown or finished steps. The agent need not resend them. */
export const CommandResultsAnswer = z.object({ taken: Count, ignored: Count });

export const OperationStep = z.object({
  id: Id,
  nodeId: NodeName,
  phase: Count,
  kind: NodeCommandKind,
  /** `expired`: the node did not respond in time, but may have started the step. */
  state: z.enum(["waiting", "sent", "running", "done", "failed", "refused", "unknown", "expired"]),
  text: Sentence,
  updatedAtMs: UnixMs,
});
export type OperationStep = z.infer<typeof OperationStep>;

export const Operation = z.object({
  id: Id,
  moduleId: ModuleName,
  kind: NodeCommandKind,
  /** A late result can still resolve `unknown`. */
  state: z.enum(["running", "done", "failed", "unknown"]),
  /** A one-sentence status for display. */
  text: Sentence,
  actor: z.string().check(z.maxLength(100)),
  node: z.optional(NodeName),
  dataFrom: z.optional(NodeName),
  epoch: z.optional(Epoch),
  forMs: z.optional(MaintenanceMs),
  aside: z.optional(AsideRequest),
  paths: z.optional(RepairPaths),
  checker: z.optional(Word),
  reason: z.optional(Sentence),
  job: z.optional(JobName),
  /** The possible data loss, as estimated when the command was requested. */
  loss: z.optional(Sentence),
  /** The module version that this operation puts into effect. */
  applies: z.optional(VersionId),
  createdAtMs: UnixMs,
  deadlineMs: UnixMs,
  finishedAtMs: z.nullable(UnixMs),
  steps: z.array(OperationStep).check(z.maxLength(64)),
});
export type Operation = z.infer<typeof Operation>;
