import type { NeededPackage } from "#model/contract/protect/standby.ts";
import { installable, type PackageFacts } from "#model/units/standby/choose-packages.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { type PackageIndex, readPackages } from "../../system/package-index.ts";
import { servicesOf } from "./package-evidence.ts";

export async function readPackageFacts(index: PackageIndex): Promise<PackageFacts[]> {
  const installed = new Map(index.packages.map((one) => [one.name, one]));
  return ((await packageDatabase()?.readRelations()) ?? []).flatMap((relations) => {
    const found = installed.get(relations.name);
    if (found === undefined) return [];
    const hasService =
      servicesOf(found).length > 0 || found.files.some((path) => path.startsWith("/etc/init.d/"));
    return { ...relations, version: found.version, hasService };
  });
}

/** A later version counts as present, so that nothing undoes an upgrade. */
export async function lackingPackages(
  packages: readonly NeededPackage[],
): Promise<NeededPackage[]> {
  const versions = new Map(
    (await readPackages("versions")).packages.map(({ name, version }) => [name, version]),
  );
  const lacking: NeededPackage[] = [];
  for (const one of installable(packages, new Set(versions.keys()))) {
    const installed = versions.get(one.name);
    const mayBeOlder = one.role === "pinned" && installed !== one.version;
    if (
      installed === undefined ||
      (mayBeOlder && (await packageDatabase()?.isOlder(installed, one.version)))
    )
      lacking.push(one);
  }
  return lacking;
}
