/** Installs the archive of a rollout or an upgrade in one cluster, with that cluster's parameter values. */
import { hash } from "node:crypto";
import type { BaseVersion } from "#model/contract/cluster/versions.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { JobTask } from "#model/contract/jobs/jobs.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { settingOf } from "#model/module/variables.ts";
import { replacementText } from "#model/module-file/difference-text.ts";
import { withoutValuesOf } from "#model/module-file/module-parameters.ts";
import { areEqual } from "#model/shared/equal.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { newestOf } from "../../../../state/versions/version-history.ts";
import { buildVersion } from "../../../changes/build-version.ts";
import { changeModule } from "../../../changes/change-module.ts";
import { storedConfig } from "../../../configuration/configure.ts";
import { completeSecrets } from "../../../configuration/secret-parameters.ts";
import { differenceLine, differencesOf } from "../../../versions/preview.ts";
import type { JobDeps } from "../../engine/job-deps.ts";

export interface Installation {
  readonly clusterId: string;
  readonly moduleId: string;
  /** Null keeps the files of the active version. */
  readonly archive: Uint8Array | null;
  /** These replace the cluster's values. */
  readonly values?: Values;
  /** The nodes take the version in turn, so it must replicate exactly as this active one does. */
  readonly inTurnAfter?: number;
  /** The cluster's newest version when the job was started. */
  readonly base?: BaseVersion | undefined;
  /** Receives the difference from the replaced version. */
  readonly onReplaced?: (text: string) => void;
  readonly actor: string;
  readonly dryRun: boolean;
}

export type Versions = NonNullable<JobTask["versions"]>;

/** Safe to repeat: an archive that is already active or pending is not installed again. */
export async function installVersion(
  deps: JobDeps,
  installation: Installation,
): Promise<Result<Versions, ApiFailure>> {
  const { cp } = deps;
  const { clusterId, moduleId, archive, values = new Map(), dryRun } = installation;
  const { inTurnAfter, base, onReplaced, actor } = installation;
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const active = cluster?.modules.find(({ id }) => id === moduleId);
  const installed = active === undefined ? null : await cp.blobs.get(active.sha256);
  if (cluster === undefined || active === undefined || installed === null) {
    return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
  }
  if (active.version !== (inTurnAfter ?? active.version))
    return err(failure("stale", `${moduleId} was changed at the same time`, "retry"));
  const files = archive && (await withoutValuesOf(archive, installed));
  const built = await buildVersion(cp, active, { clusterId, moduleId, archive: files, values });
  if (!built.ok) {
    const { details, ...error } = built.error;
    const lacksValue = error.code === "badModule" && values.size === 0;
    const remedy = "give the parameter a default, or use module install";
    return err(lacksValue ? { ...error, remedy } : error);
  }
  // Take secrets from the active version, like the other values: a pending secret must not be
  // applied implicitly.
  const withoutPending = { ...cluster, versions: [] };
  const completed = await completeSecrets(cp, withoutPending, moduleId, built.value.bytes, dryRun);
  if (!completed.ok) return completed;
  const bytes = completed.value;
  const newest = newestOf(cluster, active);
  const sha256 = hash("sha256", bytes);
  const from = active.version;
  if (sha256 === active.sha256) return ok({ from, to: from });
  if (newest.version !== from && sha256 !== newest.sha256) {
    const text = `version ${newest.version} of ${moduleId} is pending`;
    return err(
      failure("refused", text, "apply it with module restart, or discard it with module rollback"),
    );
  }
  const change = await siteSettingsProblem(deps, active.sha256, bytes, inTurnAfter !== undefined);
  if (change !== null) return err(change);
  if (sha256 === newest.sha256) return ok({ from, to: newest.version });
  const changed = await changeModule(deps, {
    clusterId,
    moduleId,
    archive: bytes,
    base,
    seenVersion: from,
    dropPaths: [],
    dryRun,
    actor,
  });
  if (!changed.ok) return changed;
  const { module, review } = changed.value;
  onReplaced?.(replacementText(review));
  return ok({ from, to: module.version });
}

/** The settings that both nodes of a mirror must share while they replicate. */
const sharedSettings = (config: ModuleConfig): unknown => [
  config.mode,
  config.mode === "mirror" && [config.rfs, config.heart],
  config.vip,
  settingOf(config, "REPLICATED_FILES"),
  settingOf(config, "MOUNTED_FILES"),
];

/**
 * Refuses a version that changes addresses or directories. If they are hard-coded in the XML, this
 * cluster would get another site's values and still look healthy.
 */
async function siteSettingsProblem(
  { cp, validateModule }: JobDeps,
  activeSha256: string,
  bytes: Uint8Array,
  isInTurn: boolean,
): Promise<ApiFailure | null> {
  const [before, after] = [
    await storedConfig(cp, validateModule, activeSha256),
    await validateModule(bytes),
  ];
  if (!after.ok) return null;
  const isShared =
    before.ok && areEqual(sharedSettings(before.value), sharedSettings(after.value.config));
  if (isInTurn && !isShared) {
    const text = "the current template changes its replication or its virtual IP";
    return failure("refused", text, "update it by hand (see the guide Upgrade Mirrorfarm)");
  }
  if (!before.ok) return null;
  const changes = differencesOf(before.value, after.value.config)
    .filter(({ kind }) => kind !== "port")
    .map(differenceLine);
  if (changes.length === 0) return null;
  const text = `a rollout does not change modes, virtual IPs or directories (${changes.join("; ")})`;
  const remedy = "make site settings parameters, or use module install and module restart";
  return failure("refused", text, remedy);
}
