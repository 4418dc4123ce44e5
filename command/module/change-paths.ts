/** `module path add`, `ignore` and `remove`: installs a new version of the module and applies it. */
import { posix } from "node:path";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isInside, whyNotLiteralPath } from "#model/module/directory.ts";
import { withoutPaths, withPathPlan, withPaths } from "#model/module-file/module-paths.ts";
import { problemsOf } from "#model/states/problems.ts";
import { whyNotListable } from "#model/units/paths/listable-path.ts";
import { confirmQuestion } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { applyChange, type ChangeOptions } from "./apply-change.ts";

export type PathOptions = ChangeOptions & { readonly dataFrom?: string; readonly yes?: boolean };

export async function changePaths(
  session: Session,
  action: "add" | "ignore" | "remove",
  moduleId: string,
  operands: readonly string[],
  options: PathOptions,
): Promise<void> {
  const paths = operands.map(parsePath);
  const view = await session.api().module(moduleId);
  if (view.configuration.mode !== "mirror") {
    throw new CliError(EXIT.usage, `${moduleId} is not a mirror, so it replicates no paths`);
  }
  if (view.nodes.some(({ report }) => report?.machine !== undefined)) {
    throw new CliError(
      EXIT.usage,
      `${moduleId} is a machine, so every path inside it is already replicated`,
      `to add the node's files, copy them in with mirrorfarm shell ${moduleId}, or over SSH`,
    );
  }
  if (action === "ignore") {
    return applyChange(session, view, {
      ...options,
      effect: `ignores ${paths.join(", ")}`,
      edit: (source) => withPaths(source, moduleId, action, paths),
    });
  }
  if (action === "remove") {
    const question = `${moduleId} will stop replicating ${paths.join(", ")}. Each node keeps its copy. Continue? (y/n) `;
    if (options.yes !== true) await confirmQuestion(session.terminal, plain(question));
    return applyChange(session, view, {
      ...options,
      dropPaths: paths,
      effect: `no longer replicates ${paths.join(", ")}`,
      edit: (source) => withoutPaths(source, moduleId, paths),
    });
  }
  for (const path of paths) {
    const problem = whyNotLiteralPath(path);
    if (problem !== null) throw new CliError(EXIT.usage, `${JSON.stringify(path)} ${problem}`);
  }
  const names = view.nodes.map(({ nodeId }) => nodeId);
  if (options.dataFrom !== undefined && !names.includes(options.dataFrom)) {
    const text = `invalid --data-from "${options.dataFrom}": use ${names.join(" or ")}`;
    throw new CliError(EXIT.usage, text);
  }
  const plan = await session.api().call(inspectionApi.pathPlan, { m: moduleId, body: { paths } });
  const dataFrom =
    options.dataFrom ?? (plan.added.length > 0 ? nodeWithData(view, plan.added) : undefined);
  for (const path of plan.mounted) {
    const text = `${path} will be mounted while the application runs, so it cannot be renamed or deleted`;
    session.terminal.err(plain(text));
  }
  await applyChange(session, view, {
    ...options,
    dataFrom,
    effect: `replicates ${paths.join(", ")}`,
    edit: (source) => withPathPlan(source, moduleId, plan),
  });
}

function parsePath(text: string): string {
  const reason = whyNotListable(text);
  if (reason !== null)
    throw new CliError(EXIT.usage, `invalid path ${JSON.stringify(text)}: ${reason}`);
  return posix.resolve(text);
}

function nodeWithData({ nodes, witness }: ModuleView, paths: readonly string[]): string {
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
