/** Finds the units and packages that make up an application. */
import type { InspectedUnit } from "#model/contract/protect/inspection.ts";
import { needByName } from "../../../modules/processes/node-units.ts";
import { findRelatedUnits, type RelatedUnit } from "../../../modules/processes/related-units.ts";
import { isRunning, readUnits, unitName } from "../../../modules/processes/unit-facts.ts";
import { whyUnitIsRefused } from "../../../modules/processes/unit-refusal.ts";
import { auxiliaryUnits } from "../../../modules/processes/unit-roles.ts";
import type { UnitSettings } from "../../../platform/systemd/unit-properties.ts";
import type { InstalledPackage, PackageIndex } from "../../system/package-index.ts";
import { isAmong, type NodeProcess, processesOf } from "../../system/process-list.ts";
import { CONTAINERD, DOCKER } from "./inspect-docker.ts";
import { servicesOf } from "./package-evidence.ts";
import { readUnitSettings, unitFileOf } from "./unit-settings.ts";

export type ApplicationUnits = {
  readonly units: InspectedUnit[];
  readonly settings: readonly UnitSettings[];
  /** The packages of the listed units and their parts, but not of their dependencies. */
  readonly packages: readonly InstalledPackage[];
};

/** Docker's containers are children of containerd, which must start first and stop last. */
function withContainerd(
  listed: readonly string[],
  processes: readonly NodeProcess[],
): readonly string[] {
  const names = listed.map(unitName);
  const needs = names.includes(DOCKER) && processes.some(({ unit }) => unit === CONTAINERD);
  return needs ? [CONTAINERD, ...names.filter((name) => name !== CONTAINERD)] : listed;
}

export async function findApplicationUnits(
  requested: readonly string[],
  index: PackageIndex,
  processes: readonly NodeProcess[],
): Promise<ApplicationUnits> {
  const listed = withContainerd(requested, processes);
  let related = await findRelatedUnits(listed);
  let settings = await settingsOf(related);
  const packages = settings
    .filter((unit) =>
      related.some(
        ({ unit: name, relation }) => name === unit("Id")[0] && relation !== "dependency",
      ),
    )
    .flatMap((unit) => index.ownersOf(unitFileOf(unit)));
  // The services of one package share its files, so they cannot run on different nodes.
  const companions = new Map<string, string>(
    packages.flatMap((owner) =>
      servicesOf(owner)
        .filter((unit) => processes.some((running) => running.unit === unit))
        .filter((unit) => !related.some((member) => member.unit === unit))
        .map((unit) => [unit, `runs from the same package, ${owner.name}`] as const),
    ),
  );
  for (let size = 0; ; size = companions.size) {
    for (const [unit, reason] of await dependentsOf(related)) companions.set(unit, reason);
    if (companions.size === size) break;
    related = await findRelatedUnits([...listed, ...companions.keys()]);
    settings = await settingsOf(related);
  }
  const auxiliary = auxiliaryUnits(related, [...companions.keys()]);
  const units = related.map((member): InspectedUnit => {
    const { unit, relation, reason, facts } = member;
    const refusal = whyUnitIsRefused(member, related);
    const whole = related.find((one) => one.relation === "listed" && one.root === member.root);
    const own = relation === "listed" ? "listed" : "related";
    return {
      unit,
      relation: companions.has(unit) ? "companion" : own,
      reason: companions.get(unit) ?? reason,
      exists: facts.LoadState === "loaded",
      isRunning: isRunning(facts),
      ...(relation === "part" && whole !== undefined ? { partOf: whole.unit } : {}),
      isAuxiliary: auxiliary.has(unit),
      processes: processesOf([unit], processes).length,
      refusal: refusal && { why: refusal.why, instead: refusal.instead },
    };
  });
  return { units, settings, packages: [...new Set(packages)] };
}

/** The other units that systemd stops with the application, or that a boot would start without it. */
async function dependentsOf(related: readonly RelatedUnit[]): Promise<[string, string][]> {
  const members = related.map(({ unit }) => unit);
  const required = new Map(
    related
      .filter(({ unit }) => needByName(unit) === null)
      .flatMap(({ unit, facts }) =>
        [...facts.RequiredBy, ...facts.RequisiteOf].map((other) => [other, unit] as const),
      )
      .filter(([other]) => !isAmong(other, members) && needByName(other) === null),
  );
  return (await readUnits([...required.keys()]))
    .filter((facts) => isRunning(facts) || facts.UnitFileState === "enabled")
    .map(({ Id }) => [Id, `requires ${required.get(Id)}`]);
}

const settingsOf = (related: readonly RelatedUnit[]): Promise<UnitSettings[]> =>
  readUnitSettings(
    related.filter(({ facts }) => facts.LoadState === "loaded").map(({ facts }) => facts.Id),
  );

/** Whether a service of the package, such as another instance, runs outside the application. */
export const isSharedPackage = (
  owner: InstalledPackage,
  units: readonly string[],
  processes: readonly NodeProcess[],
): boolean => {
  const services = servicesOf(owner).map((unit) => unit.replace("@.", "@*."));
  return processes.some(({ unit }) => isAmong(unit, services) && !isAmong(unit, units));
};
