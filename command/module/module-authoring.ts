import { mkdirSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { newModuleValues } from "#model/health/probe-setting.ts";
import { formatProblem } from "#model/module/problem.ts";
import { formatModuleError, loadModule } from "#model/module-file/load-module.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import {
  parametersOf,
  sourceOf,
  textOf,
  withValues,
} from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { redactedPaths } from "#model/module-file/redacted-paths.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { routedAddressOf } from "#model/states/address-gap.ts";
import { inDirectory, NEW_FILE, writeSafely } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { discoveredValues, isRejectedEverywhere } from "./discovered-values.ts";
import { type InstallOptions, installArchive } from "./file-commands.ts";
import { readModule } from "./module-source.ts";
import { findTemplate, TEMPLATE_PATH, templateFiles, templateMark } from "./module-templates.ts";
import {
  installedArchive,
  orFail,
  type ValueOptions,
  valuesFromOptions,
  withSampleValues,
} from "./module-values.ts";

type OutputOption = { readonly output?: string };

export async function unpack(archive: Uint8Array): Promise<ModuleFiles> {
  const files = await readModuleArchive(archive);
  if (files.ok) return files.value;
  throw new CliError(EXIT.failed, files.error.message);
}

export async function create(
  session: Session,
  moduleId: string,
  options: InstallOptions & OutputOption & { readonly template: string },
): Promise<void> {
  const template = findTemplate(options.template);
  const files = templateFiles(template);
  if (template.untested !== null) {
    session.terminal.err(
      `warning: untested in the ${template.name} template: ${template.untested}`,
    );
  }
  const initial = new Map(newModuleValues(parametersOf(files)));
  if (options.output !== undefined) {
    const preset = orFail(withValues(files, initial));
    return saveNew(session, options.output, await validated(session, preset, options));
  }
  const installed = await installedArchive(session, moduleId);
  if (installed !== null && textOf(await unpack(installed), TEMPLATE_PATH) !== template.name) {
    throw new CliError(
      EXIT.conflict,
      `module ${moduleId} exists, and its newest version is from a file or from another template than ${template.name}`,
      "choose another name, or change it with mirrorfarm module set or module install",
    );
  }
  const userValues = await valuesFromOptions(options);
  const isNew = installed === null || (await isRejectedEverywhere(session, moduleId));
  // The search needs no secret.
  const secrets = parametersOf(files).filter(({ type }) => type === "secret");
  const known = new Map(
    [...userValues].filter(([key]) => !secrets.some(({ name }) => name === key)),
  );
  const found = isNew ? await discoveredValues(session, moduleId, known, options) : [];
  const archive = await writeModuleArchive([...files, templateMark(template)]);
  await installArchive(session, moduleId, archive, {
    ...options,
    set: new Map([
      ...(installed === null ? initial : []),
      ...found,
      ...(isNew ? await routedVip(session, moduleId, files) : []),
      ...userValues,
    ]),
    // Already read, and a pipe cannot be read twice.
    values: undefined,
  });
}

/** The address in the driver's settings is the default of a template's `vip`. */
async function routedVip(
  session: Session,
  moduleId: string,
  files: ModuleFiles,
): Promise<[string, string][]> {
  if (!parametersOf(files).some(({ name }) => name === "vip")) return [];
  const address = routedAddressOf((await session.api().snapshot()).cluster.settings, moduleId);
  return address === undefined ? [] : [["vip", address]];
}

export async function pack(
  session: Session,
  folder: string,
  options: ValueOptions & OutputOption,
): Promise<void> {
  const files = await validated(session, await unpack(await readModule(folder)), options);
  const path = options.output ?? `${basename(resolve(folder))}.safe`;
  await save(session, path, async () => writeSafely(path, await writeModuleArchive(files)));
}

export function warnIfRedacted(session: Session, files: ModuleFiles, consequence: string): void {
  const paths = redactedPaths(files).join(", ");
  if (paths !== "")
    session.terminal.err(`warning: only an admin gets all of ${paths}, so ${consequence}`);
}

export async function exportModule(
  session: Session,
  moduleId: string,
  { from, output = `${moduleId}.safe` }: OutputOption & { readonly from?: number },
): Promise<void> {
  // Read first: if a version is added meanwhile, an older base is the safe one.
  const base = from ?? (await session.api().module(moduleId)).configuration.version;
  const files = sourceOf(await unpack(await session.api().download(moduleId, from)));
  warnIfRedacted(session, files, "this export is redacted and cannot be installed");
  // An export may be edited, and `module create` must not replace those edits with the template.
  await saveNew(
    session,
    output,
    files.filter(({ path }) => path !== TEMPLATE_PATH),
  );
  session.terminal.err(`install your edits with --base ${base}, so that they undo no later change`);
}

/** The files with the given values added. Required values may still be missing. */
export async function validated(
  session: Session,
  files: ModuleFiles,
  options: ValueOptions,
): Promise<ModuleFiles> {
  const set = await valuesFromOptions(options);
  const loaded = await loadModule(
    orFail(await withSampleValues(await writeModuleArchive(files), { set })),
  );
  if (!loaded.ok) throw new CliError(EXIT.failed, formatModuleError(loaded.error));
  for (const warning of loaded.value.warnings) session.terminal.err(formatProblem(warning));
  return orFail(withValues(files, set));
}

export function saveNew(session: Session, target: string, files: ModuleFiles): Promise<void> {
  return save(session, target, async () => {
    if (/\.(safe|zip)$/iu.test(target))
      return writeSafely(target, await writeModuleArchive(files), { flags: NEW_FILE });
    inDirectory(dirname(target), {}, (held) => mkdirSync(held + basename(target)));
    for (const { path, bytes, mode } of files) {
      await writeSafely(join(target, path), bytes, { mode, mkdir: 0o777 });
    }
  });
}

async function save(session: Session, path: string, write: () => Promise<void>): Promise<void> {
  await write().catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code === "EEXIST" ? "it already exists" : cause.message;
    throw new CliError(EXIT.failed, `cannot write ${path}: ${reason}`, "choose another --output");
  });
  session.terminal.out(session.json ? JSON.stringify({ path }) : `wrote ${path}`);
}
