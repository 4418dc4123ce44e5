/** Decides what `protect` adds to the other node. */
import type { Inspection, Survey } from "../../contract/protect/inspection.ts";
import type { Provision } from "../../contract/protect/standby.ts";
import { isInside } from "../../module/directory.ts";
import { type Finding, finding } from "../../protect/findings.ts";
import { areaOf, PACKAGES } from "../standby/inventory.ts";
import { neededPaths } from "../standby/manifest.ts";

const NAMES_MAX = 100;
const DIFFERENCES_MANY = 30;

/** Undefined unless the inspection has the application's needs, and the standby was asked for them. */
export function planProvision(
  { needs, sightings }: Inspection,
  surveys: { readonly primary: Survey; readonly standby: Survey },
  scope: Parameters<typeof neededPaths>[1],
): Provision | undefined {
  const { lacking, missingImages, units } = surveys.standby;
  if (needs === undefined || lacking === undefined) return undefined;
  const differing = surveys.primary.units
    .filter(({ unit, digest }) =>
      units.some((other) => other.unit === unit && other.digest !== digest),
    )
    .map(({ unit }) => unit);
  const definesOne = (path: string): boolean =>
    sightings.some(
      (seen) => seen.source === "unit-file" && seen.path === path && differing.includes(seen.by),
    );
  const handled = [
    ...[...scope.ignored, ...needs.paths.map(({ path }) => path)],
    ...(lacking.packages ?? []).map((name) => `${PACKAGES}/${name}`),
  ];
  return {
    differences: groupDifferences(surveys.primary.inventory, surveys.standby.inventory, handled),
    packages: needs.packages
      .filter(({ name }) => lacking.packages?.includes(name))
      .map(({ name, version, role }) => ({ name, version, role })),
    paths: neededPaths(needs.paths, scope)
      .map((needed) => ({ ...needed, isReplaced: !lacking.paths.includes(needed.path) }))
      .filter(({ path, isReplaced }) => !isReplaced || definesOne(path)),
    images: missingImages,
    jobCount: needs.jobCount,
  };
}

function groupDifferences(
  primary: Survey["inventory"],
  standby: Survey["inventory"],
  handled: readonly string[],
): Provision["differences"] {
  if (primary === undefined || standby === undefined) return undefined;
  const [theirs, ours] = [new Map(primary), new Map(standby)];
  const paths = [...new Set([...theirs.keys(), ...ours.keys()])]
    .filter((path) => theirs.get(path) !== ours.get(path))
    .filter((path) => !handled.some((outer) => isInside(path, outer)));
  const groupOf = (path: string): string => (isInside(path, PACKAGES) ? "packages" : areaOf(path));
  return [...Map.groupBy(paths.sort(), groupOf)].map(([group, members]) => ({
    group,
    count: members.length,
    names: members.slice(0, NAMES_MAX).map((path) => path.replace(`${PACKAGES}/`, "")),
  }));
}

/** Most packages are dependencies of the application, which `protect` installs. */
export function checkDifferences(provision: Provision | undefined): Finding[] {
  const groups = provision?.differences?.filter(({ group }) => group !== "packages") ?? [];
  const count = groups.reduce((sum, group) => sum + group.count, 0);
  const text = `the nodes differ in ${count} other paths, each of which must be synced or ignored`;
  return count > DIFFERENCES_MANY ? [finding("many-differences", text)] : [];
}
