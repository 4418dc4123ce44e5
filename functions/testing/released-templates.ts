/** The files of earlier releases, from the Git history. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { entriesSync } from "tar";
import type { ModuleTemplate } from "#model/contract/cluster/drafts.ts";
import { PARTS_FOLDER } from "#model/module-file/application-users.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import { Templates } from "#model/module-file/templates.ts";

const cwd = join(import.meta.dirname, "../..");
export const HAS_HISTORY: boolean =
  spawnSync("git", ["cat-file", "-e", "821a264"], { cwd }).status === 0;

const known = new Map<string, Templates>();

export function releasedTemplates(commit: string): Templates {
  const templates = known.get(commit) ?? readTemplates(commit);
  known.set(commit, templates);
  return templates;
}

function readTemplates(commit: string): Templates {
  const files = new Map<string, string>();
  const archive = execFileSync("git", ["archive", `${commit}:modules`], { cwd });
  for (const entry of entriesSync(archive)) {
    if (entry.size > 0) files.set(entry.path, entry.text());
  }
  // Later releases have added these files to a module.
  const isUsed = (path: string): boolean =>
    path.startsWith(PARTS_FOLDER)
      ? /KNOWN_PARTS/u.test(files.get("mirror/conf/userconfig.xml") ?? "")
      : path !== "bin/startcheck" || /startcheck/u.test(files.get("units.sh") ?? "");
  return new (class extends Templates {
    override files(template: ModuleTemplate): ModuleFiles {
      const { name } = template;
      // A machine has had scripts of its own, as every other template has.
      const scripts = [...files]
        .filter(([path]) => path.startsWith("machine/bin/"))
        .map(([path, text]) => ({
          path: path.replace("machine/", ""),
          mode: 0o755 as const,
          bytes: Buffer.from(text),
        }));
      if (name !== "machine" || scripts.length === 0)
        return super.files(template).filter(({ path }) => isUsed(path));
      const common = super.files({ ...template, name: "redis" });
      return [
        ...super.files(template).filter(({ path }) => path.startsWith("conf/")),
        ...common.filter(({ path }) => /^bin\/(?:units\.sh|\w+)$/u.test(path)),
        ...scripts,
      ];
    }
  })((path) => files.get(path));
}
