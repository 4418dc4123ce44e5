/** Files that resyncs have set aside on a node. One resync makes one set. */
import * as z from "zod/mini";
import { Count, ExactText, Id, NodeName, UnixMs } from "../common.ts";

export const ASIDE_SETS_REPORTED = 5;
export const ASIDE_PATHS_REPORTED = 10;

export const AsideSet = z.object({
  id: z.string(),
  atMs: UnixMs,
  /** Where the set is stored on the node. */
  folder: ExactText,
  /** A directory counts as one entry. */
  entries: Count,
  /** The original paths of the first entries. */
  paths: z.array(ExactText).check(z.maxLength(ASIDE_PATHS_REPORTED)),
  /** The restore that replaced these files, if an undo can bring them back. Since 0.7.0. */
  restoreJobId: z.optional(Id),
});
export type AsideSet = z.infer<typeof AsideSet>;

export const AsideFacts = z.object({
  count: Count,
  newest: z.array(AsideSet).check(z.maxLength(ASIDE_SETS_REPORTED)),
  /** Some set may hold acknowledged writes that the primary lacks. */
  mayHoldLostWrites: z.optional(z.boolean()),
  /** The id of the newest such set. Since 0.5.0. */
  lostWritesSet: z.optional(z.string()),
});
export type AsideFacts = z.infer<typeof AsideFacts>;

/** Arguments of the commands `aside-restore`, `aside-purge` and `start`. */
export const AsideRequest = z.object({
  /** A set's id, or a unique prefix of it. */
  set: z.optional(z.string().check(z.minLength(1), z.maxLength(64))),
  /** Restores below this directory of the node instead of to the original paths. */
  to: z.optional(z.string().check(z.maxLength(900))),
  /** `start`: the resync of this node overwrites its files without setting them aside. */
  discard: z.optional(NodeName),
});
export type AsideRequest = z.infer<typeof AsideRequest>;
