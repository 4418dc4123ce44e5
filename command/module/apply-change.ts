/** Installs a changed version of a mirror, restarts the application with it, and rolls back a failure. */

import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { sourceOf } from "#model/module-file/module-parameters.ts";
import type { ChangedSource } from "#model/module-file/module-paths.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { hasCode } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Result } from "#model/shared/result.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { followOperation } from "../shared/follow-operation.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { act } from "./action-commands.ts";
import { unpack } from "./module-authoring.ts";
import { commitChange, previewChange, refuseConflict, reportChange } from "./module-change.ts";
import { orFail } from "./module-values.ts";

export type ChangeOptions = { readonly restart?: boolean; readonly timeout: number };

type Change = ChangeOptions & {
  /** Continues a sentence about the module. */
  readonly effect: string;
  /** The node that has the data of added paths. */
  readonly dataFrom?: string | undefined;
  /** The paths that the user has confirmed to drop. */
  readonly dropPaths?: readonly string[];
  edit(source: ModuleFiles): Result<ChangedSource, string>;
};

export async function applyChange(
  session: Session,
  view: ModuleView,
  { effect, dataFrom, dropPaths = [], edit, restart = true, timeout }: Change,
): Promise<void> {
  const [api, moduleId] = [session.api(), view.id];
  const pending = view.versions?.pending ?? null;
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
  const { files, values } = orFail(edit(source));
  const archive = await writeModuleArchive(files);
  const { version, sha256 } = view.configuration;
  const proposal = { moduleId, archive, values, base: { version, sha256 } };
  const preview = await previewChange(session, proposal);
  refuseConflict(preview, "repeat the command");
  const isApplied = view.nodes.every(({ version }) => version?.pending == null);
  if (preview.module.sha256 === view.configuration.sha256 && isApplied) {
    const text = `${moduleId} already ${effect}`;
    return session.terminal.out(session.json ? JSON.stringify(preview) : plain(text));
  }
  // The last primary goes first after the restart, so it must have the data of all paths.
  if (dataFrom !== undefined && primary !== undefined && primary.nodeId !== dataFrom) {
    session.terminal.err(`switching over to ${dataFrom}, which has the data`);
    const seen = view.witness === null ? {} : { seenEpoch: view.witness.epoch };
    const operation = await api.command(moduleId, { kind: "switchover", node: dataFrom, ...seen });
    await followOperation(api, operation, session.terminal, timeout);
  }
  const response = await commitChange(session, proposal, preview, dropPaths);
  reportChange(session, { ...response, warnings: [] });
  const seenVersion = response.module.version;
  const from = dataFrom === undefined ? {} : { dataFrom };
  const installed = `${moduleId} version ${response.module.version} ${effect}`;
  if (restart && primary !== undefined) {
    session.terminal.err(plain(installed));
    return act(session, "restart", moduleId, { ...from, seenVersion, wait: true, timeout }).catch(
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

/** A version that the nodes refuse would stay active, and every later change would inherit its fault. */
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
    const isHeldBack = serving?.problems?.some(hasCode("dataNotReady")) === true;
    // The application has started with the new version, so only the other node has failed.
    if (serving?.version?.running === failedVersion && !isHeldBack) return;
    terminal.err(`rolling back to version ${version}`);
    await followOperation(
      api,
      await api.command(id, { kind: "restart", version, seenVersion: failedVersion }),
      terminal,
      timeout,
    );
  } catch (cause) {
    const retry = `mirrorfarm module rollback ${id} --to ${version}`;
    terminal.err(plain(`rollback failed: ${describeError(cause)}; retry with: ${retry}`));
  }
}
