/** Turns the files that the path watch has found into a few problems, one for each directory. */
import type { NodeProblem } from "../contract/status/problems.ts";
import { classifyPath } from "./classify-path.ts";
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

const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/u.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

export function pathProblems(findings: PathFindings): NodeProblem[] {
  const { moduleId, nodeId, peerId, isAlert, covered, failure } = findings;
  const problem = (code: string, path: string, text: string, cure?: string): NodeProblem => {
    const operands = `${moduleId} ${shellWord(path)}`;
    const add = `replicate it: mirrorfarm module path add ${operands} --data-from ${nodeId}`;
    return {
      code,
      impact: "none",
      ...(isAlert ? { failsDoctor: true } : {}),
      path,
      text,
      remedy: `${cure ?? add}; or leave it to each node: mirrorfarm module path ignore ${operands}`,
    };
  };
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
  const blind: NodeProblem = {
    code: "pathWatchFailed",
    impact: "none",
    text: `the path watch finds only files that stay open: ${failure}`,
    remedy: "check that the kernel has CONFIG_FANOTIFY, and the limits in /proc/sys/fs/fanotify",
  };
  return [
    ...(failure === null ? [] : [blind]),
    ...grouped(findings.written, (group, { path: file, by }, count) => {
      const inContainer = pathInContainer(file);
      const [directory, path] = [pathInContainer(group) ?? group, inContainer ?? file];
      const files = `${path === directory ? "it" : path}${count > 1 ? " and other files" : ""}`;
      const [fault, cure] =
        inContainer !== null
          ? ["is in a container's own layer", "put it in a replicated volume"]
          : classifyPath(file).reason === undefined
            ? ["is not replicated"]
            : ["cannot be replicated", "make the application keep this data in a replicated path"];
      const text = `${directory} ${fault}, but ${by} writes ${files}`;
      return problem("stateNotReplicated", directory, text, cure);
    }),
    ...grouped(findings.differing, (directory, { path, by, isMissing }, count) => {
      const text = `${path}, which ${by} reads, ${isMissing ? "is missing" : "differs"} on ${peerId}`;
      return count === 1
        ? problem("configurationDiffers", path, text)
        : problem("configurationDiffers", directory, `${text} (${count} files in ${directory})`);
    }),
  ];
}
