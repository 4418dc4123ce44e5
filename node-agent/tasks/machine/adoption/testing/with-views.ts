import { spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IMAGE_VIEW, SOURCE_VIEW } from "../../source/views.ts";

/**
 * Runs a script with empty views, and returns its output. In it, `within FOLDER SCRIPT` changes files,
 * and `step` runs steps-main.ts.
 */
export function withViews(script: string): string {
  const prefix = `SOURCE=${SOURCE_VIEW} IMAGE=${IMAGE_VIEW}; mount -n -t tmpfs tmpfs /run; mkdir -p $SOURCE $IMAGE
    step() { ${process.execPath} ${import.meta.dirname}/steps-main.ts "$@"; }
    within() { (cd $1; sleep 0.05; eval "$2"); }`;
  const args = ["--mount", "bash", "-ec", `${prefix}\n${script}`];
  using folder = mkdtempDisposableSync(join(tmpdir(), "views-"));
  const { stdout, stderr } = spawnSync("unshare", args, { cwd: folder.path, encoding: "utf8" });
  return (stdout + stderr).trim();
}
