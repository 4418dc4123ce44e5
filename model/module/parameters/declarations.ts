/** The `<parameter>` elements of a `userconfig.xml`, and their types. */
import { err, ok, type Result } from "../../shared/result.ts";
import { whyNotOnePath } from "../directory.ts";
import { defaulted, element, required } from "../elements/element.ts";
import { Macros } from "../macros.ts";
import { type ProblemCollector, quote } from "../problem.ts";
import { typeElement } from "../typed-element.ts";
import {
  ADDRESS,
  DIRECTORY,
  duration,
  integer,
  NAME,
  ON_OFF,
  oneOf,
  PORT,
  TEXT,
  VARIABLE_NAME,
  type ValueType,
  YES_NO,
} from "../value-type.ts";
import type { XmlElement } from "../xml.ts";

const ITEMS_MAX = 64;

const UNIT: ValueType<string> = {
  ...NAME,
  parse: (text) =>
    /^\w[\w.:@-]{0,127}$/u.test(text)
      ? ok(text)
      : err("is not a systemd unit name such as nginx or app@1.service"),
};

const TYPES = {
  text: TEXT,
  name: NAME,
  integer: integer(0, 2 ** 31 - 1),
  port: PORT,
  address: ADDRESS,
  directory: DIRECTORY,
  duration: duration("s"),
  switch: ON_OFF,
  unit: UNIT,
  secret: TEXT,
} as const;

const PARAMETER = element("parameter", "A macro whose value is given at installation.", {
  name: required(VARIABLE_NAME, "Macro name."),
  type: defaulted(
    oneOf(
      "text",
      "name",
      "integer",
      "port",
      "address",
      "directory",
      "duration",
      "switch",
      "unit",
      "secret",
    ),
    "text",
    "Type of the value.",
  ),
  list: defaulted(YES_NO, "no", "The value is a comma-separated list."),
  choices: defaulted(TEXT, "", "Allowed values, separated by commas."),
  default: defaulted(TEXT, "", "Without it, a value is required."),
  description: defaulted(TEXT, "", "Shown to the operator."),
});

export type Parameter = {
  readonly name: string;
  readonly type: keyof typeof TYPES;
  readonly isList: boolean;
  readonly choices: readonly string[];
  /** null: required. Empty: optional. */
  readonly default: string | null;
  readonly description: string;
};

export const splitList = (text: string): string[] =>
  text
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");

export function readParameters(
  top: readonly XmlElement[],
  problems: ProblemCollector,
): ReadonlyMap<XmlElement, Parameter> {
  const parameters = new Map<XmlElement, Parameter>();
  const elements = top.flatMap((xml) => [xml, ...xml.children]);
  const macros = elements.filter(({ name }) => name === "macro");
  const names = new Set(macros.map(({ attributes }) => attributes.get("name")?.value));
  const context = { problems, macros: new Macros(new Map()), isOnNode: false };
  const { attributes } = PARAMETER;
  for (const xml of elements.filter(({ name }) => name === PARAMETER.name)) {
    const typed = typeElement(xml, PARAMETER, context);
    if (!typed.isValid(attributes.name)) continue;
    const name = typed.read(attributes.name);
    if (names.has(name)) problems.error(xml.offset, `${quote(name)} is defined twice`);
    names.add(name);
    const parameter: Parameter = {
      name,
      type: typed.read(attributes.type),
      isList: typed.read(attributes.list),
      choices: splitList(typed.read(attributes.choices)),
      default: typed.has(attributes.default) ? typed.read(attributes.default) : null,
      description: typed.read(attributes.description),
    };
    const hasPublicValue = Boolean(parameter.default) || parameter.choices.length > 0;
    if (parameter.type === "secret" && (hasPublicValue || parameter.isList)) {
      problems.error(xml.offset, 'a secret cannot have list, choices, or a default other than ""');
    }
    parameters.set(xml, parameter);
  }
  return parameters;
}

/** The items of a value: none if it is empty, and several only for a list. */
export function parseValue(parameter: Parameter, text: string): Result<string[], string> {
  const { choices, isList } = parameter;
  const items = isList || text === "" ? splitList(text) : [text];
  // A list that defaults to another parameter is empty whenever that one is.
  const isOptional =
    parameter.default === "" || (isList && /^%\w+%$/u.test(parameter.default ?? ""));
  if (items.length === 0 && !isOptional) return err("the value cannot be empty");
  if (items.length > ITEMS_MAX) return err(`a list has at most ${ITEMS_MAX} items`);
  const normalized = new Set<string>();
  for (const item of items) {
    const misread = isList && parameter.type === "directory" ? whyNotOnePath(item) : null;
    if (misread !== null) return err(`${quote(item)} ${misread}`);
    const parsed = TYPES[parameter.type].parse(item);
    if (!parsed.ok) return err(`${quote(item)} ${parsed.error}`);
    // As in the attribute that takes the value, the case of a keyword does not matter.
    const choice = choices.includes(item)
      ? item
      : choices.find((one) => one === item.toLowerCase());
    if (choices.length > 0 && choice === undefined) {
      return err(`${quote(item)} is not one of ${choices.join(", ")}`);
    }
    const text = typeof parsed.value === "string" ? parsed.value : item;
    normalized.add(choice === undefined || choice === item ? text : choice);
  }
  return ok([...normalized]);
}

/** Stands in for a required value in offline validation. Addresses and directories must differ. */
export function sampleValue({ name, type, choices }: Parameter, index: number): string {
  const number = index + 1;
  const samples: Partial<Record<Parameter["type"], string>> = {
    address: `192.0.2.${number}`,
    directory: `/srv/${name}`,
    duration: "1d",
    integer: "1",
    port: String(number),
    switch: "on",
  };
  return choices[0] ?? samples[type] ?? `sample${number}`;
}
