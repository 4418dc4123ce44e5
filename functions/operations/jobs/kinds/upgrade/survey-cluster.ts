/** Reads what a cluster still lacks of this release, and which of it an upgrade cannot change. */
import type { EarlierTemplate, PendingUpgrade } from "#model/contract/jobs/upgrades.ts";
import { pendingUpgrades } from "#model/jobs/pending-upgrades.ts";
import { earlierTemplateOf } from "#model/module-file/earlier-templates.ts";
import { type ClusterRecord, EVERYWHERE, type ReportRecord } from "../../../../state/records.ts";
import { archiveOn, readReports } from "../../../../state/versions/node-versions.ts";
import { storedFiles } from "../../../versions/stored-files.ts";
import { upgradeReports } from "../../../versions/upgrade-reports.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import { installTemplate } from "./install-template.ts";

export interface Survey {
  readonly cluster: ClusterRecord;
  readonly reports: ReadonlyMap<string, ReportRecord>;
  readonly pending: readonly PendingUpgrade[];
  /** By module: the nodes that an upgrade gives the current template. */
  readonly behind: ReadonlyMap<string, readonly string[]>;
  /** By module: why an upgrade leaves it unchanged, and what the operator can do. */
  readonly obstacles: ReadonlyMap<string, string>;
}

export const EDITED = "repeat the edits on the current template (see the guide Upgrade Mirrorfarm)";

/** Null if the cluster has been deleted. With `onlyModule`, the other modules are left out. */
export async function surveyCluster(
  deps: JobDeps,
  clusterId: string,
  release: string,
  onlyModule?: string,
): Promise<Survey | null> {
  const { cp } = deps;
  const record = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (record === undefined) return null;
  const modules = record.modules.filter(({ id }) => id === (onlyModule ?? id));
  const cluster = { ...record, modules };
  const reports = await readReports(cp, clusterId);
  const stored = new Map<string, EarlierTemplate>();
  const behind = new Map<string, readonly string[]>();
  const obstacles = new Map<string, string>();
  for (const entry of modules) {
    const { id: moduleId, nodes, replaces } = entry;
    const template = earlierTemplateOf((await storedFiles(cp, entry.sha256)) ?? [], moduleId);
    if (template === undefined) {
      // An earlier upgrade may have stopped between two nodes.
      const left = nodes.filter(
        (id) => replaces && archiveOn({ cluster, reports }, entry, id) === replaces,
      );
      if (left.length > 0) behind.set(moduleId, left);
      continue;
    }
    stored.set(moduleId, template);
    const checked =
      template.name === null
        ? null
        : await installTemplate(deps, { clusterId, moduleId, actor: "", dryRun: true });
    if (checked?.ok) behind.set(moduleId, nodes);
    else {
      const { message = EDITED, remedy } = checked?.error ?? {};
      obstacles.set(moduleId, remedy === undefined ? message : `${message}; ${remedy}`);
    }
  }
  const pending = pendingUpgrades(release, upgradeReports(cluster, reports), stored);
  return { cluster, reports, pending, behind, obstacles };
}

export const nodesWith = ({ pending }: Pick<Survey, "pending">, ...kinds: string[]): string[] =>
  pending.filter(({ kind }) => kinds.includes(kind)).map(({ subject }) => subject);
