/** Derives an address driver's form from the JSON Schema of its settings. Pure. */
import type { AddressPreflight } from "#model/contract/cluster/address-drivers.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { needsVip } from "#model/states/address-gap.ts";
import { capitalized } from "./form-text.ts";

/** The part of JSON Schema that the drivers use. */
export interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
}

export interface Field {
  /** As the control plane's messages name it: `nodes.node1.interface`. */
  readonly id: string;
  readonly path: readonly string[];
  /** `Node node1`, `Module shop`, or empty for the driver's own settings. */
  readonly group: string;
  readonly label: string;
  readonly kind: "text" | "integer" | "list" | "json";
  readonly isRequired: boolean;
  readonly choices: readonly string[];
  readonly hint: string;
  readonly fallback: string;
}
export type FieldTexts = ReadonlyMap<string, string>;

interface ModuleAddresses {
  readonly id: string;
  readonly nodes: readonly {
    readonly report: { readonly vips: readonly { address: string }[] } | null;
  }[];
}

const KINDS: Readonly<Record<string, Field["kind"]>> = {
  string: "text",
  integer: "integer",
  array: "list",
};

/** `roleArn` gives `Role ARN`. */
const labelOf = (name: string): string =>
  capitalized(
    name
      .replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
      .replace(/\b(api|arn|id|ip|ttl)\b/g, (acronym) => acronym.toUpperCase()),
  );

/** A module's only virtual IP is the default of its `address`, for drivers that need both to match. */
export function suggestedText(
  { path }: Field,
  driver: string,
  modules: readonly ModuleAddresses[],
): string {
  if (!needsVip(driver) || path[0] !== "modules" || path[2] !== "address") return "";
  const nodes = modules.find(({ id }) => id === path[1])?.nodes ?? [];
  const [only = "", other] = new Set(
    nodes.flatMap(({ report }) => report?.vips ?? []).map(({ address }) => address),
  );
  return other === undefined ? only : "";
}

function walk(schema: Schema, path: string[], group: string, isRequired: boolean): Field[] {
  if (schema.properties !== undefined) {
    return Object.entries(schema.properties).flatMap(([name, inner]) =>
      walk(inner, [...path, name], group, isRequired && (schema.required?.includes(name) ?? false)),
    );
  }
  return [
    {
      id: path.join("."),
      path,
      group,
      label: labelOf(path.slice(group === "" ? 0 : 2).at(-1) ?? "settings"),
      kind: KINDS[schema.type ?? ""] ?? "json",
      isRequired,
      choices: schema.enum ?? [],
      hint: schema.items?.description ?? schema.description ?? "",
      fallback: String(schema.default ?? ""),
    },
  ];
}

/** `nodes` and `modules` get one group of fields for each name. */
export function driverFields(
  schema: Schema,
  nodes: readonly string[],
  modules: readonly string[],
): readonly Field[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, inner]) => {
    const entry = inner.additionalProperties;
    if (typeof entry !== "object" || (name !== "nodes" && name !== "modules")) {
      return walk(inner, [name], "", schema.required?.includes(name) ?? false);
    }
    return name === "nodes"
      ? nodes.flatMap((id) => walk(entry, [name, id], `Node ${id}`, true))
      : modules.flatMap((id) => walk(entry, [name, id], `Module ${id}`, true));
  });
}

/** A stored setting as its field shows it. */
export function storedText({ path, kind }: Field, settings: unknown): string {
  const value = path.reduce<unknown>(
    (at, name) => new Map(Object.entries(Object(at))).get(name),
    settings,
  );
  if (value === undefined) return "";
  if (kind === "json") return JSON.stringify(value, null, 2);
  return Array.isArray(value) ? value.join(", ") : String(value);
}

function parseText({ kind }: Field, text: string): unknown {
  if (kind === "json") return JSON.parse(text);
  if (kind === "list") return text.split(/[\s,]+/).filter((item) => item !== "");
  return kind === "integer" && /^-?\d+$/.test(text) ? Number(text) : text;
}

type Settings = Record<string, unknown>;

function objectAt(root: Settings, path: readonly string[]): Settings {
  return path.reduce<Settings>((at, name) => {
    if (!Object.hasOwn(at, name)) at[name] = {};
    return Object(at[name]);
  }, root);
}

/** Empty fields are left out, and so is a module without any value. Fails with a field. */
export function driverSettings(
  fields: readonly Field[],
  texts: FieldTexts,
): Result<Settings, Field> {
  const settings: Settings = { modules: {} };
  for (const field of fields) {
    const { id, path } = field;
    const text = texts.get(id)?.trim() ?? "";
    // An entry for every node, so that a missing value is reported at its field.
    if (path[0] === "nodes") objectAt(settings, path.slice(0, 2));
    if (text === "") continue;
    try {
      objectAt(settings, path.slice(0, -1))[path.at(-1) ?? ""] = parseText(field, text);
    } catch {
      return err(field);
    }
  }
  return ok(settings);
}

/** The message of the first problem that names this field or one of its items. */
export const problemAt = (
  { path }: Field,
  problems: AddressPreflight["problems"],
): string | undefined =>
  problems.find(({ setting }) => path.every((name, index) => setting?.path[index] === name))
    ?.setting?.message;
