import { matchesGlob } from "node:path";
import { parseUnitSettings } from "../../../platform/systemd/unit-properties.ts";
import { type ReadUnits, unitFactsOf } from "../unit-facts.ts";

const INVERSES = {
  Wants: "WantedBy",
  Requires: "RequiredBy",
  BindsTo: "BoundBy",
  PartOf: "ConsistsOf",
  Triggers: "TriggeredBy",
};

/** Imitates `systemctl show`. Each unit's properties are separated by "; ". */
export function fakeUnits(units: Readonly<Record<string, string>>): ReadUnits {
  const linesOf = (unit: string): string[] | undefined =>
    (units[unit] ?? units[unit.replace(/@.*\./, "@.")])?.split("; ");
  const loaded = Object.keys(units).filter((unit) => !unit.includes("@."));
  const refersTo = (from: string, property: string, to: string): boolean =>
    (linesOf(from) ?? []).some(
      (line) => line.startsWith(`${property}=`) && line.split(/[= ]/).includes(to),
    );
  const show = (unit: string) => {
    const inverses = Object.entries(INVERSES).map(
      ([property, inverse]) =>
        `${inverse}=${loaded.filter((other) => refersTo(other, property, unit)).join(" ")}`,
    );
    const state = `LoadState=${linesOf(unit) === undefined ? "not-found" : "loaded"}`;
    return unitFactsOf(
      parseUnitSettings([`Id=${unit}`, state, ...(linesOf(unit) ?? []), ...inverses].join("\n")),
    );
  };
  return async (names) =>
    names
      .flatMap((name) =>
        name.includes("*") ? loaded.filter((unit) => matchesGlob(unit, name)) : name,
      )
      .map(show);
}
