/** Runs ShellCheck on the checkout's shell scripts, as part of `npm run check`. */

import { spawnSync } from "node:child_process";
import { globSync, readFileSync, statSync } from "node:fs";
import { extname, join } from "node:path";
import { hasShellCheck, SHELLCHECK } from "./setup/shellcheck.ts";

const ROOT = join(import.meta.dirname, "..");
const GENERATED = ["**/node_modules", "**/dist", "**/cdk.out"];
/**
 * Scripts of release 0.5.0 that have findings. Add none. Even a comment changes the digest of a
 * module's template, or the user data of a VM.
 */
const UNCHECKED = [
  "command/cloud/install/{apache,common,mariadb,nginx,postgresql,redis}.sh",
  "demo/modules/postgresql/bin/{start,stop}_prim",
  "infra/cluster/first-boot.sh",
  "infra/terraform/{first-start,local-endpoints}.sh",
  "modules/{apache,mariadb,mirror,nginx,podman,postgresql,qemu,redis,sqlserver}/bin/application.sh",
  "modules/qemu/bin/checker.sh",
  "modules/units.sh",
  "packaging/agent/system/usr/lib/mirrorfarm/patch-machine",
  "packaging/agent/system/usr/lib/mirrorfarm/patch-node",
  "packaging/agent/system/usr/lib/mirrorfarm/upgrade-functions",
  "test/bench/replication/programs/applications.sh",
  "test/system/platforms/cloud-image.sh",
];

function isScript(path: string): boolean {
  if (extname(path) !== "") return extname(path) === ".sh";
  const file = join(ROOT, path);
  const isFile = statSync(file, { throwIfNoEntry: false })?.isFile() === true;
  return isFile && /^#!.*\b(?:ba)?sh\b/.test(readFileSync(file, "latin1"));
}

const scripts = globSync("**", { cwd: ROOT, exclude: [...GENERATED, ...UNCHECKED] }).filter(
  isScript,
);
if (hasShellCheck()) {
  const args = ["--external-sources", ...scripts];
  process.exitCode = spawnSync(SHELLCHECK, args, { cwd: ROOT, stdio: "inherit" }).status ?? 1;
} else {
  process.stdout.write(`NOT RUN: ShellCheck of ${scripts.length} scripts (needs shellcheck)\n`);
}
