/** A restore copies a backup to a directory, or replaces a mirror's data with it. */

import { invalidField } from "#model/contract/errors.ts";
import type { RestoreRequest } from "#model/contract/jobs/backups.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { err, ok } from "#model/shared/result.ts";
import { divergenceIn } from "#model/states/problems.ts";
import { hasPrimary } from "#model/states/safe-advice.ts";
import type { JobKind } from "../../engine/job-kind.ts";
import { refuse, step } from "../../engine/plan.ts";
import { BACKUP, type PlannedSteps, reportingNodes } from "../backup/backup.ts";
import { isInPlace, recordRestore } from "./failed-restore.ts";
import { RESTORE_STEPS, swapSteps } from "./restore-steps.ts";

export const RESTORE: JobKind = {
  ...BACKUP,
  isExclusive: isInPlace,
  steps: RESTORE_STEPS,
  async cleanUp(deps, job) {
    try {
      await recordRestore(deps, job);
    } finally {
      await BACKUP.cleanUp?.(deps, job);
    }
  },
};

/** `isNew`: no start or stop was requested since the installation. An epoch outlives an uninstall. */
export function planRestore(
  view: ModuleView,
  request: RestoreRequest,
  isNew = false,
): PlannedSteps {
  const { backupId, fromDirectory, to, from, confirm, dryRun } = request;
  if ([backupId, fromDirectory, request.undo].filter((one) => one !== undefined).length !== 1) {
    return err(invalidField("backupId", "set either backupId, fromDirectory or undo"));
  }
  if (request.undo !== undefined && (to ?? from) !== undefined)
    return err(invalidField("undo", "undo cannot be combined with to or from"));
  if (request.path !== undefined && to === undefined)
    return err(invalidField("path", "path needs to: a restore in place replaces all files"));
  if (fromDirectory !== undefined && (to ?? from) !== undefined) {
    return err(invalidField("fromDirectory", "fromDirectory cannot be combined with to or from"));
  }
  if (request.discard && to !== undefined)
    return err(invalidField("discard", "discard cannot be combined with to"));
  if (backupId === undefined && request.atMs !== undefined)
    return err(invalidField("atMs", "atMs needs the backupId of a base"));
  const nodes = reportingNodes(view);
  const node = request.node ?? nodes.find((id) => id === view.witness?.primary) ?? nodes[0] ?? "";
  if (!nodes.includes(node)) {
    return refuse(`${node} is not a reporting node of ${view.id}`, `use ${nodes.join(" or ")}`);
  }
  // A lone node needs no choice, because the restore cannot reach the other history.
  const divergence = to === undefined && nodes.length > 1 ? divergenceIn(view.nodes) : undefined;
  if (divergence !== undefined)
    return refuse(`cannot restore ${view.id}: ${divergence.text}`, divergence.remedy);
  if (to !== undefined || request.isCheck) return ok([step("fetch", node)]);
  const hasNotServed = (view.witness?.epoch ?? 0) === 0 || (isNew && !hasPrimary(view));
  const isRebuild = hasNotServed || view.failedRestore?.lacksData === true;
  const fetch = { ...step("fetch", node), ...(isRebuild && { isRebuild }) };
  if (dryRun) return ok([fetch, ...swapSteps(view, fetch)]);
  if (confirm === view.id) return ok([fetch]);
  return refuse(
    `a restore replaces the data of ${view.id} and requires confirmation`,
    `repeat with the module's name as confirmation: ${view.id}`,
  );
}
