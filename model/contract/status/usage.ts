/** A node's CPU, memory and disk figures. They travel with its reports and never cause one. */
import * as z from "zod/mini";
import { Count, ExactText, MODULES_MAX, ModuleName } from "../common.ts";

export const DISKS_MAX = 32;

export const DiskSpace = z.object({
  totalBytes: Count,
  /** Available to unprivileged processes. */
  freeBytes: Count,
  /** 0 if the file system has no fixed number of inodes. */
  totalInodes: Count,
  freeInodes: Count,
});
export type DiskSpace = z.infer<typeof DiskSpace>;

/** A file system that holds replicated directories or the agent's state directory. */
export const DiskUsage = z.object({
  /** The mount point, or the directory itself until that has been measured. */
  path: ExactText,
  /** The mirrors that have data on it. */
  modules: z.array(ModuleName).check(z.maxLength(MODULES_MAX)),
  isStateDisk: z.optional(z.boolean()),
  /** Null without a recent measurement. */
  space: z.nullable(DiskSpace),
  /** When space or inodes will run out. Null: not soon. Absent: the history is too short to say. */
  fullInSeconds: z.optional(z.nullable(Count)),
});
export type DiskUsage = z.infer<typeof DiskUsage>;

export const DiskUsages = z.array(DiskUsage).check(z.maxLength(DISKS_MAX));

export const NodeUsage = z.object({
  /** All CPUs together, over the last 30 s. Null until the agent has two samples. */
  cpuPercent: z.nullable(Count),
  memory: z.nullable(z.object({ totalBytes: Count, availableBytes: Count })),
  disks: DiskUsages,
});
export type NodeUsage = z.infer<typeof NodeUsage>;
