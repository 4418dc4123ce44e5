/** npm's `prepare` script, run for `npm pack` and for an install from git, also in a fresh clone. */
import { execSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, realpathSync, unlinkSync } from "node:fs";
import { basename, join } from "node:path";

/** Writes to stderr, because `npm pack` uses stdout. */
const run = (command) => execSync(command, { stdio: ["ignore", 2, 2] });

/**
 * During a global install from git, npm replaces the target folder and its dependencies with a link
 * to the temporary clone, which it then deletes. Restore the folder before npm unpacks into it.
 */
function repairGlobalGitInstall() {
  const clone = process.cwd();
  if (process.env.npm_config_global !== "true" || !basename(clone).startsWith("git-clone")) return;
  const { name, packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
  const library = process.platform === "win32" ? "" : "lib";
  const target = join(process.env.npm_config_global_prefix ?? "", library, "node_modules", name);
  if (!existsSync(target) || realpathSync(target) !== clone) return;
  unlinkSync(target);
  for (const [path, { dev, devOptional }] of Object.entries(packages)) {
    if (!dev && !devOptional && existsSync(path))
      cpSync(path, join(target, path), { recursive: true });
  }
}

// Installing the dependencies needs no build: a checkout runs from its sources, and an install
// from git (by npm's fetcher, pacote) runs this script again before it packs the clone.
const { INIT_CWD, npm_command, _PACOTE_NO_PREPARE_ } = process.env;
const installsDependencies =
  INIT_CWD === process.cwd() && (npm_command === "ci" || _PACOTE_NO_PREPARE_);

if (!installsDependencies) {
  if (!existsSync("node_modules/esbuild")) {
    // The flags override settings inherited from the calling npm.
    run(
      "npm ci --ignore-scripts --no-audit --global=false --dry-run=false --prefix . --include=dev --include=optional",
    );
  }
  run("node packaging/npm-main.ts");
  repairGlobalGitInstall();
}
