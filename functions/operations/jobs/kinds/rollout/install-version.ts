/** Installs a rollout's archive in one cluster, with that cluster's parameter values. */
import { hash } from "node:crypto";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { JobTask } from "#model/contract/jobs/jobs.ts";
import { applyValues, withoutValuesOf } from "#model/module-file/module-parameters.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { newestOf } from "../../../../state/versions/version-history.ts";
import { putModule, storedConfig } from "../../../configuration/configure.ts";
import { completeSecrets } from "../../../configuration/secret-parameters.ts";
import { describeDifferences } from "../../../versions/preview.ts";
import type { JobDeps } from "../../engine/job-deps.ts";

export interface Installation {
  readonly clusterId: string;
  readonly moduleId: string;
  readonly archive: Uint8Array;
  readonly actor: string;
  readonly dryRun: boolean;
}

/** Safe to repeat: an archive that is already active or pending is not installed again. */
export async function installVersion(
  deps: JobDeps,
  { clusterId, moduleId, archive, actor, dryRun }: Installation,
): Promise<Result<NonNullable<JobTask["versions"]>, ApiFailure>> {
  const { cp, validateModule } = deps;
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const active = cluster?.modules.find(({ id }) => id === moduleId);
  const installed = active === undefined ? null : await cp.blobs.get(active.sha256);
  if (cluster === undefined || active === undefined || installed === null) {
    return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
  }
  const rendered = await applyValues(await withoutValuesOf(archive, installed), {
    moduleId,
    installed: async () => installed,
  });
  if (!rendered.ok) {
    const text = rendered.error.replace(/\n.*/su, "").slice(0, 900);
    return err(failure("badModule", text, "give the parameter a default, or use module install"));
  }
  // Take secrets from the active version, like the other values: a pending secret must not be
  // applied implicitly.
  const withoutPending = { ...cluster, versions: [] };
  const completed = await completeSecrets(cp, withoutPending, moduleId, rendered.value);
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
  const change = await siteSettingsProblem(deps, active.sha256, bytes);
  if (change !== null) return err(change);
  if (sha256 === newest.sha256) return ok({ from, to: newest.version });
  const upload = { moduleId, bytes, nodes: null, seenVersion: from, dryRun, actor };
  const stored = await putModule(cp, validateModule, clusterId, upload);
  return stored.ok ? ok({ from, to: stored.value.module.version }) : stored;
}

/**
 * Refuses a version that changes addresses or directories. If they are hard-coded in the XML, this
 * cluster would get another site's values and still look healthy.
 */
async function siteSettingsProblem(
  { cp, validateModule }: JobDeps,
  activeSha256: string,
  bytes: Uint8Array,
): Promise<ApiFailure | null> {
  const [before, after] = [
    await storedConfig(cp, validateModule, activeSha256),
    await validateModule(bytes),
  ];
  if (!before.ok || !after.ok) return null;
  const changes = describeDifferences(before.value, after.value.config).filter(
    (line) => !line.includes("service port"),
  );
  if (changes.length === 0) return null;
  const text = `a rollout does not change modes, virtual IPs or directories (${changes.join("; ")})`;
  const remedy = "make site settings parameters, or use module install and module restart";
  return failure("refused", text.slice(0, 900), remedy);
}
