import { isUtf8 } from "node:buffer";
import { createTwoFilesPatch } from "diff";
import type { Parameter } from "#model/module/parameters/declarations.ts";
import type { ModuleFile, ModuleFiles } from "#model/module-file/module-files.ts";
import {
  parametersOf,
  replaceValues,
  sourceOf,
  valuesOf,
} from "#model/module-file/module-parameters.ts";
import { SECRETS_PATH } from "#model/module-file/secrets-file.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { CliError, DIFFERENT_EXIT, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, table } from "../shared/terminal.ts";
import { unpack, validated, warnIfRedacted } from "./module-authoring.ts";
import { readModule } from "./module-source.ts";
import { findTemplate, listTemplates, TEMPLATE_PATH, templateFiles } from "./module-templates.ts";
import { orFail, type ValueOptions, withClusterValues } from "./module-values.ts";

const CHANGED_LINES_MAX = 5000;

type VersionOption = { readonly from?: number };

function parameterTable(parameters: readonly (Parameter & { value?: string | null })[]): string {
  if (parameters.length === 0) return "No parameters.";
  const rows = parameters.map((parameter) => {
    const { name, type, isList, choices, description, value } = parameter;
    const fallback =
      parameter.default === null ? "(required)" : `${parameter.default || "none"} (default)`;
    return [
      name,
      `${choices.join("|") || type}${isList ? " list" : ""}`,
      value ?? fallback,
      description,
    ].map((cell) => plain(cell));
  });
  return table(["PARAMETER", "TYPE", "VALUE", "DESCRIPTION"], rows);
}

export function showTemplates({ terminal, json }: Session, name: string | undefined): void {
  const templates = (name === undefined ? listTemplates() : [findTemplate(name)]).map(
    (template) => ({
      ...template,
      parameters: parametersOf(templateFiles(template)),
    }),
  );
  const rows = templates.map(({ name, mode, description, untested }) => [
    name,
    mode,
    untested === null ? description : `${description} (untested: ${untested})`,
  ]);
  const details =
    name === undefined ? [] : templates.map(({ parameters }) => parameterTable(parameters));
  terminal.out(
    json
      ? JSON.stringify({ templates })
      : [table(["TEMPLATE", "MODE", "DESCRIPTION"], rows), ...details].join("\n\n"),
  );
}

export async function show(session: Session, name: string, { from }: VersionOption): Promise<void> {
  const isPath = /[./\\]/u.test(name);
  if (isPath && from !== undefined)
    throw new CliError(EXIT.usage, "--from applies only to an installed module");
  const versions = isPath ? undefined : (await session.api().module(name)).versions;
  const version = from ?? versions?.pending ?? versions?.active;
  const source = sourceOf(
    await unpack(isPath ? await readModule(name) : await session.api().download(name, from)),
  );
  if (isPath) await validated(session, source, {});
  // A local values file may hold secrets in plain text.
  const masked = orFail(replaceValues(source, orFail(valuesOf(source))));
  const values = orFail(valuesOf(masked));
  const parameters = parametersOf(source).map((parameter) => ({
    ...parameter,
    value: values.get(parameter.name) ?? null,
  }));
  const files = source.map(({ path }) => path).sort();
  const title =
    versions === undefined ? name : `${name} version ${version} (active: ${versions.active})`;
  session.terminal.out(
    session.json
      ? JSON.stringify({ name, version, versions, parameters, files })
      : `${title}\n\n${parameterTable(parameters)}\n\nFiles: ${files.join(" ")}`,
  );
}

export async function diff(
  session: Session,
  moduleId: string,
  file: string | undefined,
  options: ValueOptions & VersionOption & { readonly exitCode?: boolean },
): Promise<void> {
  const api = session.api();
  const { versions } = await api.module(moduleId);
  const from = options.from ?? (versions?.pending ? versions.active : undefined);
  const before = sourceOf(await unpack(await api.download(moduleId, from)));
  const archive =
    file === undefined
      ? await writeModuleArchive(sourceOf(await unpack(await api.download(moduleId))))
      : await readModule(file);
  const after = sourceOf(
    await unpack(await withClusterValues(session, moduleId, archive, options)),
  );
  warnIfRedacted(session, before, "the comparison uses redacted files");
  const changes = compare(before, after);
  const text = changes
    .map(({ patch }) => patch)
    .join("")
    .slice(0, -1);
  session.terminal.out(session.json ? JSON.stringify({ changes }) : text || "no differences");
  if (options.exitCode && changes.length > 0) session.setStatus(DIFFERENT_EXIT);
}

function compare(before: ModuleFiles, after: ModuleFiles): { path: string; patch: string }[] {
  const paths = new Set([...before, ...after].map(({ path }) => path).sort());
  paths.delete(TEMPLATE_PATH);
  paths.delete(SECRETS_PATH);
  return [...paths].flatMap((path) => {
    const [old, next] = [before, after].map((files) => files.find((file) => file.path === path));
    const mode =
      old && next && old.mode !== next.mode
        ? `Mode of ${path}: ${old.mode.toString(8)} -> ${next.mode.toString(8)}\n`
        : "";
    const patch = mode + contentPatch(path, old, next);
    return patch === "" ? [] : [{ path, patch }];
  });
}

function contentPatch(
  path: string,
  old: ModuleFile | undefined,
  next: ModuleFile | undefined,
): string {
  const [left, right] = [Buffer.from(old?.bytes ?? []), Buffer.from(next?.bytes ?? [])];
  if (old && next && left.equals(right)) return "";
  const summary = `Files a/${path} and b/${path} differ\n`;
  if ([left, right].some((bytes) => bytes.includes(0) || !isUtf8(bytes))) return summary;
  const patch = createTwoFilesPatch(
    old ? `a/${path}` : "/dev/null",
    next ? `b/${path}` : "/dev/null",
    String(left),
    String(right),
    undefined,
    undefined,
    { context: 3, maxEditLength: CHANGED_LINES_MAX },
  );
  return patch?.replace(/^=+\n/u, "") ?? summary;
}
