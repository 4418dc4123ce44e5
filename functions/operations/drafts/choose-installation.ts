/** Chooses a template's parameter values from the installations found on the nodes. Pure. */
import type { Discovery, Installation } from "#model/contract/protect/installations.ts";
import type { Parameter } from "#model/module/parameters/declarations.ts";
import type { Values } from "#model/module/parameters/values.ts";

export type Findings = {
  readonly parameters: readonly Parameter[];
  readonly userValues: Values;
  /** By node; only the nodes that answered. */
  readonly found: ReadonlyMap<string, readonly Installation[]>;
  readonly dataFrom?: string | undefined;
};

/** An installation is a candidate only if it matches the user's values of these parameters. */
const IDENTIFYING = ["service", "version", "instance"];

const describe = (values: Installation["values"]): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");

function prefer<T>(items: readonly T[], isBetter: (item: T) => boolean): readonly T[] {
  return items.some(isBetter) ? items.filter(isBetter) : items;
}

function candidatesOf({ found, userValues, dataFrom = "" }: Findings): readonly Installation[] {
  let candidates = found.get(dataFrom) ?? [...found.values()].flat();
  const matches = ({ values }: Installation, name: string): boolean =>
    !userValues.has(name) ||
    values[name] === undefined ||
    values[name] === userValues.get(name)?.replace(/\.service$|\/$/u, "");
  candidates = candidates.filter((candidate) =>
    IDENTIFYING.every((name) => matches(candidate, name)),
  );
  for (const name of userValues.keys())
    candidates = prefer(candidates, (candidate) => matches(candidate, name));
  return prefer(candidates, ({ isRunning }) => isRunning);
}

/** Omits default values, so that a path derived from the version follows a later upgrade. */
function overridesOf(
  { parameters, userValues }: Findings,
  found: Installation,
): Discovery["values"] {
  const effective = new Map<string, string>();
  const overrides: Discovery["values"] = {};
  for (const { name, default: text } of parameters) {
    const fallback = (text ?? "").replace(/%(\w+)%/gu, (_, other) => effective.get(other) ?? "");
    const value = userValues.get(name) ?? found.values[name] ?? fallback;
    effective.set(name, value);
    if (!userValues.has(name) && value !== fallback) overrides[name] = value;
  }
  return overrides;
}

const notesOf = ({ found }: Findings): string[] =>
  [...found].flatMap(([nodeId, installations]) =>
    installations.length === 0
      ? [`${nodeId}: no installation found`]
      : installations.map(
          ({ values, isRunning }) =>
            `${nodeId}: found ${describe(values)} (${isRunning ? "running" : "stopped"})`,
        ),
  );

export function chooseInstallation(findings: Findings): Discovery {
  const notes = notesOf(findings);
  const choices = new Map(
    candidatesOf(findings).map((candidate) => [
      describe(overridesOf(findings, candidate)),
      candidate,
    ]),
  );
  // Among several candidates, prefer the one that needs no override of the template's defaults.
  const [chosen, other] = prefer(
    [...choices.values()],
    (candidate) => candidate === choices.get(""),
  );
  if (chosen === undefined) {
    const named = IDENTIFYING.filter((name) => findings.userValues.has(name));
    if (named.length > 0 && [...findings.found.values()].flat().length > 0) {
      notes.push(`warning: no installation matches the given ${named.join(" and ")}`);
    }
    notes.push("using the template's defaults for the parameters that are not set");
    return { values: {}, notes, conflict: null };
  }
  if (other !== undefined) {
    const differing = Object.keys({ ...chosen.values, ...other.values }).filter(
      (name) => !findings.userValues.has(name) && chosen.values[name] !== other.values[name],
    );
    const name = differing.includes("version") ? "version" : (differing[0] ?? "service");
    const options = new Set([...choices.values()].flatMap(({ values }) => values[name] ?? []));
    const conflict = `found different installations: set the parameter ${name} to ${[...options].join(" or ")}, and install the same version on every node`;
    return { values: {}, notes, conflict };
  }
  const values = overridesOf(findings, chosen);
  const { service, version } = chosen.values;
  notes.push([`using ${service}`, describe(values)].filter(Boolean).join(" with "));
  for (const [nodeId, installations] of findings.found) {
    const hasSame = installations.some(
      (candidate) =>
        candidate.values["service"] === service && candidate.values["version"] === version,
    );
    if (!hasSame) notes.push(`warning: ${nodeId} does not have the same installation`);
  }
  return { values, notes, conflict: null };
}
