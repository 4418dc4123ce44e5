import { basename, resolve } from "node:path";
import type { Command } from "commander";
import type { ChangeReview } from "#model/contract/cluster/module-changes.ts";
import { ModuleName } from "#model/contract/common.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { whyNotOn } from "#model/module/systems.ts";
import { asideWarnings } from "#model/module/uninstall.ts";
import { CONFIGURATION_PATH } from "#model/module-file/module-files.ts";
import { noteRemainingAddress } from "../cloud/address/remaining-address.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import {
  type ChangeAnswer,
  commitChange,
  confirmDrops,
  type DropOptions,
  previewChange,
  refuseConflict,
  reportChange,
  withDropOption,
} from "./module-change.ts";
import { readModule } from "./module-source.ts";
import {
  type ValueOptions,
  valuesFromOptions,
  withSampleValues,
  withValueOptions,
} from "./module-values.ts";
import { removeModule, warnOfFormerAddress, warnOfHostName } from "./remove-module.ts";
import {
  applyCommand,
  type StartOptions,
  startInstalled,
  withStartOptions,
} from "./start-installed.ts";
import { versionOption } from "./version-commands.ts";

export function addFileCommands(module: Command, session: Session): void {
  withValueOptions(module.command("validate <file>"))
    .description("validate a .safe file or module folder offline")
    .action((file: string, options: ValueOptions) => validate(session, file, options));
  withChangeOptions(withStartOptions(withValueOptions(module.command("install <file>"))))
    .alias("apply")
    .description("install a .safe file or module folder as a new module or a new version")
    .option("--name <module>", "module name (default: derived from the file name)")
    .option("--nodes <names>", "comma-separated nodes to run on (default: all)")
    .option("--dry-run", "validate against the cluster without installing")
    .action((file: string, options: InstallOptions) => install(session, file, options));
  module
    .command("uninstall <module>")
    .description("remove a module from all nodes, keeping its data")
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "module name, to confirm without a prompt")
    .option("--no-wait", "return before the nodes have released the application")
    .action((moduleId: string, options: UninstallOptions) => uninstall(session, moduleId, options));
}

async function validate(session: Session, file: string, options: ValueOptions): Promise<void> {
  const bytes = await withSampleValues(await readModule(file), options);
  // Loaded here: the readers of archives and XML are needed by no other command.
  const { formatModuleError, loadModule } = await import("#model/module-file/load-module.ts");
  const { formatProblem } = await import("#model/module/problem.ts");
  const loaded = bytes.ok ? await loadModule(bytes.value) : bytes;
  if (!loaded.ok) {
    const text = typeof loaded.error === "string" ? loaded.error : formatModuleError(loaded.error);
    if (session.json) session.terminal.out(JSON.stringify({ valid: false, text }));
    throw new CliError(EXIT.failed, text);
  }
  const needsWindows = whyNotOn("linux", loaded.value);
  const refusal = needsWindows && whyNotOn("windows", loaded.value);
  if (refusal !== null) {
    const text = `${needsWindows}, but ${refusal}`;
    if (session.json) session.terminal.out(JSON.stringify({ valid: false, text }));
    throw new CliError(EXIT.failed, text);
  }
  const warnings = loaded.value.warnings.map(formatProblem);
  const { sha256 } = loaded.value;
  for (const warning of warnings) session.terminal.err(warning);
  session.terminal.out(
    session.json
      ? JSON.stringify({
          valid: true,
          sha256,
          warnings,
          system: needsWindows === null ? undefined : "windows",
        })
      : [`${file} is valid`, needsWindows].filter(Boolean).join("; "),
  );
}

export type InstallOptions = StartOptions &
  ValueOptions &
  DropOptions & {
    readonly base?: number;
    readonly name?: string;
    readonly nodes?: string;
    readonly dryRun?: boolean;
  };

/** `My App 1.2.Safe` gives `My-App-1-2`. */
export function derivedName(file: string): string {
  const name = basename(resolve(file))
    .normalize("NFKD")
    .replace(/\.(safe|zip|safe\.zip)$|\p{M}/giu, "")
    .replace(/^[^A-Za-z0-9]+|[^\w-]+$/gu, "")
    .replace(/[^\w-]+/gu, "-");
  if (ModuleName.safeParse(name).success) return name;
  throw new CliError(EXIT.usage, `cannot derive a module name from "${file}"`, "add --name NAME");
}

async function install(session: Session, file: string, options: InstallOptions): Promise<void> {
  const moduleId = options.name ?? derivedName(file);
  await installArchive(session, moduleId, await readModule(file), options);
}

export const withChangeOptions = (command: Command): Command =>
  withDropOption(command).option(
    "--base <version>",
    "the version that the change starts from; refuse to undo a later one",
    versionOption,
  );

/** `--set version=17` moves a module on purpose. A list or a file can lose a path by oversight. */
const isMovedByValue = ({ files, values }: ChangeReview, isTemplate: boolean): boolean =>
  values.length > 0 &&
  !values.some(({ isList }) => isList) &&
  (isTemplate || !files.includes(CONFIGURATION_PATH));

function validateDataFrom({ dataFrom, discard }: InstallOptions, nodes: readonly string[]): void {
  if (dataFrom === undefined) {
    if (discard !== undefined) throw new CliError(EXIT.usage, "--discard needs --data-from");
    return;
  }
  if (!nodes.includes(dataFrom))
    throw new CliError(EXIT.usage, `invalid --data-from "${dataFrom}": use ${nodes.join(" or ")}`);
  const other = nodes.find((node) => node !== dataFrom);
  if (discard !== undefined && discard !== other)
    throw new CliError(EXIT.usage, `invalid --discard "${discard}": use ${other}`);
}

/** Without an archive, only the values change. `restarts`: the caller applies a pending version. */
export async function installArchive(
  session: Session,
  moduleId: string,
  archive: Uint8Array | null,
  options: InstallOptions & { readonly template?: string; readonly restarts?: boolean },
): Promise<ChangeAnswer> {
  const proposal = {
    moduleId,
    archive,
    values: await valuesFromOptions(options),
    nodes: options.nodes?.split(","),
    base: options.base === undefined ? undefined : { version: options.base },
    ifDifferent: archive === null,
    isOwnSource: archive !== null,
  };
  const preview = await previewChange(session, proposal);
  const { review } = preview;
  const newest = review.replaces?.version;
  refuseConflict(preview, newest ? `to overwrite that, use --base ${newest}` : "omit --base");
  validateDataFrom(options, preview.module.nodes);
  const { droppedPaths: dropped, ownPaths = [] } = review;
  const isMoved = archive !== null && isMovedByValue(review, "template" in options);
  // A script that takes a path out of its own file means it.
  const implied = archive === null || session.terminal.isInteractive ? [] : ownPaths;
  const dropPath = [...implied, ...(options.dropPath ?? [])];
  const commit = async (): Promise<ChangeAnswer> => {
    const confirmed = isMoved
      ? dropped
      : await confirmDrops(session, moduleId, dropped, { dropPath });
    return commitChange(session, proposal, preview, confirmed);
  };
  const response = options.dryRun ? preview : await commit();
  reportChange(session, response);
  const { version, nodes } = response.module;
  const outcome = response.stored ? "installed" : "validated (dry run, not installed)";
  const verb = response.isUnchanged ? "is unchanged" : outcome;
  session.terminal.out(
    session.json
      ? JSON.stringify(response)
      : `${moduleId} version ${version} ${verb}, on ${nodes.join(", ")}`,
  );
  if (options.start && options.dryRun !== true) {
    session.terminal.err((await startInstalled(session, response, options)).text);
  } else if (response.stored && response.pending && !options.restarts) {
    session.terminal.err(
      `version ${version} is pending; apply it with: ${await applyCommand(session, moduleId)}`,
    );
  }
  return response;
}

type UninstallOptions = {
  readonly yes?: boolean;
  readonly confirm?: string;
  readonly wait: boolean;
};

async function uninstall(
  session: Session,
  moduleId: string,
  { yes, confirm, wait }: UninstallOptions,
): Promise<void> {
  const { terminal } = session;
  const view = await session.api().module(moduleId);
  const consequence = [
    `This removes ${moduleId} from ${view.nodes.map(({ nodeId }) => nodeId).join(", ")}.`,
    "Its data stays on disk but is no longer replicated.",
  ];
  const confirmation = { yes: yes ?? false, confirm: confirm ?? null };
  await warnOfHostName(session, view);
  await warnOfFormerAddress(session, view);
  for (const warning of asideWarnings(view, confirmation.yes && confirm === moduleId))
    terminal.err(`warning: ${plain(warning)}`);
  await confirmDanger(terminal, moduleId, consequence, confirmation);
  await (wait
    ? removeModule(session, view, { leavesUnit: true })
    : session.api().call(moduleApi.remove, { m: moduleId }));
  terminal.out(session.json ? JSON.stringify({ removed: moduleId }) : `${moduleId} uninstalled`);
  await noteRemainingAddress(session, moduleId);
}
