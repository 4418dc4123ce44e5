/** Reads the properties of systemd units that decide how a module controls them. */
import { globSync } from "node:fs";
import { itemsOf, showUnits, type UnitSettings } from "../../platform/systemd/unit-properties.ts";
import { UNIT_DIRECTORIES } from "./unit-cgroups.ts";

const LISTS = [
  "Names",
  "Wants",
  "Requires",
  "Requisite",
  "BindsTo",
  "Upholds",
  "PartOf",
  "WantedBy",
  "RequiredBy",
  "RequisiteOf",
  "BoundBy",
  "ConsistsOf",
  "Triggers",
  "TriggeredBy",
  "DropInPaths",
  "StateDirectory",
  "CacheDirectory",
  "LogsDirectory",
] as const;
const TEXTS = [
  "Id",
  "LoadState",
  "ActiveState",
  "SubState",
  "Job",
  "InvocationID",
  "UnitFileState",
  "FragmentPath",
  "Type",
  "Restart",
  "RemainAfterExit",
  "ExecStart",
  "User",
  "DynamicUser",
  "Accept",
  "Transient",
  "RefuseManualStart",
  "RefuseManualStop",
  "ConditionResult",
  "ConditionTimestampMonotonic",
] as const;

/** Named as in `systemctl show`. A property that the unit's type lacks is empty. */
export type UnitFacts = Readonly<
  Record<(typeof LISTS)[number], readonly string[]> & Record<(typeof TEXTS)[number], string>
>;

/** Takes unit names or patterns, and rejects if systemd does not answer. */
export type ReadUnits = (units: readonly string[]) => Promise<readonly UnitFacts[]>;

export const readUnits: ReadUnits = async (names) => {
  const units = names.flatMap((name) => (name.includes("*") ? unitFilesMatching(name) : name));
  return (await showUnits(units, [...LISTS, ...TEXTS]))
    .map(unitFactsOf)
    .filter(({ Id }) => Id !== "");
};

/** systemctl would match only the units that it has loaded. */
const unitFilesMatching = (pattern: string): string[] => [
  ...new Set(
    UNIT_DIRECTORIES.flatMap((cwd) => globSync(pattern, { cwd })).filter(
      (name) => !name.includes("@."),
    ),
  ),
];

export function unitFactsOf(settings: UnitSettings): UnitFacts {
  return Object.fromEntries([
    ...LISTS.map((name) => [name, itemsOf(settings(name))]),
    ...TEXTS.map((name) => [name, settings(name).join(" ")]),
  ]);
}

/** As in systemctl(1), a name without a suffix means a service. */
export function unitName(service: string): string {
  const suffix = /\.(service|socket|timer|path|target|mount|automount|swap|device|slice|scope)$/;
  return suffix.test(service) ? service : `${service}.service`;
}

/** `NAME@*.service` stands for all instances of a template. */
export const isPattern = (unit: string): boolean => unit.includes("@*.");

export const isTrigger = (unit: string): boolean => /\.(socket|timer|path)$/.test(unit);

export const isRunning = ({ ActiveState }: UnitFacts): boolean =>
  ["active", "reloading", "refreshing"].includes(ActiveState);

/** A service that ends when its work is done. */
export const isOneshot = ({ Type, RemainAfterExit }: UnitFacts): boolean =>
  Type === "oneshot" && RemainAfterExit !== "yes";

/** A target, or a service that runs nothing and exists to start and stop other units. */
export const isGrouping = ({ Id, Type, ExecStart }: UnitFacts): boolean =>
  Id.endsWith(".target") ||
  (Type === "oneshot" &&
    [...ExecStart.matchAll(/\bpath=(\S+)/g)].every(([, path = ""]) => /(^|\/)true$/.test(path)));

/** The units that systemd starts together with this one. */
export const dependenciesOf = (unit: UnitFacts): readonly string[] => [
  ...unit.Wants,
  ...unit.Requires,
  ...unit.BindsTo,
  ...unit.Upholds,
];
