/** Turns the files that the path watch has found into a few problems, one for each directory. */
import type { NodeProblem } from "../../contract/status/problems.ts";
import { isInside } from "../../module/directory.ts";
import { newProblem } from "../../problems/problem.ts";
import { classifyPath } from "../../protect/classify-path.ts";
import { shellWord } from "../../shared/shell-word.ts";
import { groupOf, pathInContainer } from "./watched-paths.ts";

/** `by` names the process or unit. */
export type UsedFile = { readonly path: string; readonly by: string };
export type DifferingFile = UsedFile & { readonly isMissing: boolean };

export type PathFindings = {
  readonly moduleId: string;
  readonly nodeId: string;
  readonly peerId: string;
  readonly isAlert: boolean;
  /** Replicated and ignored paths. */
  readonly covered: readonly string[];
  readonly written: readonly UsedFile[];
  readonly differing: readonly DifferingFile[];
  /** Why the node receives no file events. */
  readonly failure: string | null;
};

/** For each kind. A report holds 20 problems, and the others must fit too. */
const GROUPS_MAX = 4;

type PathKey =
  "configurationDiffers" | `stateNotReplicated${"" | ": container layer" | ": system path"}`;

/**
 * Drops the findings that a new version has outdated before the watch's next check. `path add`
 * refuses a directory that contains a replicated path, so that check narrows such a finding.
 */
export const withoutOutdated = (
  problems: readonly NodeProblem[],
  replicated: readonly string[],
): NodeProblem[] =>
  problems.filter(
    ({ path, addsPath }) =>
      path === undefined || addsPath !== true || !replicated.some((one) => isInside(one, path)),
  );

export function pathProblems(findings: PathFindings): NodeProblem[] {
  const { moduleId, nodeId, peerId, isAlert, covered, failure } = findings;
  const problem = (key: PathKey, path: string, text: string): NodeProblem => ({
    ...newProblem(key, text, { moduleId, nodeId, path: shellWord(path) }),
    ...(isAlert ? { failsDoctor: true } : {}),
    path,
    ...((key === "configurationDiffers" || key === "stateNotReplicated") && { addsPath: true }),
  });
  const grouped = <File extends UsedFile>(
    files: readonly File[],
    describe: (directory: string, first: File, count: number) => NodeProblem,
  ): NodeProblem[] => {
    const groups = [...Map.groupBy(files, ({ path }) => groupOf(path, covered))];
    const more =
      groups.length > GROUPS_MAX ? ` (${groups.length - GROUPS_MAX} more not shown)` : "";
    return groups.slice(0, GROUPS_MAX).flatMap(([directory, [first, ...others]], index) => {
      if (first === undefined) return [];
      const found = describe(directory, first, others.length + 1);
      return index === GROUPS_MAX - 1 ? { ...found, text: found.text + more } : found;
    });
  };
  const blind = `the path watch finds only files that stay open: ${failure}`;
  return [
    ...(failure === null ? [] : [newProblem("pathWatchFailed", blind)]),
    ...grouped(findings.written, (group, { path: file, by }, count) => {
      const inContainer = pathInContainer(file);
      const [directory, path] = [pathInContainer(group) ?? group, inContainer ?? file];
      const files = `${path === directory ? "it" : path}${count > 1 ? " and other files" : ""}`;
      const [fault, key]: [string, PathKey] =
        inContainer !== null
          ? ["is in a container's own layer", "stateNotReplicated: container layer"]
          : classifyPath(file).reason === undefined
            ? ["is not replicated", "stateNotReplicated"]
            : ["cannot be replicated", "stateNotReplicated: system path"];
      const text = `${directory} ${fault}, but ${by} writes ${files}`;
      return problem(key, directory, text);
    }),
    ...grouped(findings.differing, (directory, { path, by, isMissing }, count) => {
      const text = `${path}, which ${by} reads, ${isMissing ? "is missing" : "differs"} on ${peerId}`;
      return count === 1
        ? problem("configurationDiffers", path, text)
        : problem("configurationDiffers", directory, `${text} (${count} files in ${directory})`);
    }),
  ];
}
