import type { PackageDatabase } from "./package-database.ts";
import { linesOf, query } from "./tools.ts";

const RELATIONS = "%{NAME}\t[%{REQUIRENAME} ]\t[%{RECOMMENDNAME} ]\t[%{PROVIDENAME} ]\n";
/** RPM has no sections. These concern the machine, and a key is no package. */
const OF_THE_MACHINE = /^(?:kernel|kmod|grub2|shim|dracut|gpg-pubkey)\b|-firmware$/u;
const VERSION = /^[\w.+~^-]+$/u;
/** The exit code of a query counts the paths that are in no package. */
const ANY_COUNT = Array.from({ length: 255 }, (_, index) => index + 1);

const wordsOf = (text: string): string[] => text.split(/\s+/u).filter((word) => word !== "");

export const RPM: PackageDatabase = {
  installer: "dnf",
  files: ["/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages"],

  async readRelations() {
    const [relations, chosen] = await Promise.all([
      query("rpm", ["-qa", "--qf", RELATIONS]),
      query("dnf", ["-q", "--disablerepo=*", "repoquery", "--userinstalled", "--qf", "%{name}\n"]),
    ]);
    const manual = new Set(wordsOf(chosen));
    return linesOf(relations).map((line) => {
      const [name = "", depends = "", recommends = "", provides = ""] = line.split("\t");
      return {
        name,
        section: OF_THE_MACHINE.test(name) ? "kernel" : "",
        isManual: manual.has(name),
        depends: wordsOf(depends),
        recommends: wordsOf(recommends),
        provides: wordsOf(provides),
      };
    });
  },

  /** The first query does not say which path each package is for. */
  async findOwners(paths) {
    const found = await query("rpm", ["-qf", "--qf", "%{NAME}\n", "--", ...paths], ANY_COUNT);
    const names = new Set(linesOf(found).filter((line) => !line.includes(" ")));
    const [owners, wanted] = [new Map<string, string[]>(), new Set(paths)];
    if (names.size === 0) return owners;
    const files = await query("rpm", ["-q", "--qf", "[%{=NAME} %{FILENAMES}\n]", "--", ...names]);
    for (const [, name = "", listed = ""] of files.matchAll(/^(\S+) (\/.*)$/gmu)) {
      const path = listed.replace(/^\/lib/u, "/usr/lib");
      if (wanted.has(path)) owners.set(path, [...(owners.get(path) ?? []), name]);
    }
    return owners;
  },

  async isOlder(version, other) {
    if (!VERSION.test(version) || !VERSION.test(other)) return false;
    const comparison = `%{lua:print(rpm.vercmp("${version}", "${other}"))}`;
    return (await query("rpm", ["--eval", comparison])).trim() === "-1";
  },
};
