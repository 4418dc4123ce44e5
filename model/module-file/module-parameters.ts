/**
 * Applies parameter values to a module before it is stored, so that nodes of any release receive
 * plain XML and a version includes its values. The stored archive keeps the source, for export.
 */
import { Buffer } from "node:buffer";
import { ConfigSource } from "../module/parameters/config-source.ts";
import { type Parameter, sampleValue } from "../module/parameters/declarations.ts";
import { isSecretMask, secretMask, whyNotSecret } from "../module/parameters/secrets.ts";
import {
  formatValues,
  parseValues,
  resolveValues,
  type Values,
} from "../module/parameters/values.ts";
import { err, ok, type Result } from "../shared/result.ts";
import { decodeModuleText } from "./decode-module-text.ts";
import { CONFIGURATION_PATH, type ModuleFiles, PathRegister } from "./module-files.ts";
import { readModuleArchive } from "./read-module-archive.ts";
import { SECRETS_PATH, secretsOf, withSecrets } from "./secrets-file.ts";
import { writeModuleArchive } from "./write-module-archive.ts";

export const SOURCE_PATH = "conf/userconfig.source.xml";
export const VALUES_PATH = "conf/parameters.env";

/** Empty if absent or undecodable. */
export function textOf(files: ModuleFiles, path: string): string {
  const bytes = files.find((file) => file.path === path)?.bytes;
  return (bytes && decodeModuleText(bytes)) ?? "";
}

export const withText = (files: ModuleFiles, path: string, text: string): ModuleFiles => [
  ...files.filter((file) => file.path !== path),
  { path, mode: 0o644, bytes: Buffer.from(text) },
];

const configOf = (files: ModuleFiles): ConfigSource =>
  new ConfigSource(textOf(files, CONFIGURATION_PATH), CONFIGURATION_PATH);

export const valuesOf = (files: ModuleFiles): Result<Values, string> =>
  readValues(
    files.find(({ path }) => path === VALUES_PATH)?.bytes ?? new Uint8Array(),
    VALUES_PATH,
  );

export function readValues(bytes: Uint8Array, file: string): Result<Values, string> {
  const text = decodeModuleText(bytes);
  return text === null ? err(`cannot read ${file}: save it as UTF-8`) : parseValues(text, file);
}

export const parametersOf = (files: ModuleFiles): readonly Parameter[] =>
  configOf(files).parameters;

/** A stored module as its author wrote it, plus its values. */
export function sourceOf(files: ModuleFiles): ModuleFiles {
  const source = textOf(files, SOURCE_PATH);
  if (source === "") return files;
  return withText(files, CONFIGURATION_PATH, source).filter(({ path }) => path !== SOURCE_PATH);
}

export const EDITED_AFTER_VALUES = `${CONFIGURATION_PATH} was edited after its parameters were applied`;
export const EDITED_AFTER_VALUES_REMEDY =
  "repeat the edit in an export of the module, and install that";

/** True for an edited copy of a node's folder, whose edit {@link sourceOf} would discard. */
export function isEditedAfterValues(files: ModuleFiles, moduleId: string): boolean {
  if (textOf(files, SOURCE_PATH) === "") return false;
  const config = configOf(sourceOf(files));
  const values = valuesOf(files);
  const resolved = values.ok ? resolveValues(config.parameters, values.value, moduleId) : values;
  const rendered = resolved.ok ? config.render(resolved.value) : resolved;
  return !rendered.ok || rendered.value !== textOf(files, CONFIGURATION_PATH);
}

/** Sets all values of a module. Secrets go to their own file, and leave a mask among the values. */
export function replaceValues(files: ModuleFiles, values: Values): Result<ModuleFiles, string> {
  const parameters = parametersOf(sourceOf(files));
  const storedValues = valuesOf(files);
  if (!storedValues.ok) return storedValues;
  const inArchive = secretsOf(files);
  const visible = new Map(values);
  const secrets = new Map<string, string>();
  for (const [name, value] of values) {
    if (!parameters.some((parameter) => parameter.name === name && parameter.type === "secret")) {
      if (/[\n\r]/u.test(value)) return err(`parameter ${name}: use one line of text`);
    } else if (isSecretMask(value)) {
      // Any other mask stands for the installed value, which the control plane fills in.
      const secret = storedValues.value.get(name) === value ? inArchive.get(name) : undefined;
      if (secret !== undefined) secrets.set(name, secret);
    } else if (value !== "") {
      secrets.set(name, value);
      visible.set(name, secretMask());
    }
    const problem = whyNotSecret(secrets.get(name) ?? "");
    if (problem !== null) return err(`parameter ${name}: ${problem}`);
  }
  return withoutClash(withSecrets(withText(files, VALUES_PATH, formatValues(visible)), secrets));
}

export function withoutClash(files: ModuleFiles): Result<ModuleFiles, string> {
  const register = new PathRegister();
  if (files.every(({ path }) => register.add(path, false) === null)) return ok(files);
  return err(
    `${SOURCE_PATH}, ${VALUES_PATH} and ${SECRETS_PATH} are reserved: rename the entry that clashes with them`,
  );
}

/** Merges values into those stored in a module's files. */
export function withValues(files: ModuleFiles, given: Values): Result<ModuleFiles, string> {
  if (given.size === 0) return ok(files);
  const storedValues = valuesOf(files);
  if (!storedValues.ok) return storedValues;
  return replaceValues(files, new Map([...storedValues.value, ...given]));
}

/**
 * Drops the values that an archive carries for parameters of the installed version. Otherwise an
 * export from one cluster would override the defaults that another cluster relies on.
 */
export async function withoutValuesOf(
  archive: Uint8Array,
  installed: Uint8Array,
): Promise<Uint8Array> {
  const [files, current] = [await readModuleArchive(archive), await readModuleArchive(installed)];
  if (!files.ok || !current.ok) return archive;
  const inArchive = valuesOf(files.value);
  if (!inArchive.ok || !files.value.some(({ path }) => path === VALUES_PATH)) return archive;
  const declared = parametersOf(sourceOf(current.value)).map(({ name }) => name);
  const remaining = new Map([...inArchive.value].filter(([name]) => !declared.includes(name)));
  return writeModuleArchive(withText(sourceOf(files.value), VALUES_PATH, formatValues(remaining)));
}

export type ValueSources = {
  readonly moduleId: string;
  /** These override the installed version's values, which override those that the module carries. */
  readonly given?: Values;
  /** The archive of the installed version, if any. */
  readonly installed?: () => Promise<Uint8Array | null>;
  /** Substitute samples for missing values. The result is only good for validation. */
  readonly useSamples?: boolean;
  /** Called for each value of the module that a different installed value overrides. */
  readonly onOverridden?: (name: string) => void;
};

/** An archive without parameters is returned unchanged, also if it is invalid. */
export async function applyValues(
  archive: Uint8Array,
  sources: ValueSources,
): Promise<Result<Uint8Array, string>> {
  const files = await readModuleArchive(archive);
  if (!files.ok) return ok(archive);
  const config = configOf(files.value);
  const { parameters } = config;
  if (parameters.length === 0 && !sources.given?.size) return ok(archive);
  if (config.error !== null) return err(config.error);
  if (parameters.length === 0) {
    return err(
      `the module has no parameters: declare them with <parameter> in ${CONFIGURATION_PATH}`,
    );
  }
  const values = await mergeValues(files.value, parameters, sources);
  if (!values.ok) return values;
  const resolved = resolveValues(parameters, values.value, sources.moduleId);
  if (!resolved.ok) return resolved;
  const rendered = config.render(resolved.value);
  if (!rendered.ok) return rendered;
  const source = withText(files.value, SOURCE_PATH, textOf(files.value, CONFIGURATION_PATH));
  const stored = replaceValues(withText(source, CONFIGURATION_PATH, rendered.value), values.value);
  return stored.ok ? ok(await writeModuleArchive(stored.value)) : stored;
}

async function mergeValues(
  files: ModuleFiles,
  parameters: readonly Parameter[],
  { given, installed, useSamples, onOverridden }: ValueSources,
): Promise<Result<Values, string>> {
  const storedValues = valuesOf(files);
  if (!storedValues.ok) return storedValues;
  const current = await installedValues((await installed?.()) ?? null);
  if (!current.ok) return err(`cannot read the installed version's values: ${current.error}`);
  const values = new Map(storedValues.value);
  for (const [index, parameter] of parameters.entries()) {
    const { name } = parameter;
    const sample =
      useSamples && parameter.default === null ? sampleValue(parameter, index) : undefined;
    const carried = values.get(name);
    const value = current.value.get(name) ?? carried ?? sample;
    if (carried !== undefined && carried !== value && !isSecretMask(carried) && !given?.has(name))
      onOverridden?.(name);
    if (value !== undefined) values.set(name, value);
  }
  return ok(new Map([...values, ...(given ?? [])]));
}

async function installedValues(archive: Uint8Array | null): Promise<Result<Values, string>> {
  if (archive === null) return ok(new Map());
  const files = await readModuleArchive(archive);
  return files.ok ? valuesOf(files.value) : err(files.error.message);
}
