/** Finds an application's packages, and the directories that they or their names point to. */
import { readdir } from "node:fs/promises";
import { basename } from "node:path";
import type {
  InspectedPackage,
  Inspection,
  Ownership,
} from "#model/contract/protect/inspection.ts";
import { isSystemDirectory, parentOf, prefixesOf } from "#model/protect/classify-path.ts";
import type { InstalledPackage, PackageIndex } from "../../system/package-index.ts";
import type { Sightings } from "./sightings.ts";

const NAMED_PARENTS = ["/etc", "/etc/default", "/etc/sysconfig", "/var/lib", "/var/spool", "/srv"];
const SERVICE_FILE = /\/systemd\/system\/([^/]+\.service)$/u;

export const servicesOf = ({ files }: InstalledPackage): string[] =>
  files.flatMap((path) => SERVICE_FILE.exec(path)?.[1] ?? []);

/** The packages and all others that are built from their sources, such as NAME-common. */
export const familyOf = (
  index: PackageIndex,
  packages: readonly InstalledPackage[],
): InstalledPackage[] =>
  index.packages.filter(({ source }) => packages.some((member) => member.source === source));

/**
 * The packages of libraries in one of the family's own directories, such as PHP in /usr/lib/apache2.
 * A plug-in that also serves another application is omitted, and `sharedPaths` has its configuration.
 */
export function pluginsOf(
  index: PackageIndex,
  family: readonly InstalledPackage[],
  libraries: Iterable<string>,
  runsElsewhere: (owner: InstalledPackage) => boolean,
): { plugins: InstalledPackage[]; sharedPaths: string[] } {
  const loaded = [...libraries]
    .filter((path) => family.some(({ name }) => path.includes(`/${name}/`)))
    .flatMap((path) => index.ownersOf(path))
    .filter((owner) => !family.includes(owner));
  const configurationOf = ({ files, source }: InstalledPackage): string[] =>
    files
      .filter((path) => parentOf(path) === "/etc" && source.includes(basename(path)))
      .filter((path) => !index.ownersOf(path).some((owner) => family.includes(owner)));
  const shared = loaded.filter((plugin) => {
    // A timer's job, such as PHP's session cleanup, may happen to run during the inspection.
    const neighbors = configurationOf(plugin)
      .flatMap((path) => index.ownersOf(path))
      .filter(({ files }) => !files.some((path) => path.endsWith(".timer")));
    return [...familyOf(index, [plugin]), ...neighbors].some(runsElsewhere);
  });
  return {
    plugins: loaded.filter((plugin) => !shared.includes(plugin)),
    sharedPaths: [...new Set(shared.flatMap(configurationOf))],
  };
}

/**
 * The packages whose own directory the configuration uses: by its name in /var/lib, as for a web
 * application, or through a link in /etc, as for a certificate.
 */
export const servedPackages = (
  index: PackageIndex,
  { list }: Pick<Sightings, "list">,
): InstalledPackage[] =>
  list
    .filter(({ source }) => source === "named" || source === "linked")
    .flatMap(({ path, source: evidence }) => {
      const owners = index.ownersOf(path);
      if (evidence === "linked" && parentOf(path) === "/etc")
        return owners.length === 1 ? owners : [];
      const [directory = "", name] = /^\/var\/lib\/([^/]+)/u.exec(path) ?? [];
      return index.ownersOf(directory).filter(({ source }) => source === name);
    });

export function describePackages(
  roles: Readonly<Record<InspectedPackage["role"], readonly InstalledPackage[]>>,
): InspectedPackage[] {
  const found = new Map<string, InspectedPackage>();
  for (const role of ["main", "sibling", "library"] as const) {
    for (const { name, version } of roles[role]) {
      if (!found.has(name)) found.set(name, { name, version, role });
    }
  }
  return [...found.values()];
}

/**
 * Packages also put hooks into the directories of other software, such as /etc/ppp, so an entry of
 * /etc counts only if its name resembles one of `names`.
 */
export async function addPackagePaths(
  family: readonly InstalledPackage[],
  names: readonly string[],
  sightings: Sightings,
): Promise<void> {
  // A library's directory, such as /etc/gss of libgssapi-krb5-2, serves all of its users.
  const known = [
    ...names,
    ...family.flatMap(({ name, source }) => (name.startsWith("lib") ? [source] : [name, source])),
  ];
  const isRelated = (path: string): boolean => {
    const stem = basename(path).replace(/\..*/u, "");
    return stem.length > 2 && known.some((name) => name.includes(stem) || stem.startsWith(name));
  };
  for (const { name, files } of family) {
    for (const path of files) {
      if (!isSystemDirectory(parentOf(path)) || isSystemDirectory(path)) continue;
      if (/^\/(?:var|srv)\//u.test(path) || (path.startsWith("/etc/") && isRelated(path))) {
        await sightings.add(path, "package", name);
      }
    }
  }
}

/** Installation scripts create directories that no package lists. */
export async function addNamedPaths(names: readonly string[], sightings: Sightings): Promise<void> {
  for (const name of new Set(names)) {
    for (const parent of NAMED_PARENTS) await sightings.add(`${parent}/${name}`, "name", name);
    await sightings.add(`/etc/${name}.conf`, "name", name);
  }
}

export async function ownershipOf(
  index: PackageIndex,
  family: readonly InstalledPackage[],
  sightings: Sightings,
): Promise<Inspection["ownership"]> {
  const ownerOf = (path: string): Ownership | undefined => {
    const owners = index.ownersOf(path);
    if (owners.length === 0) return undefined;
    return owners.some((owner) => family.includes(owner)) ? "own" : "other";
  };
  const ownership: Inspection["ownership"] = {};
  // The loop also visits the sightings that it adds.
  for (const { path } of sightings.list) {
    for (const prefix of prefixesOf(path)) {
      const owner = ownerOf(prefix);
      if (owner === undefined || prefix in ownership || isSystemDirectory(prefix)) continue;
      ownership[prefix] = owner;
      if (owner !== "own" || parentOf(prefix) !== "/var/lib") continue;
      const entries = (await readdir(prefix).catch(() => [])).map((name) => `${prefix}/${name}`);
      if (!entries.some((entry) => ownerOf(entry) === "other")) continue;
      ownership[prefix] = "mixed";
      for (const entry of entries) await sightings.add(entry, "name", basename(prefix));
    }
  }
  return ownership;
}
