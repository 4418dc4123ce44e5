/** `module path add` and `module path ignore`: installs a new version of the module and applies it. */
import { posix } from "node:path";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isInside } from "#model/module/directory.ts";
import { withPaths } from "#model/module-file/module-paths.ts";
import { problemsOf } from "#model/states/problems.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { applyChange, type ChangeOptions } from "./apply-change.ts";

export type PathOptions = ChangeOptions & { readonly dataFrom?: string };

export async function changePaths(
  session: Session,
  action: "add" | "ignore",
  moduleId: string,
  operands: readonly string[],
  options: PathOptions,
): Promise<void> {
  const paths = operands.map(parsePath);
  const view = await session.api().module(moduleId);
  if (view.configuration.mode !== "mirror") {
    throw new CliError(EXIT.usage, `${moduleId} is not a mirror, so it replicates no paths`);
  }
  const dataFrom = action === "add" ? nodeWithData(view, paths, options.dataFrom) : undefined;
  await applyChange(session, view, {
    ...options,
    dataFrom,
    effect: `${action === "add" ? "replicates" : "ignores"} ${paths.join(", ")}`,
    edit: (source) => withPaths(source, moduleId, action, paths),
  });
}

function parsePath(text: string): string {
  const invalid = (reason: string): CliError =>
    new CliError(EXIT.usage, `invalid path ${JSON.stringify(text)}: ${reason}`);
  if (!text.startsWith("/")) throw invalid("it must begin with /");
  // A module lists paths with commas, and expands %NAME%.
  if (/[,\p{Cc}]|%.*%|\s$/u.test(text)) {
    throw invalid("a module cannot list it; use a directory that contains it");
  }
  return posix.resolve(text);
}

function nodeWithData(
  { nodes, witness }: ModuleView,
  paths: readonly string[],
  requested: string | undefined,
): string {
  const names = nodes.map(({ nodeId }) => nodeId);
  if (requested !== undefined) {
    if (names.includes(requested)) return requested;
    throw new CliError(EXIT.usage, `invalid --data-from "${requested}": use ${names.join(" or ")}`);
  }
  const remedy = "choose the copy to keep with --data-from NODE; the other is set aside";
  const unreachable = nodes.find(({ silent }) => silent)?.nodeId;
  if (unreachable !== undefined) {
    const text = `${unreachable} is unreachable, and may have data in ${paths.join(", ")}`;
    throw new CliError(EXIT.conflict, text, remedy);
  }
  const reporting = problemsOf(nodes)
    .filter(({ path }) => paths.some((one) => path && (isInside(one, path) || isInside(path, one))))
    .map(({ nodeId }) => nodeId);
  const [node = witness?.primary, other] = new Set(reporting);
  if (node != null && other === undefined) return node;
  throw new CliError(
    EXIT.conflict,
    other === undefined
      ? "no node has been primary yet"
      : `the application has used ${paths.join(", ")} on both nodes`,
    remedy,
  );
}
