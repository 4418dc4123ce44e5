/** A release's sources with the dependencies of its own lockfile. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder } from "../../packaging/agent/npm.ts";
import { must } from "../lab/command.ts";
import { RELEASES, type Version } from "./last-release.ts";

const ROOT = join(import.meta.dirname, "../..");
const INSTALL = join(import.meta.dirname, "install-dependencies.sh");
const UNPACK_MS_MAX = 120_000;
/** Includes the wait for another job's installation. */
export const INSTALL_MS_MAX = 600_000;

/**
 * Unpacks the release into `folder`: all of it, or those of `paths` that it has. `node_modules`
 * links to a cached installation. Other tests share it, so never run npm in `folder`.
 */
export async function checkOutRelease(
  version: Version,
  folder: string,
  paths: readonly string[] = [],
): Promise<void> {
  const modules = await installDependencies(version);
  mkdirSync(folder, { recursive: true });
  const unpack = `git -C "$0" archive $1 $(git -C "$0" ls-tree --name-only $1 "\${@:3}") | tar -xC "$2"`;
  await must("bash", ["-o", "pipefail", "-c", unpack, ROOT, RELEASES[version], folder, ...paths], {
    limitMs: UNPACK_MS_MAX,
  });
  rmSync(join(folder, "node_modules"), { force: true });
  symlinkSync(modules, join(folder, "node_modules"));
}

/** Returns the cached `node_modules`. A hook can call this early, to spare a test's time limit. */
export async function installDependencies(version: Version): Promise<string> {
  const commit = RELEASES[version];
  const lockfile = await must("git", ["-C", ROOT, "show", `${commit}:package-lock.json`]);
  // The root entry has the release's version, and would make every hash unique.
  const packages = JSON.stringify({ ...JSON.parse(lockfile).packages, "": undefined });
  const hash = createHash("sha256").update(packages).digest("hex").slice(0, 16);
  const target = join(cacheFolder(), `release-dependencies-${hash}-${process.arch}`);
  if (!existsSync(target)) {
    // timeout(1) also ends npm, whereas `limitMs` would end only the shell.
    const limit = ["--verbose", "--kill-after=10", String(INSTALL_MS_MAX / 1000)];
    await must("timeout", [...limit, "sh", INSTALL, ROOT, commit, target], {
      limitMs: 2 * INSTALL_MS_MAX,
    });
  }
  return join(target, "node_modules");
}
