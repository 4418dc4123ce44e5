/** Redacts a module's text file. Unlike a log, it has values that fill a line, a block or an attribute. */

import { isSecretMask } from "../module/parameters/secrets.ts";
import { formatValues } from "../module/parameters/values.ts";
import {
  CONFIGURATION_PATH,
  type ModuleFile,
  type ModuleFiles,
} from "../module-file/module-files.ts";
import { SOURCE_PATH, VALUES_PATH, valuesOf } from "../module-file/module-parameters.ts";
import { moduleSecrets, plainText } from "./module-secrets.ts";
import {
  isLikelySecretName,
  isReference,
  isSecretName,
  REDACTED,
  type Redact,
  redactor,
  unquoted,
} from "./redact.ts";

const XML_PART = /<!--([\s\S]*?)(?:-->|$)|(<\w(?:[^<>"']|"[^"<]*"|'[^'<]*')*>)|[^<]+/g;
const ATTRIBUTE = /(?<=\s)([\w.:-]+)\s*=\s*("[^"]*"|'[^']*')/g;
const ENTITIES: Readonly<Record<string, string>> = {
  quot: '"',
  apos: "'",
  amp: "&",
  lt: "<",
  gt: ">",
};
/** `name value`, `name: value` or `name = value`. */
const SETTING = /^([ \t]*)((?:- )?["']?([\w.-]{1,128})["']?([ \t]{0,64}[:=]|[ \t])[ \t]*)(.*)/;

export const isConfiguration = (path: string): boolean =>
  path === CONFIGURATION_PATH || path === SOURCE_PATH;

/** What a stored module has in place of a secret parameter's value. */
export const isStandIn = (value: string): boolean =>
  isSecretMask(value) || /^\{secret\.\w+\}$/.test(value);

/** Such a value is replaced as a whole, because the end of a secret within it is uncertain. */
export const holdsSecret = (name: string, value: string, redact: Redact): boolean =>
  !isReference(value) && !isStandIn(value) && (isLikelySecretName(name) || redact(value) !== value);

/** The parameters whose values viewers cannot read: secrets, and text that evidently contains one. */
export function secretValueNames(source: ModuleFiles): string[] {
  const values = valuesOf(source);
  const definition = source.filter(({ path }) => path === VALUES_PATH || isConfiguration(path));
  const redact = redactor(moduleSecrets(definition).filter((secret) => !isStandIn(secret)));
  return [...(values.ok ? values.value : [])]
    .filter(([name, value]) => isSecretMask(value) || holdsSecret(name, value, redact))
    .map(([name]) => name);
}

/** The configuration and the values stay parsable. */
export function redactedFileText(file: ModuleFile, redact: Redact): string {
  const text = plainText(file);
  if (isConfiguration(file.path)) {
    return text.replace(XML_PART, (part, comment?: string, tag?: string) => {
      if (tag !== undefined) return redactedTag(tag, redact);
      return comment === undefined ? redact(part) : `<!--${redact(comment)}-->`;
    });
  }
  const values = file.path === VALUES_PATH ? valuesOf([file]) : null;
  if (!values?.ok || formatValues(values.value) !== text) return redactedLines(text, redact);
  return formatValues(
    new Map(
      [...values.value].map(([name, value]) => [
        name,
        holdsSecret(name, value, redact) ? REDACTED : value,
      ]),
    ),
  );
}

function redactedTag(tag: string, redact: Redact): string {
  const declared = /\sname\s*=\s*["']([^"']*)/.exec(tag)?.[1] ?? "";
  return tag.replace(ATTRIBUTE, (attribute, name: string, quoted: string) => {
    if (name === "name" || name === "type") return attribute;
    const value = quoted
      .slice(1, -1)
      .replace(/&(quot|apos|amp|lt|gt);/g, (_, entity: string) => ENTITIES[entity] ?? "");
    const owner = name === "value" || name === "default" ? declared : name;
    return holdsSecret(owner, value, redact) ? `${name}="${REDACTED}"` : attribute;
  });
}

function redactedLines(text: string, redact: Redact): string {
  const original = text.split("\n");
  /** The indentation of a secret's name whose value continues on the following lines. */
  let blockIndent = Infinity;
  let declared = "";
  const lines = redact(text)
    .split("\n")
    .map((line, index) => {
      const source = original[index] ?? "";
      const depth = source.search(/\S/);
      if (depth < 0) return line;
      if (depth > blockIndent) return source.slice(0, depth) + REDACTED;
      const [, indent = "", prefix = "", name = "", separator = "", rest = ""] =
        SETTING.exec(source) ?? [];
      const value = unquoted(rest.trim());
      // In YAML, `name: DB_PASSWORD` can precede `value: …`.
      const isSecret = isLikelySecretName(name) || (name === "value" && isSecretName(declared));
      declared = name === "name" ? value : "";
      blockIndent = isSecret && separator === ":" && /^[|>]?[+-]?$/.test(value) ? depth : Infinity;
      const isVariable = /^"?\$(?:[({]|[A-Z_\d]+\b(?!\$))/.test(rest);
      return isSecret && !isReference(value) && !isVariable ? indent + prefix + REDACTED : line;
    });
  return lines.join("\n");
}
