/**
 * Queries from the control plane to a node. Logs and history stay on the nodes, so an idle
 * cluster stores nothing for them. A node receives queries in the response to its command poll,
 * and posts each answer in a separate request.
 * A query carries either a `Question`, which only reads, or a `NodeOrder`.
 */

import * as z from "zod/mini";
import { allowing } from "../../shared/validation.ts";
import { Count, Id, ModuleName, NodeName, Sentence, UnixMs } from "../common.ts";
import { BackupOrder, ReadQuestion } from "../jobs/backups.ts";
import { GrowthOrder } from "../jobs/growth.ts";
import { MovePrepareOrder, MoveQuestion } from "../jobs/moves.ts";
import { MachinePatchOrder, PatchOrder } from "../jobs/patching.ts";
import { DiskOrder } from "../jobs/updates.ts";
import { FilesQuestion } from "../protect/added-paths.ts";
import { InspectionQuestion, ServicesQuestion, SurveyQuestion } from "../protect/inspection.ts";
import { DiscoverableTemplate } from "../protect/installations.ts";
import { InviteOrder, MachineQuestion, SourceQuestion } from "../protect/machine.ts";
import { ProtectOrder } from "../protect/protect-job.ts";
import { OfferOrder, RehearsalOrder, RunQuestion, SyncOrder } from "../protect/standby.ts";

/** Per node. */
export const QUERIES_PENDING_MAX = 16;
/** Compressed: an answer must fit one DynamoDB item. */
export const ANSWER_BYTES_MAX = 360_000;
/** The JSON text of an answer. */
export const ANSWER_TEXT_BYTES_MAX = 16 * 1024 * 1024;

export const JournalChoice = z.enum(["with", "only"]);
/** A unit's name, or a pattern for `journalctl --unit`. */
export const JournalUnit = z
  .string()
  .check(z.regex(/^[\w:.@\\*?-]{1,255}$/, allowing("a unit's name, such as nginx")));

/** Times are on the node's clock. */
export const LogsQuestion = z.object({
  kind: z.literal("logs"),
  moduleId: z.optional(ModuleName),
  sinceMs: UnixMs,
  limit: Count,
  /** Severity letters. */
  severity: z.string().check(z.maxLength(6)),
  /** Since 0.7.0. Adds the journal of the machine `moduleId`, or returns only that. */
  journal: z.optional(JournalChoice),
  unit: z.optional(JournalUnit),
});
export type LogsQuestion = z.infer<typeof LogsQuestion>;

export const Question = z.discriminatedUnion("kind", [
  LogsQuestion,
  ReadQuestion,
  MoveQuestion,
  ServicesQuestion,
  InspectionQuestion,
  SurveyQuestion,
  MachineQuestion,
  SourceQuestion,
  FilesQuestion,
  RunQuestion,
  z.object({ kind: z.literal("snapshot"), bytesMax: Count }),
  z.object({ kind: z.literal("history"), moduleId: ModuleName, rangeMs: Count }),
  z.object({ kind: z.literal("usage"), moduleId: ModuleName, rangeMs: Count }),
  z.object({ kind: z.literal("installation"), template: DiscoverableTemplate }),
]);
export type Question = z.infer<typeof Question>;

/** Changes a node on behalf of a job. Every order is safe to repeat. */
export const NodeOrder = z.discriminatedUnion("kind", [
  PatchOrder,
  MachinePatchOrder,
  GrowthOrder,
  BackupOrder,
  MovePrepareOrder,
  ProtectOrder,
  InviteOrder,
  DiskOrder,
  RehearsalOrder,
  OfferOrder,
  SyncOrder,
]);
export type NodeOrder = z.infer<typeof NodeOrder>;

export const NodeRequest = z.discriminatedUnion("kind", [Question, NodeOrder]);
export type NodeRequest = z.infer<typeof NodeRequest>;

/** The questions that take as long as the node's load requires, and what the node does for each. */
export const INSPECTIONS: Readonly<Partial<Record<NodeRequest["kind"], string>>> = {
  services: "listing its services",
  inspection: "inspecting the application",
  survey: "checking paths, accounts and packages",
  machine: "surveying its system",
  files: "checking the files",
  installation: "searching for the application's settings",
  moveSource: "measuring its copy",
  moveTarget: "checking the module",
};

/**
 * `question` is the wire name of any `NodeRequest`. It is parsed later, so that an unknown kind
 * cannot invalidate the commands beside it.
 */
export const NodeQuery = z.object({
  id: Id,
  question: z.unknown(),
  /** Queries with the same key and question share one inspection (routes/resume.ts). */
  resumeKey: z.optional(Id),
});
export type NodeQuery = z.infer<typeof NodeQuery>;
export const NodeQueries = z.array(NodeQuery).check(z.maxLength(QUERIES_PENDING_MAX));

export const QueryAnswer = z.discriminatedUnion("outcome", [
  /** `content`: JSON, gzipped, in base64. */
  z.object({
    id: Id,
    outcome: z.literal("answered"),
    content: z.string().check(z.maxLength((ANSWER_BYTES_MAX / 3) * 4)),
  }),
  z.object({ id: Id, outcome: z.literal("unsupported") }),
  z.object({ id: Id, outcome: z.literal("failed"), text: Sentence }),
]);
export type QueryAnswer = z.infer<typeof QueryAnswer>;

/** A node that contributed nothing to a response. */
export const MissingNode = z.object({
  nodeId: NodeName,
  reason: z.enum(["unreachable", "timedOut", "unsupported", "failed"]),
  text: Sentence,
});
export type MissingNode = z.infer<typeof MissingNode>;
