/** Compares a proposed version with the newest one, and with the version that it starts from. */
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { ChangeReview, Difference } from "#model/contract/cluster/module-changes.ts";
import type { BaseVersion } from "#model/contract/cluster/versions.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { claimsOf } from "#model/module/fit.ts";
import {
  differenceLines,
  differenceNames,
  isEmptyDifference,
  versionText,
} from "#model/module-file/difference-text.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { differenceOf, droppedPathsOf, overlapOf } from "#model/module-file/version-difference.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { historyOf, isBase, newestOf } from "../../state/versions/version-history.ts";
import type { ValidateModule } from "../configuration/configure.ts";
import { completeSecrets } from "../configuration/secret-parameters.ts";
import { storedFiles } from "../versions/stored-files.ts";
import { isListedBy, type ListedPaths } from "./listed-paths.ts";

export interface ChangeDeps {
  readonly cp: ControlPlane;
  readonly validateModule: ValidateModule;
}

interface Proposal {
  readonly moduleId: string;
  readonly files: ModuleFiles;
  readonly config: ModuleConfig;
  readonly base: BaseVersion | undefined;
  readonly listed: ListedPaths;
  readonly actor: string;
}

export async function reviewChange(
  deps: ChangeDeps,
  cluster: ClusterRecord,
  { moduleId, files, config, base, listed, actor }: Proposal,
): Promise<ChangeReview> {
  const active = cluster.modules.find(({ id }) => id === moduleId);
  const newest = active && newestOf(cluster, active);
  const installed = (newest && (await storedFiles(deps.cp, newest.sha256))) ?? [];
  const difference = differenceOf(installed, files, moduleId);
  const review = { ...difference, claims: claimsOf({ id: moduleId, config }) };
  if (active === undefined || newest === undefined) {
    const text = `${moduleId} has been uninstalled since version ${base?.version}`;
    const conflict = base?.version ? { text, details: [] } : undefined;
    return { ...review, replaces: null, droppedPaths: [], conflict };
  }
  const { version, sha256, uploadedBy } = newest;
  const isCurrent = base === undefined || isBase(base, newest);
  const droppedPaths = droppedPathsOf(listed.paths ?? [], config);
  return {
    ...review,
    replaces: { version, sha256, uploadedBy },
    droppedPaths,
    ownPaths: droppedPaths.filter((path) => isListedBy(listed, path, actor)),
    conflict: isCurrent
      ? undefined
      : await conflictOf(deps, cluster, active, base, { installed, difference }),
  };
}

/** Null if the archive differs from the newest version in a file or in an effective value. */
export async function reviewIfSame(
  cp: ControlPlane,
  cluster: ClusterRecord,
  { id, version, sha256, uploadedBy }: ModuleEntry,
  archive: Uint8Array,
): Promise<ChangeReview | null> {
  const completed = await completeSecrets(cp, cluster, id, archive, true);
  const files = completed.ok ? await readModuleArchive(completed.value) : null;
  const installed = await storedFiles(cp, sha256);
  const difference = installed && files?.ok ? differenceOf(installed, files.value, id) : null;
  if (difference === null || !isEmptyDifference(difference)) return null;
  const claims = { id, directories: [], addresses: [] };
  return { ...difference, replaces: { version, sha256, uploadedBy }, droppedPaths: [], claims };
}

/** A stale base is harmless if the change leaves alone everything that has changed since. */
async function conflictOf(
  { cp }: ChangeDeps,
  cluster: ClusterRecord,
  active: ModuleEntry,
  base: BaseVersion,
  { installed, difference }: { installed: ModuleFiles; difference: Difference },
): Promise<ChangeReview["conflict"]> {
  const { id } = active;
  const { earlier, replaced = [] } = historyOf(cluster, active);
  const stored = [active, ...earlier, ...replaced].find((one) => isBase(base, one));
  const files = stored && (await storedFiles(cp, stored.sha256));
  // Without the base's files, any difference may undo a later change.
  const undone = files ? overlapOf(differenceOf(files, installed, id), difference) : difference;
  if (isEmptyDifference(undone)) return undefined;
  const since = base.version === 0 ? "" : ` since version ${base.version}`;
  const newest = versionText(newestOf(cluster, active));
  const names = differenceNames(undone);
  const text =
    files || base.version === 0
      ? `${id} has changed${since}: this would overwrite ${names} of ${newest}`
      : `version ${base.version} of ${id} is not stored, so this might undo a later change of ${names} in ${newest}`;
  const prefix = files ? `since version ${base.version}` : "this change";
  const details = differenceLines(undone).map((line) => `  ${prefix}: ${line}`);
  return { text, details: details.slice(0, 60) };
}
