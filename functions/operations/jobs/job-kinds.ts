/** The table of job kinds. functions/README.md describes how to add one. */

import type { Job } from "#model/contract/jobs/jobs.ts";
import type { JobKind } from "./engine/job-kind.ts";
import { isFleetScope } from "./engine/job-store.ts";
import { BACKUP } from "./kinds/backup/backup.ts";
import { DRAIN, UNDRAIN } from "./kinds/drain/drain.ts";
import { DRILL } from "./kinds/drill/drill.ts";
import { GROW } from "./kinds/grow/grow.ts";
import { MOVE } from "./kinds/move/move.ts";
import { PATCH } from "./kinds/patch/patch.ts";
import { PROTECT } from "./kinds/protect/protect.ts";
import { RESTORE } from "./kinds/restore/restore.ts";
import { ROLLOUT } from "./kinds/rollout/rollout.ts";
import { UPDATE } from "./kinds/update/update.ts";
import { UPGRADE } from "./kinds/upgrade/upgrade.ts";

export const JOB_KINDS: Readonly<Record<Job["kind"], JobKind>> = {
  drill: DRILL,
  drain: DRAIN,
  undrain: UNDRAIN,
  rollout: ROLLOUT,
  patch: PATCH,
  upgrade: UPGRADE,
  schedule: BACKUP,
  backup: BACKUP,
  verify: BACKUP,
  restore: RESTORE,
  move: MOVE,
  protect: PROTECT,
  update: UPDATE,
  grow: GROW,
};

/**
 * The storage scope of a cluster's jobs of this kind. Never a fleet scope, because those jobs
 * require a role in each of their clusters.
 */
export function clusterScope(clusterId: string, kindName: string): string {
  const scope = new Map(Object.entries(JOB_KINDS)).get(kindName)?.scope(clusterId);
  return scope === undefined || isFleetScope(scope) ? clusterId : scope;
}

/** The scopes that hold the jobs of this cluster alone. */
export const clusterScopes = (clusterId: string): readonly string[] => [
  ...new Set(Object.keys(JOB_KINDS).map((kindName) => clusterScope(clusterId, kindName))),
];
