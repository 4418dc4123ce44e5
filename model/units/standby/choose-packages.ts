/** Chooses the packages of a manifest from those that a node has. */
import type { InspectedPackage } from "../../contract/protect/inspection.ts";
import type { NeededPackage } from "../../contract/protect/standby.ts";
import type { PackageRelations } from "../../protect/package-relations.ts";
import { isAccessory } from "../plan/check-software.ts";

export type PackageFacts = PackageRelations & {
  readonly version: string;
  readonly hasService: boolean;
};

/** These concern the machine, or its administrators. */
const NODE_SECTION = /(?:^|\/)(?:kernel|admin|metapackages|tasks|doc|editors)$/u;

/**
 * No inspection sees every library of a script, or every tool that it calls. So each library or tool
 * that an administrator has installed is an extra, and one that builds on the application is needed.
 */
export function choosePackages(
  inspected: readonly InspectedPackage[],
  installed: readonly PackageFacts[],
): NeededPackage[] {
  const chosen = new Map<string, NeededPackage>();
  for (const { name, version, role } of inspected) {
    if (role === "sibling" && isAccessory(name)) continue;
    chosen.set(name, { name, version, role: role === "library" ? "needed" : "pinned" });
  }
  const providers = Map.groupBy(
    installed.flatMap((facts) => [facts.name, ...facts.provides].map((name) => ({ name, facts }))),
    ({ name }) => name,
  );
  const resolve = (name: string): PackageFacts[] =>
    (providers.get(name) ?? []).map(({ facts }) => facts);
  const recommended = new Set(installed.flatMap(({ recommends }) => recommends).flatMap(resolve));
  const withDependencies = (packages: readonly PackageFacts[]): PackageFacts[] => {
    const closure = new Set(packages);
    for (const { depends } of closure)
      for (const other of depends.flatMap(resolve)) closure.add(other);
    return [...closure];
  };
  const own = new Set(withDependencies(installed.filter(({ name }) => chosen.has(name))));
  const main = inspected.filter(({ role }) => role === "main").map(({ name }) => name);
  for (const facts of installed) {
    const { name, version, section, isManual, hasService } = facts;
    if (chosen.has(name) || hasService || NODE_SECTION.test(section)) continue;
    if (!isManual && !recommended.has(facts)) continue;
    const closure = withDependencies([facts]);
    const services = closure
      .filter((other) => other.hasService && !own.has(other))
      .map((other) => other.name);
    const buildsOn = isManual && closure.some((other) => main.includes(other.name));
    chosen.set(name, { name, version, role: buildsOn ? "needed" : "extra", services });
  }
  chosen.delete("mirrorfarm");
  return [...chosen.values()];
}

/** The packages that a node with these names can take without gaining another application's service. */
export const installable = (
  packages: readonly NeededPackage[],
  installed: ReadonlySet<string>,
): NeededPackage[] =>
  packages.filter(({ services = [] }) => services.every((name) => installed.has(name)));
