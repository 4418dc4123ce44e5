/** The installed packages of dpkg or rpm, with the files that matter to an inspection. */
import { existsSync } from "node:fs";
import { linesOf, query } from "./tools.ts";

export type InstalledPackage = {
  readonly name: string;
  readonly version: string;
  readonly source: string;
  readonly files: string[];
};

/** Both print a line `STATUS NAME VERSION SOURCE` for each package, then its files, indented. */
const DPKG = (files: string): string =>
  `dpkg-query -W -f '\${db:Status-Status} \${Package} \${Version} \${source:Package}\\n${files}'`;
const RPM = (files: string): string =>
  `rpm -qa --qf 'installed %{NAME} %{VERSION}-%{RELEASE} %{SOURCERPM}\\n${files}'`;
/** Drops nine tenths of the list before it reaches the agent's memory. */
const FILTER = String.raw`grep -aE '^[a-z]|^ /(etc|var|srv|opt)/|/(s?bin|libexec|systemd/system)/|\.so[.0-9]*$|^ (/usr)?/lib(64)?/[^/]+/[^/.]+$'`;

/** Packages list /bin and /lib, but the kernel reports the merged /usr. */
const merged = (path: string): string => path.replace(/^\/(?=(?:s?bin|lib(?:64)?)\/)/u, "/usr/");

export class PackageIndex {
  readonly packages: InstalledPackage[] = [];
  readonly #owners = new Map<string, InstalledPackage[]>();

  constructor(listing: string) {
    let current: InstalledPackage | undefined;
    for (const line of linesOf(listing)) {
      if (line.startsWith(" ")) {
        if (current === undefined) continue;
        const path = merged(line.slice(1));
        current.files.push(path);
        const owners = this.#owners.get(path);
        if (owners === undefined) this.#owners.set(path, [current]);
        else owners.push(current);
        continue;
      }
      const [status = "", name = "", version = "", source = ""] = line.split(" ");
      const stem = source.replace(/-[^-]+-[^-]+\.(?:no)?src\.rpm$/u, "");
      const isInstalled = !["not-installed", "config-files"].includes(status);
      current = isInstalled ? { name, version, source: stem, files: [] } : undefined;
      if (current !== undefined) this.packages.push(current);
    }
  }

  ownersOf(path: string): readonly InstalledPackage[] {
    return this.#owners.get(merged(path)) ?? [];
  }
}

async function listPackages(hasFiles: boolean, filter: string): Promise<string> {
  const isDebian = existsSync("/var/lib/dpkg/status");
  if (!isDebian && !existsSync("/usr/bin/rpm")) return "";
  const list = isDebian
    ? DPKG(hasFiles ? `\${db-fsys:Files}` : "")
    : RPM(hasFiles ? "[ %{FILENAMES}\\n]" : "");
  return await query("sh", ["-c", `${list} | LC_ALL=C ${filter}`]);
}

/** Empty on a system with neither package manager. */
export const readPackages = async (detail: "files" | "versions"): Promise<PackageIndex> =>
  new PackageIndex(await listPackages(detail === "files", FILTER));

/** Every path that a package owns, except for the kernel's many sources and modules. */
export async function readPackagedPaths(): Promise<Set<string>> {
  const listing = await listPackages(true, "grep -avE '^ (/usr/src/linux|(/usr)?/lib/modules/)'");
  return new Set(
    linesOf(listing).flatMap((line) => (line.startsWith(" ") ? merged(line.slice(1)) : [])),
  );
}
