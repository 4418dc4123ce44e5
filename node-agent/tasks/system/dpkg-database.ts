import { runToEnd } from "../../platform/exec-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import type { PackageDatabase } from "./package-database.ts";
import { linesOf, query } from "./tools.ts";

const FIELDS = ["Package", "Section", "Pre-Depends", "Depends", "Recommends", "Provides"];
/** dpkg-query(1): a path is in no package. */
const NOT_FOUND = 1;

const namesIn = (relations: string): string[] =>
  relations.split(/[,|]/u).flatMap((relation) => /[^\s:(]+/u.exec(relation) ?? []);

export const DPKG: PackageDatabase = {
  installer: "apt-get",
  files: ["/var/lib/dpkg/status"],

  async readRelations() {
    const format = `${FIELDS.map((field) => `\${${field}}`).join("\t")}\n`;
    const states = readOrEmpty("/var/lib/apt/extended_states").matchAll(
      /^Package: (\S+)\n.*\nAuto-Installed: 1/gmu,
    );
    const automatic = new Set([...states].map(([, name]) => name));
    return linesOf(await query("dpkg-query", ["-W", "-f", format])).map((line) => {
      const [name = "", section = "", before = "", depends = "", recommends = "", provides = ""] =
        line.split("\t");
      return {
        name,
        section,
        isManual: !automatic.has(name),
        depends: namesIn(`${before},${depends}`),
        recommends: namesIn(recommends),
        provides: namesIn(provides),
      };
    });
  },

  async findOwners(paths) {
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
  },

  isOlder: async (version, other) =>
    (await runToEnd("dpkg", ["--compare-versions", version, "lt", other])).error === null,
};
