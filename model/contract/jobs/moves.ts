/** Moving a mirror: the request, and the control plane's queries to the nodes. */
import * as z from "zod/mini";
import { ModuleEntry, TimerProfile } from "../cluster/configuration.ts";
import { Count, ModuleName, NodeName, Sentence } from "../common.ts";

export const MoveRequest = z.object({
  from: NodeName,
  to: NodeName,
  /** Check and plan the move, but do not start it. */
  dryRun: z.optional(z.boolean()),
});

/** Since 0.5.0: the other node of the new pair, and those of its ports that cannot be reached. */
const peer = z.optional(NodeName);
const blockedPorts = z.optional(z.array(Sentence));

/** The response to `moveSource`: the sizes and owners of the replicated directories. */
export const CopyFacts = z.object({
  /** A lower bound if `isPartial`. */
  sizes: z.array(z.object({ path: z.string(), bytes: Count })),
  isPartial: z.boolean(),
  owners: z.array(z.object({ kind: z.enum(["uid", "gid"]), id: Count, name: z.string() })),
  blockedPorts,
});
export type CopyFacts = z.infer<typeof CopyFacts>;

/** The response to `moveTarget`: whether the new node can take the module. */
export const TargetFacts = z.object({
  obstacles: z.array(Sentence),
  /** The replicated directories that already have files. */
  occupied: z.array(z.string()),
  blockedPorts,
});
export type TargetFacts = z.infer<typeof TargetFacts>;

export const TargetQuestion = z.object({
  kind: z.literal("moveTarget"),
  module: ModuleEntry,
  timers: TimerProfile,
  isAddressRouted: z.boolean(),
  source: CopyFacts,
  /** The move will install the application and its accounts, so they are not checked. */
  isBeforeSync: z.optional(z.boolean()),
  peer,
});
export type TargetQuestion = z.infer<typeof TargetQuestion>;

export const MoveQuestion = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("moveSource"), moduleId: ModuleName, peer }),
  TargetQuestion,
]);
export type MoveQuestion = z.infer<typeof MoveQuestion>;

/** Marks the target's copy as outdated. The response is `true`. */
export const MovePrepareOrder = z.object({
  kind: z.literal("movePrepare"),
  moduleId: ModuleName,
  paths: z.array(z.string()),
});
export type MovePrepareOrder = z.infer<typeof MovePrepareOrder>;
