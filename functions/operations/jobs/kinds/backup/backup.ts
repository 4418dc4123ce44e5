import { isDirectoryUrl } from "#model/backup/repository-url.ts";
import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { ok } from "#model/shared/result.ts";
import { deleteJobSecrets } from "../../../backups/backup-settings.ts";
import { type JobKind, moduleLabels } from "../../engine/job-kind.ts";
import { type Planned, refuse, step } from "../../engine/plan.ts";
import { healthText, nodeOf } from "../../engine/step-rule.ts";
import { BACKUP_STEPS } from "./backup-steps.ts";

export type PlannedSteps = Planned<JobStep[]>;

export const backupScope = (clusterId: string): string => `${clusterId}@backups`;

export const BACKUP: JobKind = {
  scope: backupScope,
  isExclusive: () => false,
  steps: BACKUP_STEPS,
  labels: moduleLabels(({ tasks }) => tasks[0]?.text ?? ""),
  async cleanUp({ cp }, { id, tasks }) {
    await deleteJobSecrets(cp, tasks[0]?.clusterId ?? "", id);
  },
};

export const reportingNodes = ({ nodes }: ModuleView): string[] =>
  nodes.filter(({ silent }) => !silent).map(({ nodeId }) => nodeId);

/** The secondary if it is in sync, otherwise a primary that serves. Only a primary takes bases. */
function backupNode(view: ModuleView): string | undefined {
  const inSync = reportingNodes(view).filter((id) => view.witness?.inSync.includes(id));
  const withState = (...states: readonly string[]): string | undefined =>
    inSync.find((id) => states.includes(nodeOf(view, id)?.report?.state ?? ""));
  if (view.backup?.archiveEveryMs !== undefined) return withState("ALONE", "PRIM");
  return withState("ALONE") ?? withState("SECOND") ?? withState("PRIM");
}

export const planEnable = (view: ModuleView): PlannedSteps =>
  ok([...reportingNodes(view).map((node) => step("connect", node)), step("schedule")]);

export function planBackup(view: ModuleView): PlannedSteps {
  const node = backupNode(view);
  if (node !== undefined) return ok([step("backup", node)]);
  return refuse(`a backup needs a running module, but ${healthText(view)}`);
}

/**
 * A local repository directory may differ between nodes, so each is verified. The node that takes
 * backups, and would repair the repository, goes first.
 */
export function planVerify(view: ModuleView): PlannedSteps {
  const all = reportingNodes(view);
  const first = backupNode(view) ?? all[0];
  const nodes = isDirectoryUrl(view.backup?.url ?? "") ? [...new Set([first, ...all])] : [first];
  return ok(nodes.map((node) => step("verify", node)));
}
