import { type Command, InvalidArgumentError } from "commander";
import type { VersionChangePreview } from "#model/contract/cluster/versions.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { OperationFailed } from "../shared/follow-operation.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { type ActionOptions, act } from "./action-commands.ts";

type RestartOptions = ActionOptions & { readonly dryRun?: boolean };
type RollbackOptions = Omit<RestartOptions, "to"> & { readonly to?: number };

export function addVersionCommands(module: Command, session: Session): void {
  const command = (name: string, description: string): Command =>
    module
      .command(`${name} <module>`)
      .description(description)
      .option("--dry-run", "only show what would restart")
      .option("--data-from <node>", "the node that holds the data of an added directory")
      .option("--no-wait", "return without waiting for completion")
      .option("--timeout <time>", "maximum time to wait", durationOption, 120_000);
  command(
    "restart",
    "restart the application and apply any pending version (rolling restart for farms)",
  )
    .option("--node <name>", "on this node only, without changing its version")
    .action((moduleId: string, options: RestartOptions) => restart(session, moduleId, options));
  command("rollback", "discard the pending version, or else return to the previous version")
    .option("--to <version>", "return to this version", versionOption)
    .action((moduleId: string, options: RollbackOptions) => rollback(session, moduleId, options));
}

export function versionOption(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a version number, such as 2.");
}

export async function restart(
  session: Session,
  moduleId: string,
  options: RestartOptions,
): Promise<void> {
  const isOneNode = session.local || options.node !== undefined;
  if (options.dryRun) {
    if (isOneNode) {
      const text = "--dry-run previews a restart of the whole module";
      throw new CliError(EXIT.usage, text, "omit --node and --local");
    }
    return show(
      session,
      await session.api().call(moduleApi.previewVersionChange, { m: moduleId }),
      true,
    );
  }
  if (isOneNode) return act(session, "restart", moduleId, options);
  const preview = await session.api().call(moduleApi.previewVersionChange, { m: moduleId });
  show(session, preview, false);
  await act(session, "restart", moduleId, options).catch((error: unknown) => {
    if (!(error instanceof OperationFailed) || preview.from === preview.to) throw error;
    const remedy = `undo the change with: mirrorfarm module rollback ${moduleId} --to ${preview.from}`;
    throw new CliError(error.status, error.message, remedy);
  });
}

async function rollback(
  session: Session,
  moduleId: string,
  { to, dryRun = false, ...options }: RollbackOptions,
): Promise<void> {
  if (session.local) {
    throw new CliError(EXIT.usage, "a rollback needs the control plane", "omit --local");
  }
  const seenVersion = (await session.api().module(moduleId)).configuration.version;
  const query = to === undefined ? ({ rollback: "true" } as const) : { to };
  const preview = await session.api().call(moduleApi.previewVersionChange, { m: moduleId, query });
  show(session, preview, dryRun);
  if (!dryRun)
    await act(session, "restart", moduleId, { ...options, version: preview.to, seenVersion });
}

/** The preview is the result of a dry run; otherwise it is progress, for standard error. */
function show({ terminal, json }: Session, preview: VersionChangePreview, isResult: boolean): void {
  const text = preview.summary.map((line) => plain(line)).join("\n  ");
  if (isResult) terminal.out(json ? JSON.stringify(preview) : text);
  else terminal.err(text);
}
