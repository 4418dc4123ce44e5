/** Turns the YAML of a module's values into the text of its parameters. */

import { type Parameter, parseValue } from "#model/module/parameters/declarations.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { didYouMean, quote } from "#model/module/problem.ts";
import type { CliError } from "../../shared/exit.ts";
import type { DeclaredValue } from "../file/declaration.ts";
import type { Path } from "../file/yaml-tree.ts";
import { FileMistake, ownValue } from "./change.ts";
import type { ClusterScope } from "./settings.ts";

export interface DeclaredValues {
  /** Without those that repeat the installed text. */
  readonly values: Values;
  /** These come from the environment or a file, and are never printed. */
  readonly hidden: Values;
}

/** What a shell or a template engine would have replaced, and a word processor's quotes. */
const UNPROCESSED =
  /^\$\{\w+\}$|^\{\{.*\}\}$|\$?\{cluster\}|^[\u201c\u201d\u2018\u2019].*[\u201c\u201d\u2018\u2019]$/u;
const FLAG = /^(true|false)$/i;

/** As elsewhere in the file, `false` means none, unless the parameter evidently takes that word. */
function flagText(path: Path, parameter: Parameter, word: string): string {
  const { type, choices, isList, default: fallback } = parameter;
  const isOn = /^t/i.test(word);
  const state = isOn ? "on" : "off";
  if (choices.includes(word)) return word;
  if (type === "switch" || choices.includes(state)) return state;
  const isFreeText = type === "text" && !isList;
  const takesWord = isFreeText || type === "name";
  if (takesWord && (fallback === null || FLAG.test(fallback) || (isFreeText && isOn))) return word;
  if (!isOn && !isFreeText && parseValue(parameter, "").ok) return "";
  const advice = takesWord ? `write "${word}" in quotes for that text` : "give a value";
  throw new FileMistake(
    path,
    `${word} has no meaning here: ${advice}${fallback === "" ? ', or "" for none' : ""}`,
  );
}

function literalOf(path: Path, parameter: Parameter, declared: DeclaredValue): string {
  const takesWord = ["text", "name"].includes(parameter.type) && parameter.choices.length === 0;
  if (
    typeof declared === "boolean" ||
    (!takesWord && typeof declared === "string" && FLAG.test(declared))
  )
    return flagText(path, parameter, String(declared));
  if (!Array.isArray(declared)) return String(declared);
  if (!parameter.isList) throw new FileMistake(path, "expected one value, not a list");
  if (declared.some((item) => String(item).includes(",")))
    throw new FileMistake(path, "an item of a list cannot contain a comma");
  return declared.join(",");
}

function plainText(
  scope: ClusterScope,
  path: Path,
  parameter: Parameter,
  declared: DeclaredValue,
  names: readonly string[],
): string {
  const literal = literalOf(path, parameter, declared);
  if (parameter.type === "secret" && literal !== "")
    throw new FileMistake(
      path,
      "a secret does not belong in the file: use {env: NAME} or {file: PATH}",
    );
  if (UNPROCESSED.test(literal)) {
    const advice = "use {env: NAME}, %cluster% or plain quotes";
    throw new FileMistake(path, `${quote(literal)} would be taken literally: ${advice}`);
  }
  // The module expands its own macros, such as %module%.
  return names.includes("cluster") ? literal : literal.replaceAll("%cluster%", scope.cluster ?? "");
}

/** `installed` has a mask for each secret. Null after a mistake. */
export async function declaredValues(
  scope: ClusterScope,
  moduleId: string,
  parameters: readonly Parameter[],
  installed: Values = new Map(),
): Promise<DeclaredValues | null> {
  const [values, hidden] = [new Map<string, string>(), new Map<string, string>()];
  const names = parameters.map(({ name }) => name);
  const add = async (name: string, declared: DeclaredValue): Promise<void> => {
    const path = ["modules", moduleId, "values", name];
    const parameter = parameters[names.indexOf(name)];
    if (parameter === undefined) {
      const advice = didYouMean(name, names) || `: the module has ${names.join(", ") || "none"}`;
      throw new FileMistake(path, `unknown parameter ${quote(name)}${advice}`);
    }
    const isHidden = typeof declared === "object" && !Array.isArray(declared);
    if (!isHidden && parameter.type === "text" && String(declared) === installed.get(name)) return;
    const text = isHidden
      ? await scope.secret(path, declared)
      : plainText(scope, path, parameter, declared, names);
    if (text === null && !installed.has(name))
      throw new FileMistake(path, "no value is stored: use {env: NAME} or {file: PATH}");
    if (text === null || text === installed.get(name)) return;
    if (parameter.type !== "secret" && /[\p{Cc}\p{Zl}\p{Zp}]/u.test(text))
      throw new FileMistake(path, "use one line of text");
    values.set(name, text);
    if (isHidden) hidden.set(name, text);
  };
  const module = ownValue(scope.declared.modules, moduleId) || undefined;
  let isValid = true;
  for (const [name, declared] of Object.entries(module?.values ?? {})) {
    if ((await scope.check([], () => add(name, declared))) === null) isValid = false;
  }
  return isValid ? { values, hidden } : null;
}

/** Points a module's error at the value that it names. */
export function valueMistake(
  moduleId: string,
  { message, fields }: CliError,
  { hidden }: DeclaredValues,
): FileMistake {
  const [line = ""] = message.split("\n");
  const value = fields.find(({ field }) => field.startsWith("values."));
  const redact = (text: string): string =>
    [...hidden.values()].reduce((rest, value) => rest.replaceAll(quote(value), "the value"), text);
  if (value === undefined) return new FileMistake(["modules", moduleId], redact(line));
  return new FileMistake(["modules", moduleId, ...value.field.split(".")], redact(value.message));
}
