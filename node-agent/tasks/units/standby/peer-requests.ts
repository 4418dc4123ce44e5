/** The requests by which a node reads its peer's manifest, and the content that it lists. */
import * as z from "zod/mini";
import { Id, ModuleName } from "#model/contract/common.ts";
import { AbsolutePath, listOf } from "#model/contract/protect/protect-terms.ts";
import { JobCopy } from "#model/units/standby/job-copy.ts";

export const ENTRY_PATHS_MAX = 100;

const Content = z.discriminatedUnion("what", [
  /** The stream is empty if the manifest has the digest `known`. */
  z.object({
    what: z.literal("manifest"),
    known: z.string(),
    isFresh: z.boolean(),
    /** A node of 0.6.0 requires this, like `isPortable`. */
    hasInventory: z.literal(true),
    /** The peer has followed the login users of `known`, except these. */
    unfollowed: z.optional(z.array(z.string())),
  }),
  z.object({ what: z.literal("inventory"), cursor: z.string(), isFresh: z.boolean() }),
  z.object({ what: z.literal("entries"), paths: listOf(AbsolutePath, ENTRY_PATHS_MAX) }),
  z.object({ what: z.literal("file"), path: AbsolutePath, isPortable: z.literal(true) }),
  z.object({ what: z.literal("image"), name: z.string() }),
  z.object({ what: z.literal("jobs") }),
]);
export type Content = z.infer<typeof Content>;

export const PeerRequest = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("open"), moduleId: ModuleName, content: Content }),
  z.object({ kind: z.literal("read"), streamId: Id }),
]);
export type PeerRequest = z.infer<typeof PeerRequest>;

/** `machine` changes when the node is replaced. */
export const PeerJobs = z.object({
  machine: z.string(),
  copy: JobCopy,
  /** The primary's other cron jobs, as their files and digests. */
  nodeJobs: z.array(z.tuple([z.string(), z.string()])),
  /** The keys of all scheduled jobs that may run on the primary. */
  primaryJobs: z.optional(z.array(z.string())),
});
export type PeerJobs = z.infer<typeof PeerJobs>;
