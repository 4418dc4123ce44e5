/** The growth of a machine's disk to a size that an operator names. */

import * as z from "zod/mini";
import { BLOCK_BYTES } from "../../machine/disk-size.ts";
import { Count, Id, ModuleName } from "../common.ts";

export const GrowthSettings = z.object({
  sizeBytes: Count.check(z.multipleOf(BLOCK_BYTES)),
  /** Grow even if the other node does not report its room. */
  isAlone: z.optional(z.boolean()),
});
export type GrowthSettings = z.infer<typeof GrowthSettings>;

export const GrowthRequest = z.extend(GrowthSettings, { dryRun: z.optional(z.boolean()) });
export type GrowthRequest = z.infer<typeof GrowthRequest>;

/** To the serving node, which asks the other one. */
export const GrowthOrder = z.extend(GrowthSettings, {
  kind: z.literal("growMachine"),
  runId: Id,
  moduleId: ModuleName,
});
export type GrowthOrder = z.infer<typeof GrowthOrder>;
