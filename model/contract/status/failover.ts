/** The timeline of a failover or switchover, as shown by the console and the CLI. */

import * as z from "zod/mini";
import { Count, Epoch, Id, ModuleName, NodeName, Sentence, UnixMs, Word } from "../common.ts";
import { EventData } from "./events.ts";

const FailoverPhase = z.object({
  kind: z.enum(["detect", "decide", "start"]),
  fromMs: UnixMs,
  toMs: UnixMs,
});
const FailoverMark = z.object({
  atMs: UnixMs,
  /** Relative to the timeline's `startedAtMs`. */
  offsetMs: z.int(),
  offsetErrMs: Count,
  node: z.nullable(NodeName),
  kind: Word,
  text: Sentence,
  data: z.optional(EventData),
});
const FailoverSpan = z.object({
  fromMs: UnixMs,
  toMs: UnixMs,
  state: Word,
  tone: z.enum(["good", "warning", "bad", "busy", "idle"]),
});
const FailoverLane = z.object({
  /** A node's name, `service`, `address` or `witness`. */
  id: Word,
  spans: z.array(FailoverSpan).check(z.maxLength(100)),
});

/** The whole timeline. `marks` are its events, and each lane shows one component's states. */
export const FailoverPicture = z.object({
  /** `shop-42`: the module and the epoch that began. */
  id: Id,
  module: ModuleName,
  kind: z.enum(["failover", "switchover", "forced", "start"]),
  /** With the kind `forced`: a restore in place made this change. Since 0.7.0. */
  restore: z.optional(
    z.object({
      /** Such as `Restored from backup 53c5cf1e`. */
      text: Sentence,
      jobId: Id,
      /** Who started the job, such as `person:ann`. */
      actor: Sentence,
    }),
  ),
  fromNode: z.nullable(NodeName),
  toNode: NodeName,
  epochBefore: Epoch,
  epochAfter: Epoch,
  trigger: z.object({ kind: Word, reason: Sentence, resource: z.optional(Word) }),
  startedAtMs: UnixMs,
  /** Null while the service has not answered again. */
  serviceDownMs: z.nullable(Count),
  /** 0 if the new primary is known to have had every write that returned. Null: unknown. */
  writesAtRisk: z.nullable(Count),
  /** Why `writesAtRisk` is unknown. */
  riskReason: z.optional(Sentence),
  phases: z.array(FailoverPhase).check(z.maxLength(3)),
  marks: z.array(FailoverMark).check(z.maxLength(200)),
  lanes: z.array(FailoverLane).check(z.maxLength(40)),
});
export type FailoverPicture = z.infer<typeof FailoverPicture>;

/** A line in the list of failovers. */
export const FailoverSummary = z.pick(FailoverPicture, {
  id: true,
  module: true,
  kind: true,
  restore: true,
  fromNode: true,
  toNode: true,
  epochBefore: true,
  epochAfter: true,
  startedAtMs: true,
  serviceDownMs: true,
});
export type FailoverSummary = z.infer<typeof FailoverSummary>;
