/** The settings of systemd units that name paths, accounts and ports. */
import type { SightingSource } from "#model/contract/protect/inspection.ts";
import { absolutePathsIn } from "#model/units/plan/named-paths.ts";
import {
  itemsOf,
  showUnits,
  type UnitSettings,
} from "../../../platform/systemd/unit-properties.ts";

export type UnitPath = {
  readonly path: string;
  readonly source: SightingSource;
  readonly by: string;
};

const MANAGED_DIRECTORIES = {
  StateDirectory: "/var/lib",
  ConfigurationDirectory: "/etc",
  CacheDirectory: "/var/cache",
  LogsDirectory: "/var/log",
  RuntimeDirectory: "/run",
};
const PATH_LISTS = ["ReadWritePaths", "BindPaths", "BindReadOnlyPaths"];
const COMMANDS = ["ExecStartPre", "ExecStart", "ExecStartPost", "ExecReload", "ExecStop"];
const PROPERTIES = [
  ...Object.keys(MANAGED_DIRECTORIES),
  ...PATH_LISTS,
  ...COMMANDS,
  ...["Id", "FragmentPath", "SourcePath", "DropInPaths", "Environment", "EnvironmentFiles"],
  ...["WorkingDirectory", "RootDirectory", "User", "Group", "DynamicUser", "Listen"],
];

export const readUnitSettings = (units: readonly string[]): Promise<UnitSettings[]> =>
  showUnits(units, PROPERTIES);

/** The items of a list such as `StateDirectory=` or `BindPaths=`, without their `:DESTINATION`. */
export const sourcesOf = (settings: UnitSettings, property: string): string[] =>
  itemsOf(settings(property)).map((item) => item.replace(/:.*/u, ""));

/** The file that the administrator or the package wrote, also for a generated unit. */
export const unitFileOf = (settings: UnitSettings): string =>
  settings("SourcePath")[0] ?? settings("FragmentPath")[0] ?? "";

export const programsOf = (settings: UnitSettings): string[] =>
  settings("ExecStart").flatMap((command) => /\bpath=(\/.*?) ;/u.exec(command)?.[1] ?? []);

/** Includes the arguments, because a program may follow an interpreter or the host name's prefix. */
export async function commandPathsOf(units: readonly string[]): Promise<string[]> {
  const settings = await showUnits(
    units.filter((unit) => !/\*|@\./u.test(unit)),
    COMMANDS,
  );
  return [
    ...new Set(settings.flatMap((one) => COMMANDS.flatMap(one)).flatMap(absolutePathsIn)),
  ].filter((path) => !path.includes(" ; "));
}

/** The arguments of the unit's commands, and its environment except for search paths. */
export const argumentsOf = (settings: UnitSettings): string[] => [
  ...COMMANDS.flatMap(settings).flatMap(
    (command) => /argv\[\]=\S+ (.*?) ; ignore_errors/u.exec(command)?.[1] ?? [],
  ),
  ...itemsOf(settings("Environment")).filter((entry) => !/^\w*PATH=.*:/u.test(entry)),
];

export function pathsOfUnit(settings: UnitSettings): UnitPath[] {
  const [unit = ""] = settings("Id");
  const from = (source: SightingSource, paths: readonly string[], by = unit): UnitPath[] =>
    paths.map((path) => ({ path: path.replace(/^[-+!]+/u, ""), source, by }));
  return [
    ...Object.entries(MANAGED_DIRECTORIES).flatMap(([property, parent]) => {
      const paths = sourcesOf(settings, property).map((name) => `${parent}/${name}`);
      return from("unit-directory", paths, `${property}= of ${unit}`);
    }),
    ...PATH_LISTS.flatMap((name) =>
      from("named", sourcesOf(settings, name), `${name}= of ${unit}`),
    ),
    ...from("working-directory", settings("WorkingDirectory")),
    ...from("root", settings("RootDirectory")),
    ...from(
      "environment-file",
      settings("EnvironmentFiles").map((value) => value.replace(/ \(ignore_errors=\w+\)$/u, "")),
    ),
    ...from("unit-file", [unitFileOf(settings), ...itemsOf(settings("DropInPaths"))]),
  ];
}
