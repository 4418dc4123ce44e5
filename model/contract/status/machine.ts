import * as z from "zod/mini";
import { Count } from "../common.ts";

export const UNITS_REPORTED_MAX = 20;

export const MachineFacts = z.object({
  /** The path of the machine's disk. */
  image: z.string(),
  /** Also during its boot. */
  isRunning: z.boolean(),
  /** Since 0.7.0. How the node connects the machine. */
  networkMode: z.optional(z.enum(["direct", "routed"])),
  /** Only from the serving node, and only while the observation is recent. */
  inside: z.optional(
    z.object({ sizeBytes: Count, freeBytes: Count, failedUnits: z.array(z.string()) }),
  ),
});
export type MachineFacts = z.infer<typeof MachineFacts>;
