/** Applies a draft's changes to its base. Pure. */

import type { ModuleDraft } from "#model/contract/cluster/drafts.ts";
import type { Parameter } from "#model/module/parameters/declarations.ts";
import { typedValues } from "#model/module/parameters/typed-values.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { quote } from "#model/module/problem.ts";
import {
  CONFIGURATION_PATH,
  type ModuleFiles,
  PathRegister,
  whyNotPath,
} from "#model/module-file/module-files.ts";
import {
  parametersOf,
  replaceValues,
  SOURCE_PATH,
  VALUES_PATH,
  valuesOf,
} from "#model/module-file/module-parameters.ts";
import { isJunkFile } from "#model/module-file/normalize-files.ts";
import { SECRETS_PATH, withoutSecrets } from "#model/module-file/secrets-file.ts";
import { TEMPLATE_PATH } from "#model/module-file/templates.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

const RESERVED = [SOURCE_PATH, VALUES_PATH, SECRETS_PATH, TEMPLATE_PATH];

export function withEdits(
  base: ModuleFiles,
  edits: ModuleDraft["files"] = {},
): Result<ModuleFiles, string> {
  const changed = new Map(Object.entries(edits));
  if (changed.size === 0) return ok(base);
  if (changed.get(CONFIGURATION_PATH) === null) return err(`${CONFIGURATION_PATH} is required`);
  // Drop the template marker, so that `module create` does not overwrite these edits with the
  // template.
  const files = base.filter(({ path }) => !changed.has(path) && path !== TEMPLATE_PATH);
  const register = new PathRegister();
  for (const path of new Set([...RESERVED, ...files.map(({ path }) => path)])) {
    register.add(path, false);
  }
  for (const [path, text] of changed) {
    if (text === null) continue;
    const problem =
      RESERVED.includes(path) || isJunkFile(path)
        ? "is a reserved name"
        : (whyNotPath(path) ?? register.add(path, false));
    if (problem !== null) return err(`file ${quote(path)} ${problem}`);
    const mode = base.find((file) => file.path === path)?.mode;
    files.push({
      path,
      mode: mode ?? (path.startsWith("bin/") ? 0o755 : 0o644),
      bytes: Buffer.from(text),
    });
  }
  return ok(files);
}

/**
 * Values take precedence in this order, as in `module install`: the draft's, the installed ones,
 * those in the files. Inherited values of parameters that no longer exist are dropped.
 */
export function withDraftValues(
  files: ModuleFiles,
  installed: Values,
  draftValues: ModuleDraft["values"] = {},
): Result<ModuleFiles, string> {
  const own = valuesOf(files);
  if (!own.ok) return own;
  const declared = new Set(parametersOf(files).map(({ name }) => name));
  const values = new Map([...own.value, ...installed].filter(([name]) => declared.has(name)));
  for (const [name, value] of Object.entries(draftValues)) {
    if (!/^\w+$/u.test(name)) return err(`invalid parameter name ${quote(name)}`);
    if (value === null) values.delete(name);
    else values.set(name, value);
  }
  if (values.size > 0) return replaceValues(files, values);
  return ok(withoutSecrets(files).filter(({ path }) => path !== VALUES_PATH));
}

/** The draft's values after the stricter check of new input. Values that the module has pass as they are. */
export function typedDraftValues(
  base: ModuleFiles,
  parameters: readonly Parameter[],
  installed: Values,
  draftValues: ModuleDraft["values"] = {},
): Result<Values, string> {
  const own = valuesOf(base);
  const known = new Map([...(own.ok ? own.value : []), ...installed]);
  return typedValues(parameters, textsOf(draftValues), known);
}

/** Without the nulls, which select a default or delete a file. */
export const textsOf = (edits: ModuleDraft["files"] = {}): ReadonlyMap<string, string> =>
  new Map(Object.entries(edits).flatMap(([name, text]) => (text === null ? [] : [[name, text]])));

/** True if the draft's XML is a template's, neither uploaded nor edited. */
export const isTemplate = (base: ModuleFiles, draft: ModuleDraft): boolean =>
  !("pieces" in draft.base) &&
  base.some(({ path }) => path === TEMPLATE_PATH) &&
  draft.files?.[CONFIGURATION_PATH] === undefined;
