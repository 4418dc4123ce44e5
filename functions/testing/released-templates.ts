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
      return super.files(template).filter(({ path }) => isUsed(path));
    }
  })((path) => files.get(path));
}
