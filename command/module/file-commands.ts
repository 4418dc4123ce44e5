import { basename, resolve } from "node:path";
import type { Command } from "commander";
import { ModuleName } from "#model/contract/common.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { whyNotOn } from "#model/module/systems.ts";
import { noteRemainingAddress } from "../cloud/address/remaining-address.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { readModule } from "./module-source.ts";
import {
  type ValueOptions,
  withClusterValues,
  withSampleValues,
  withValueOptions,
} from "./module-values.ts";
import { asideWarnings, removeModule, warnOfHostName } from "./remove-module.ts";
import {
  applyCommand,
  type StartOptions,
  startInstalled,
  withStartOptions,
} from "./start-installed.ts";

export function addFileCommands(module: Command, session: Session): void {
  withValueOptions(module.command("validate <file>"))
    .description("validate a .safe file or module folder offline")
    .action((file: string, options: ValueOptions) => validate(session, file, options));
  withStartOptions(withValueOptions(module.command("install <file>")))
    .alias("apply")
    .description("install a .safe file or module folder as a new module or a new version")
    .option("--name <module>", "module name (default: derived from the file name)")
    .option("--nodes <names>", "comma-separated nodes to run on (default: all)")
    .option("--dry-run", "validate against the cluster without installing")
    .action((file: string, options: InstallOptions) => install(session, file, options));
  module
    .command("uninstall <module>")
    .alias("delete")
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
  ValueOptions & {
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

export async function installArchive(
  session: Session,
  moduleId: string,
  source: Uint8Array,
  options: InstallOptions,
): Promise<void> {
  const archive = await withClusterValues(session, moduleId, source, options);
  const query = { nodes: options.nodes };
  if (options.dataFrom !== undefined) {
    const dryRun = { ...query, dryRun: "true" } as const;
    const { nodes } = (await session.api().upload(moduleId, archive, dryRun)).module;
    if (!nodes.includes(options.dataFrom)) {
      const text = `invalid --data-from "${options.dataFrom}": use ${nodes.join(" or ")}`;
      throw new CliError(EXIT.usage, text);
    }
    const other = nodes.find((node) => node !== options.dataFrom);
    if (options.discard !== undefined && options.discard !== other) {
      throw new CliError(EXIT.usage, `invalid --discard "${options.discard}": use ${other}`);
    }
  } else if (options.discard !== undefined) {
    throw new CliError(EXIT.usage, "--discard needs --data-from");
  }
  const dryRun = options.dryRun === true ? "true" : undefined;
  const response = await session.api().upload(moduleId, archive, { ...query, dryRun });
  for (const warning of response.warnings) session.terminal.err(warning);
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
  } else if (response.stored && response.pending) {
    session.terminal.err(
      `version ${version} is pending; apply it with: ${await applyCommand(session, moduleId)}`,
    );
  }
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
  for (const warning of asideWarnings(view, confirmation.yes && confirm === moduleId))
    terminal.err(warning);
  await confirmDanger(terminal, moduleId, consequence, confirmation);
  await (wait
    ? removeModule(session, view)
    : session.api().call(moduleApi.remove, { m: moduleId }));
  terminal.out(session.json ? JSON.stringify({ removed: moduleId }) : `${moduleId} uninstalled`);
  await noteRemainingAddress(session, moduleId);
}
