/** Has a mirror's nodes check further paths, before a version with those paths stops any node. */
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import {
  CheckedPaths,
  type FilesQuestion,
  type PathPlan,
} from "#model/contract/protect/added-paths.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { settingOf } from "#model/module/variables.ts";
import { err, type Result } from "#model/shared/result.ts";
import { planAddedPaths } from "#model/units/paths/plan-added-paths.ts";
import { storedConfig } from "../configuration/configure.ts";
import { askNodes, unansweredFailure } from "../diagnostics/ask-nodes.ts";
import type { InspectionTarget } from "../inspection/installed-modules.ts";
import { divergenceRefusal, readProblems } from "../status/reported-problems.ts";

export async function planPaths(
  { cp, validateModule, cluster, signal, resumeKey }: InspectionTarget,
  module: ModuleEntry,
  paths: readonly string[],
): Promise<Result<PathPlan, ApiFailure>> {
  const clusterId = cluster.settings.id;
  const problems = await readProblems(cp, clusterId, module);
  const diverged = divergenceRefusal(`add a path to ${module.id}`, problems);
  if (diverged !== null) return err(diverged);
  const config = await storedConfig(cp, validateModule, module.sha256);
  if (!config.ok) return err(failure("badModule", config.error));
  const replicated = replicatedPathsOf(config.value);
  const question = (): FilesQuestion => ({
    kind: "files",
    paths: [...new Set([...replicated, ...paths])],
    declared: [...settingOf(config.value, "REPLICATED_FILES")],
    mounted: [...settingOf(config.value, "MOUNTED_FILES")],
  });
  const query = { clusterId, nodeIds: module.nodes, answer: CheckedPaths, signal, resumeKey };
  const { answers, missing } = await askNodes(cp, { ...query, question });
  // An unreachable or older node checks the version only when it installs it.
  const unanswered = missing.find(({ reason }) => reason === "timedOut" || reason === "failed");
  if (unanswered !== undefined) return err(unansweredFailure(unanswered));
  const checked = answers.flatMap(({ nodeId, value }) => value.map((one) => ({ ...one, nodeId })));
  return planAddedPaths({ moduleId: module.id, paths, replicated, checked, problems });
}
