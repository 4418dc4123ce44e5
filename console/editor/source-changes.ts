/** The differences between two versions of a module, as unified diffs. Pure. */
import { structuredPatch } from "diff";
import type { ModuleSource, SourceFile } from "#model/contract/cluster/drafts.ts";

const CHANGED_LINES_MAX = 2_000;

export interface FileChange {
  readonly title: string;
  /** Each line starts with +, -, a space, @ or a backslash. */
  readonly lines: readonly string[];
}

function linesOf(before: string, after: string): readonly string[] {
  const options = { context: 2, maxEditLength: CHANGED_LINES_MAX };
  const patch = structuredPatch("", "", before, after, "", "", options);
  if (patch === undefined) return [`@@ more than ${CHANGED_LINES_MAX} lines differ`];
  return patch.hunks.flatMap(({ newStart, lines }) => [`@@ line ${newStart}`, ...lines]);
}

function fileChange(path: string, before?: SourceFile, after?: SourceFile): FileChange[] {
  if (before?.sha256 === after?.sha256) return [];
  const title = `${path}${before === undefined ? " (added)" : after === undefined ? " (deleted)" : ""}`;
  if (before?.text === null || after?.text === null) {
    return [{ title, lines: ["@@ binary or too large to compare"] }];
  }
  return [{ title, lines: linesOf(before?.text ?? "", after?.text ?? "") }];
}

const valuesText = ({ values }: ModuleSource): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}=${value}\n`)
    .sort()
    .join("");

export function sourceChanges(before: ModuleSource, after: ModuleSource): readonly FileChange[] {
  const values = linesOf(valuesText(before), valuesText(after)).filter((line) => line[0] !== "@");
  const paths = new Set([...before.files, ...after.files].map(({ path }) => path));
  const find = ({ files }: ModuleSource, path: string) => files.find((file) => file.path === path);
  return [
    ...(values.length === 0 ? [] : [{ title: "Parameter values", lines: values }]),
    ...[...paths].flatMap((path) => fileChange(path, find(before, path), find(after, path))),
  ];
}
