/** What dpkg and apt know beyond the package index. Only they can complete a node. */
import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import type { NeededPackage } from "#model/contract/protect/standby.ts";
import { installable, type PackageFacts } from "#model/standby/choose-packages.ts";
import type { LocalState } from "#model/standby/compare-manifest.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { servicesOf } from "./package-evidence.ts";
import { type PackageIndex, readPackages } from "./package-index.ts";
import { linesOf, query } from "./tools.ts";

const STATUS = "/var/lib/dpkg/status";
const FIELDS = ["Package", "Section", "Pre-Depends", "Depends", "Recommends", "Provides"];
/** dpkg-query(1): a path is in no package. */
const NOT_FOUND = 1;

export const hasApt = (): boolean => existsSync(STATUS) && existsSync("/usr/bin/apt-get");

/** Changes with every package transaction. */
export const packageStamp = async (): Promise<number> =>
  (await stat(STATUS).catch(() => null))?.mtimeMs ?? 0;

const namesIn = (relations: string): string[] =>
  relations.split(/[,|]/u).flatMap((relation) => /[^\s:(]+/u.exec(relation) ?? []);

export async function readPackageFacts(index: PackageIndex): Promise<PackageFacts[]> {
  if (!hasApt()) return [];
  const format = `${FIELDS.map((field) => `\${${field}}`).join("\t")}\n`;
  const states = readOrEmpty("/var/lib/apt/extended_states").matchAll(
    /^Package: (\S+)\n.*\nAuto-Installed: 1/gmu,
  );
  const automatic = new Set([...states].map(([, name]) => name));
  const installed = new Map(index.packages.map((one) => [one.name, one]));
  return linesOf(await query("dpkg-query", ["-W", "-f", format])).flatMap((line) => {
    const [name = "", section = "", before = "", depends = "", recommends = "", provides = ""] =
      line.split("\t");
    const found = installed.get(name);
    if (found === undefined) return [];
    return {
      ...{ name, section, version: found.version, isManual: !automatic.has(name) },
      hasService:
        servicesOf(found).length > 0 || found.files.some((path) => path.startsWith("/etc/init.d/")),
      depends: namesIn(`${before},${depends}`),
      recommends: namesIn(recommends),
      provides: namesIn(provides),
    };
  });
}

/** The packages of each path that is in one. */
export async function findOwners(paths: readonly string[]): Promise<Map<string, string[]>> {
  if (paths.length === 0 || !hasApt()) return new Map();
  // A package may list a file of /usr/lib in /lib.
  const patterns = paths
    .flatMap((path) => [path, path.replace(/^\/usr(?=\/lib)/u, "")])
    .map((path) => path.replace(/[*?[\\]/gu, "\\$&"));
  const output = await query("dpkg-query", ["--search", "--", ...new Set(patterns)], [NOT_FOUND]);
  return new Map(
    [...output.matchAll(/^(?!diversion )(.*?): (\/.*)$/gmu)].map(([, names = "", path = ""]) => [
      path.replace(/^\/lib/u, "/usr/lib"),
      namesIn(names),
    ]),
  );
}

const isOlder = async (version: string, other: string): Promise<boolean> =>
  (await runProgram("dpkg", ["--compare-versions", version, "lt", other], { timeout: 5_000 }))
    .error === null;

/** A later version counts as present, so that nothing undoes an upgrade. */
export async function lackingPackages(
  packages: readonly NeededPackage[],
): Promise<LocalState["packages"]> {
  const versions = new Map(
    (await readPackages("versions")).packages.map(({ name, version }) => [name, version]),
  );
  const lacking: LocalState["packages"][number][] = [];
  for (const one of installable(packages, new Set(versions.keys()))) {
    const installed = versions.get(one.name);
    const mayBeOlder = one.role === "pinned" && installed !== one.version;
    if (installed === undefined || (mayBeOlder && (await isOlder(installed, one.version))))
      lacking.push({ ...one, installed });
  }
  return lacking;
}
