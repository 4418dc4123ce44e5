import * as z from "zod/mini";
import { Count, UnixMs } from "../common.ts";

export const UNITS_REPORTED_MAX = 20;

export const DiskUse = z.object({
  sizeBytes: Count,
  freeBytes: Count,
  /** Both since 0.7.0. */
  inodes: z.optional(Count),
  freeInodes: z.optional(Count),
});
export type DiskUse = z.infer<typeof DiskUse>;

/** According to the machine's own package lists, the newest of which dates from `listedAtMs`. */
export const SecurityUpdates = z.object({ count: Count, listedAtMs: UnixMs });
export type SecurityUpdates = z.infer<typeof SecurityUpdates>;

export const MachineFacts = z.object({
  /** The path of the machine's disk. */
  image: z.string(),
  /** Since 0.7.0. This node has that file. */
  hasDisk: z.optional(z.boolean()),
  /** Also during its boot. */
  isRunning: z.boolean(),
  /** Since 0.7.0. How the node connects the machine. */
  networkMode: z.optional(z.enum(["direct", "routed"])),
  /** Only from the serving node, and only while the observation is recent. */
  inside: z.optional(
    z.extend(DiskUse, {
      failedUnits: z.array(z.string()),
      /** Since 0.7.0. Absent while they are unknown. */
      securityUpdates: z.optional(SecurityUpdates),
    }),
  ),
});
export type MachineFacts = z.infer<typeof MachineFacts>;
