/** The scripts that a machine runs before its systemd. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { DIVERTED_PROGRAMS } from "#model/machine/boot-programs.ts";

/** By their paths in `folder`. A trim would free the space of a disk that no module reserves. */
export function initFiles(
  folder: string,
  { isReplicated }: { readonly isReplicated: boolean },
): Record<string, string> {
  const names = ["init.sh", "init-boot-programs.sh", ...(isReplicated ? ["init-trim.sh"] : [])];
  return Object.fromEntries(
    names.map((name) => [
      `${folder}/${name}`,
      readFileSync(join(import.meta.dirname, name), "utf8").replace(
        "@PROGRAMS@",
        DIVERTED_PROGRAMS.join(" "),
      ),
    ]),
  );
}
