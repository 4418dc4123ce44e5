/** Decides how a mirror replicates further paths, or why it cannot. */
import { type ApiFailure, failure } from "../../contract/errors.ts";
import type { CheckedPath, PathPlan } from "../../contract/protect/added-paths.ts";
import type { NodeProblem } from "../../contract/status/problems.ts";
import { isInside } from "../../module/directory.ts";
import { hasCode } from "../../problems/problem.ts";
import { err, ok, type Result } from "../../shared/result.ts";
import { shellWord } from "../../shared/shell-word.ts";

export type PathEvidence = {
  readonly moduleId: string;
  readonly paths: readonly string[];
  /** The paths of the active version. */
  readonly replicated: readonly string[];
  /** Each node's check of both lists. */
  readonly checked: readonly (CheckedPath & { readonly nodeId: string })[];
  readonly problems: readonly NodeProblem[];
};

/** Leaves room in a `Sentence` for the rest of the remedy. */
const PATHS_LENGTH_MAX = 700;
const MOVE =
  "stop the application, move the file with any journal to a directory of the application's own, configure the new path, and add that directory";

const refuse = (text: string, remedy?: string): Result<never, ApiFailure> =>
  err(failure("badModule", text, remedy));

/** A truncated command could name another path. */
function addCommand(moduleId: string, paths: readonly string[]): string {
  const words = paths.map(shellWord).join(" ");
  const fits = paths.length > 0 && words.length < PATHS_LENGTH_MAX;
  return `mirrorfarm module path add ${moduleId} ${fits ? words : "PATH..."}`;
}

const isCopyProblem = (problem: NodeProblem): boolean =>
  hasCode("fileNotReplicated")(problem) || hasCode("fileKeptOpen")(problem);

export function planAddedPaths(evidence: PathEvidence): Result<PathPlan, ApiFailure> {
  const { moduleId, replicated, checked, problems } = evidence;
  const paths = [...new Set(evidence.paths)];
  const added = paths.filter((path) => !replicated.includes(path));
  const reported = problems.flatMap(({ path }) => path ?? []);
  for (const path of added) {
    const outer = replicated.find((other) => isInside(path, other));
    if (outer !== undefined)
      return refuse(`${path} is inside ${outer}, which is already replicated`);
    const inner = replicated.find((other) => isInside(other, path));
    if (inner !== undefined) {
      const others = [...new Set(reported)].filter(
        (one) => isInside(one, path) && !replicated.some((other) => isInside(other, one)),
      );
      return refuse(
        `${path} contains ${inner}, which is already replicated`,
        `add its other files and directories by name: ${addCommand(moduleId, others)}`,
      );
    }
    const [file, directory] = ["file", "directory"].map((type) =>
      checked.find((one) => one.path === path && one.type === type),
    );
    if (file !== undefined && directory !== undefined) {
      return refuse(
        `${path} is a file on ${file.nodeId}, but a directory on ${directory.nodeId}`,
        "move the wrong one away, and repeat the command",
      );
    }
  }
  const refused = checked.find(({ refusal, fix }) => refusal !== undefined && fix !== "mount");
  if (refused !== undefined)
    return refuse(`on ${refused.nodeId}, ${refused.refusal}`, refused.fix && MOVE);
  const toMount = checked.filter(({ fix }) => fix === "mount");
  // A mount keeps programs from replacing a file, so the operator must name each one.
  const unnamed = toMount.find(({ path }) => !paths.includes(path));
  if (unnamed !== undefined) {
    const all = [...new Set([...paths, ...toMount.map(({ path }) => path)])];
    return refuse(
      `on ${unnamed.nodeId}, ${unnamed.refusal}`,
      `name that file too, which mounts it: ${addCommand(moduleId, all)}`,
    );
  }
  // A check can miss a writer that the running module has seen.
  const evident = [...toMount, ...problems.filter(isCopyProblem)];
  return ok({ added, mounted: paths.filter((path) => evident.some((one) => one.path === path)) });
}
