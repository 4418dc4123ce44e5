/** Finds the systemd units of an application whose module does not declare them in `<errd>`. */

import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { unitName } from "../processes/unit-facts.ts";

const SCRIPT_BYTES_MAX = 256 * 1024;
const UNITS_MAX = 32;
const START_COMMAND =
  /\bsystemctl(?: +-\S+)* +(?:re)?start +([^\n;&|<>)]+)|\bservice +(\S+) +(?:re)?start\b/g;

type Variables = Readonly<Record<string, string>>;

/** The services in a shell script's `systemctl start` and `service NAME start` commands. */
export function unitsStartedBy(script: string, environment: Variables): readonly string[] {
  const code = script.replace(/(^|\s)#.*|\b(?:echo|printf)\b[^\n;&|]*|\d>\S*/gm, " ");
  const variables = new Map(Object.entries(environment));
  const expand = (text: string): string =>
    text
      .replace(/\$\{?(\w+)\}?/g, (whole, name: string) => variables.get(name) ?? whole)
      .replace(/["']/g, "");
  for (const [, name = "", value = ""] of code.matchAll(/\b(\w+)(?:=| in )([^\n;]+)/g)) {
    variables.set(name, expand(value));
  }
  return [...code.matchAll(START_COMMAND)]
    .flatMap(([, units, service]) => expand(units ?? service ?? "").split(/[\s,]+/))
    .filter((word) => /^\w[\w@.:-]*$/.test(word))
    .map(unitName)
    .filter((unit) => /\.(service|socket)$/.test(unit));
}

/** The services that the given scripts of a module start. */
export function unitsInScripts(
  directory: string,
  scripts: readonly string[],
  environment: Variables,
): readonly string[] {
  try {
    const units = readdirSync(directory)
      .filter((name) => scripts.includes(name))
      .map((name) => join(directory, name))
      .filter((path) => statSync(path).size <= SCRIPT_BYTES_MAX)
      .flatMap((path) => unitsStartedBy(readFileSync(path, "latin1"), environment));
    return [...new Set(units)].slice(0, UNITS_MAX);
  } catch {
    // Scripts that cannot be read start nothing.
    return [];
  }
}
