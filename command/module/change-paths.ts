/** `module path add` and `module path ignore`: installs a new version of the module and applies it. */
import { posix } from "node:path";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isInside } from "#model/module/directory.ts";
import { sourceOf } from "#model/module-file/module-parameters.ts";
import { withPaths } from "#model/module-file/module-paths.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { problemsOf } from "#model/states/problems.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { act } from "./action-commands.ts";
import { unpack } from "./module-authoring.ts";
import { orFail, withClusterValues } from "./module-values.ts";

export type PathOptions = {
  readonly dataFrom?: string;
  readonly restart?: boolean;
  readonly timeout: number;
};

export async function changePaths(
  session: Session,
  action: "add" | "ignore",
  moduleId: string,
  operands: readonly string[],
  { dataFrom: requested, restart = true, timeout }: PathOptions,
): Promise<void> {
  const paths = operands.map(parsePath);
  const api = session.api();
  const view = await api.module(moduleId);
  if (view.configuration.mode !== "mirror") {
    throw new CliError(EXIT.usage, `${moduleId} is not a mirror, so it replicates no paths`);
  }
  const pending = view.versions?.pending ?? null;
  const dataFrom = action === "add" ? nodeWithData(view, paths, requested) : undefined;
  const choice = dataFrom === undefined ? "" : ` --data-from ${dataFrom}`;
  if (pending !== null && restart) {
    throw new CliError(
      EXIT.conflict,
      `version ${pending} of ${moduleId} is pending, and this command would apply it too`,
      `apply it with mirrorfarm module restart ${moduleId}${choice}, or discard it with mirrorfarm module rollback ${moduleId}`,
    );
  }
  const primary = view.nodes.find(({ report }) => report !== null && isServing(report.state));
  const source = sourceOf(await unpack(await api.download(moduleId)));
  const { files, values } = orFail(withPaths(source, moduleId, action, paths));
  const archive = await withClusterValues(session, moduleId, await writeModuleArchive(files), {
    set: values,
  });
  const preview = await api.upload(moduleId, archive, { dryRun: "true" });
  const effect = `${action === "add" ? "replicates" : "ignores"} ${paths.join(", ")}`;
  const isApplied = view.nodes.every(({ version }) => version?.pending == null);
  if (preview.module.sha256 === view.configuration.sha256 && isApplied) {
    const text = `${moduleId} already ${effect}`;
    return session.terminal.out(session.json ? JSON.stringify(preview) : plain(text));
  }
  // The restart stops the secondary first, so only the primary has the current copy of all paths.
  if (dataFrom !== undefined && primary !== undefined && primary.nodeId !== dataFrom) {
    session.terminal.err(`switching over to ${dataFrom}, which has the data`);
    const seen = view.witness === null ? {} : { seenEpoch: view.witness.epoch };
    const operation = await api.command(moduleId, { kind: "switchover", node: dataFrom, ...seen });
    await followOperation(api, operation, session.terminal, timeout);
  }
  const response = await api.upload(moduleId, archive, {});
  const from = dataFrom === undefined ? {} : { dataFrom };
  const installed = `${moduleId} version ${response.module.version} ${effect}`;
  if (restart && primary !== undefined) {
    session.terminal.err(plain(installed));
    return act(session, "restart", moduleId, { ...from, wait: true, timeout }).catch(
      async (error) => {
        await rollBack(session, view, response.module.version, error, timeout);
        throw error;
      },
    );
  }
  const next = `mirrorfarm module ${primary === undefined ? "start" : "restart"} ${moduleId}`;
  const text = `${installed}; apply it with: ${next}${choice}`;
  session.terminal.out(session.json ? JSON.stringify(response) : plain(text));
}

/** A version that the nodes refuse would stay active, and every later change would inherit its path. */
async function rollBack(
  session: Session,
  { id, configuration: { version } }: ModuleView,
  failedVersion: number,
  error: unknown,
  timeout: number,
): Promise<void> {
  const hasEnded =
    error instanceof CliError && (error.status === EXIT.failed || error.status === EXIT.refused);
  if (!hasEnded) return;
  const { terminal } = session;
  const api = session.api();
  try {
    const { nodes } = await api.module(id);
    const serving = nodes.find(({ report }) => report !== null && isServing(report.state));
    // The application has started with the new version, so only the other node has failed.
    if (serving?.version?.running === failedVersion) return;
    terminal.err(`rolling back to version ${version}`);
    await followOperation(
      api,
      await api.command(id, { kind: "restart", version }),
      terminal,
      timeout,
    );
  } catch (cause) {
    const retry = `mirrorfarm module rollback ${id} --to ${version}`;
    terminal.err(plain(`rollback failed: ${describeError(cause)}; retry with: ${retry}`));
  }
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
