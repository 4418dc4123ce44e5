/** The part of an installation that all architectures and package formats share. */
import { cpSync, existsSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { bashCompletion, zshCompletion } from "../command/help/completion-scripts.ts";
import manifest from "../package.json" with { type: "json" };
import { normalizeModes, writeFile } from "./agent/files.ts";
import { bundlePrograms } from "./bundle.ts";
import { bundleClient, CLIENT_ENTRIES } from "./client.ts";
import { buildConsole } from "./console.ts";
import { addDocs } from "./docs.ts";
import { thirdPartyLicenses } from "./licenses.ts";
import { describeCommands, manPage } from "./manual.ts";
import { findEntryPoints, findFiles, isDataFile, productFiles, ROOT } from "./sources.ts";

/** Entry points that only launchers and units name. */
const NAMED_OUTSIDE = [
  "command/main.ts",
  "node-agent/cli/cli-main.ts",
  "node-agent/cli/windows/install-main.ts",
];
const CODE_FOLDERS = ["command", "functions", "model", "node-agent", "demo"];
const DATA_FILES = [
  "LICENSE",
  "console/dist/**",
  "modules/**",
  "safekit",
  // For `mirrorfarm cluster create --cloud`.
  "cdk.json",
  "infra/terraform/{,azure/,gcp/}*.{tf,tftpl,sh}",
  // For `mirrorfarm demo --cloud`.
  "demo/cloud-emulator/{aws,azure,gcp}/fixtures/*",
];

export async function buildProgram(folder: string): Promise<void> {
  if (!existsSync(join(ROOT, "console/dist/index.html"))) buildConsole();
  const sources = [...productFiles(...CODE_FOLDERS), "infra/deploy-main.ts"];
  const entries = [...new Set([...NAMED_OUTSIDE, ...findEntryPoints(sources)])];
  const programs = entries.filter((path) => !CLIENT_ENTRIES.includes(path));
  const inputs = (
    await Promise.all([bundlePrograms(programs, folder), bundleClient(folder)])
  ).flat();
  for (const path of [...sources.filter(isDataFile), ...findFiles(...DATA_FILES)]) {
    if (!path.endsWith(".test.ts")) cpSync(join(ROOT, path), join(folder, path));
  }
  // The systemd units name the .ts paths, so each gets a stub that imports its bundle.
  for (const path of entries.filter((path) => path.startsWith("node-agent/"))) {
    writeFile(join(folder, path), `import "./${basename(path, ".ts")}.js";\n`);
  }
  const { name, version, type, imports } = manifest;
  writeFile(join(folder, "package.json"), JSON.stringify({ name, version, type, imports }));
  writeFile(join(folder, "licenses/bundled.txt"), thirdPartyLicenses(inputs));
  addSystemFiles(folder);
  addHelp(folder);
  addDocs(folder);
  normalizeModes(folder);
}

/** Files below `system/` are installed at the same path below `/`. */
function addSystemFiles(folder: string): void {
  const source = "packaging/agent/";
  for (const path of findFiles(`${source}{install,*.service,system/**}`)) {
    cpSync(join(ROOT, path), join(folder, path.slice(source.length)));
  }
  cpSync(
    join(ROOT, "functions/access/nodes/package-functions.sh"),
    join(folder, "system/usr/lib/mirrorfarm/package-functions"),
  );
  for (const path of ["bin/mirrorfarm", "libexec/check-guard"]) {
    cpSync(join(ROOT, "packaging/scripts", basename(path)), join(folder, path));
  }
}

function addHelp(folder: string): void {
  const commands = describeCommands(folder);
  const share = join(folder, "system/usr/share");
  writeFile(join(folder, "command/help.txt"), commands[0]?.text ?? "");
  // That bundle is a copy of the whole client, and `--help` prints help.txt instead of running it.
  rmSync(join(folder, "command/help-main.js"));
  writeFile(join(share, "man/man1/mirrorfarm.1.gz"), gzipSync(manPage(commands), { level: 9 }));
  writeFile(join(share, "bash-completion/completions/mirrorfarm"), bashCompletion(commands));
  writeFile(join(share, "zsh/site-functions/_mirrorfarm"), zshCompletion(commands));
}
