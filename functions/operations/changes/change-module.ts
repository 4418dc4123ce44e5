/**
 * The one operation that changes a module, for every command, the console and jobs. It builds the
 * next version on the newest one, reviews it, and stores it only if that version is still the newest.
 */
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { ChangeReview, ModuleChangeAnswer } from "#model/contract/cluster/module-changes.ts";
import type { BaseVersion } from "#model/contract/cluster/versions.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { replacementText } from "#model/module-file/difference-text.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import { newestOf } from "../../state/versions/version-history.ts";
import { checkModule, storeVersion } from "../configuration/configure.ts";
import { buildVersion } from "./build-version.ts";
import { nextMarks, readListedPaths } from "./listed-paths.ts";
import { type ChangeDeps, reviewChange, reviewIfSame } from "./review-change.ts";

const ATTEMPTS_MAX = 4;

export interface Change {
  readonly clusterId: string;
  readonly moduleId: string;
  /** Null keeps the files of the newest version. */
  readonly archive: Uint8Array | null;
  readonly values?: Values | undefined;
  readonly nodes?: readonly string[] | undefined;
  /** The change is refused if it overwrites a file or value that has changed since. */
  readonly base?: BaseVersion | undefined;
  /** Stricter than `base`: any other newest version is refused as stale. */
  readonly seenVersion?: number | undefined;
  /** The paths whose replication may end. `any` is for the routes that have no confirmation. */
  readonly dropPaths: readonly string[] | "any";
  readonly vacantNode?: string | undefined;
  /** The files and values are the actor's own, and no edit of the installed version. */
  readonly isOwnSource?: boolean | undefined;
  /** A change without an effective difference is neither validated nor stored. */
  readonly ifDifferent?: boolean | undefined;
  readonly dryRun: boolean;
  /** A dry run assumes these settings, even if the cluster does not exist. */
  readonly settings?: ClusterSettings | undefined;
  readonly actor: string;
}

type Outcome = Result<ModuleChangeAnswer, ApiFailure>;

/** A dry run returns a conflict and the dropped paths in its review, instead of failing. */
export async function changeModule(deps: ChangeDeps, change: Change): Promise<Outcome> {
  for (let attempts = 1; ; attempts += 1) {
    const outcome = await attempt(deps, change);
    const hasLostRace =
      !outcome.ok && outcome.error.code === "stale" && change.seenVersion === undefined;
    if (!hasLostRace) return outcome;
    if (attempts === ATTEMPTS_MAX)
      return err(failure("contended", `${change.moduleId} keeps changing`, "retry"));
  }
}

async function readCluster(
  { cp }: ChangeDeps,
  { clusterId, dryRun, settings }: Change,
): Promise<ClusterRecord | undefined> {
  const stored = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (!dryRun || settings === undefined) return stored;
  const empty = { modules: [], version: 1, createdAtMs: 0 };
  return { ...(stored ?? empty), settings: { ...settings, id: clusterId } };
}

async function attempt(deps: ChangeDeps, change: Change): Promise<Outcome> {
  const { cp, validateModule } = deps;
  const { clusterId, moduleId, base, dryRun, actor } = change;
  const cluster = await readCluster(deps, change);
  if (cluster === undefined) return err(failure("notFound", `cluster ${clusterId} not found`));
  const active = cluster.modules.find(({ id }) => id === moduleId);
  const newest = active && newestOf(cluster, active);
  const built = await buildVersion(cp, newest, change);
  if (!built.ok) return built;
  if (change.ifDifferent && newest !== undefined && change.nodes === undefined) {
    const review = await reviewIfSame(cp, cluster, newest, built.value.bytes);
    const unchanged = { module: newest, warnings: [], stored: !dryRun, isUnchanged: true };
    if (review !== null) return ok({ ...unchanged, pending: newest !== active, review });
  }
  const seenVersion = change.seenVersion ?? newest?.version ?? 0;
  const nodes = change.nodes ?? null;
  const upload = { moduleId, bytes: built.value.bytes, nodes, seenVersion, dryRun, actor };
  const checked = await checkModule(cp, validateModule, cluster, upload);
  if (!checked.ok) return checked;
  const { bytes, config } = checked.value;
  const files = await readModuleArchive(bytes);
  if (!files.ok) return err(failure("badModule", files.error.message));
  const listed = await readListedPaths(deps, cluster, active);
  const proposal = { moduleId, files: files.value, config, base, listed, actor };
  const review = await reviewChange(deps, cluster, proposal);
  const refusal = dryRun ? null : refusalOf(change, review);
  if (refusal !== null) return err(refusal);
  const note = replacementText(review);
  const author = change.isOwnSource ? actor : null;
  const listedPaths = nextMarks(listed, replicatedPathsOf(config), author);
  const version = { ...upload, bytes, note, listedPaths, vacantNode: change.vacantNode };
  const stored = await storeVersion(cp, cluster, version, checked.value);
  if (!stored.ok) return stored;
  const unconfirmed = change.dropPaths === "any" ? review.droppedPaths : [];
  const warnings = [
    ...unconfirmed.map((path) => `warning: ${path} will no longer be replicated`.slice(0, 4000)),
    ...built.value.warnings,
    ...stored.value.warnings,
  ];
  return ok({ ...stored.value, warnings: warnings.slice(0, 100), review });
}

function refusalOf(
  { moduleId, dropPaths }: Change,
  { conflict, droppedPaths }: ChangeReview,
): ApiFailure | null {
  if (conflict !== undefined) {
    const remedy = "repeat the change on the newest version";
    return { ...failure("conflict", conflict.text, remedy), details: conflict.details };
  }
  const unconfirmed = droppedPaths.filter(
    (path) => dropPaths !== "any" && !dropPaths.includes(path),
  );
  if (unconfirmed.length === 0) return null;
  const options = unconfirmed.map((path) => `--drop-path ${shellWord(path)}`).join(" ");
  return failure(
    "refused",
    `${moduleId} would stop replicating ${unconfirmed.join(", ")}`,
    `keep each path in the module, or confirm with ${options}`,
  );
}
