/** What the agent, the copy's server and the runner inside the copy pass to each other. */

import * as z from "zod/mini";
import type { MachineChange } from "#model/contract/jobs/patching.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import type { ModuleDirectories } from "../../modules/scripts/script-environment.ts";

export const REHEARSAL_UNIT = "mirrorfarm-rehearsal.service";
/** The unit's `RuntimeDirectory=`, which systemd removes with it. */
export const RUNTIME_NAME = "mirrorfarm-rehearsal";
export const PLAN_FILE = `/run/${RUNTIME_NAME}/plan`;
export const STATUS_FILE = `/run/${RUNTIME_NAME}/status`;

export const CHANGE_MS_MAX = 2 * 3_600_000;

export type RehearsalPlan = {
  readonly agentId: number;
  readonly nodeId: string;
  readonly moduleId: string;
  readonly config: MirrorConfig;
  readonly directories: ModuleDirectories;
  readonly isAddressRouted: boolean;
  /** The replicated directories, each with its snapshot. */
  readonly trees: readonly {
    readonly path: string;
    readonly snapshot: string;
    readonly notReplicated: readonly string[];
  }[];
  /** The directories and single files that come from a backup instead, each with its place. */
  readonly restored: ReadonlyMap<string, string>;
  /** The node's own services, which a failover would find running. */
  readonly neighbours: readonly string[];
  readonly diskBytesMax: number;
  /** The patch to try once the machine has started. */
  readonly change?: MachineChange | undefined;
};

/** `skipped` says nothing about the application. `details` are the last lines of its log. */
export const Verdict = z.object({
  state: z.enum(["done", "failed", "skipped"]),
  text: z.string(),
  details: z.optional(z.array(z.string())),
});
export type Verdict = z.infer<typeof Verdict>;

/** `enter` is absent if the copy did not boot. */
export const CopyStatus = z.extend(Verdict, { enter: z.optional(z.array(z.string())) });
export type CopyStatus = z.infer<typeof CopyStatus>;
