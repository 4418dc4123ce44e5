/** Runs the AWS CDK CLI, on the control plane's app or on a cluster's project. */
import { existsSync, renameSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, dirname, join } from "node:path";
import { runInForeground } from "../../command/launch.ts";
import manifest from "../../package.json" with { type: "json" };
import { withStaging, writeFile } from "../../packaging/agent/files.ts";
import { cacheFolder, runNpm } from "../../packaging/agent/npm.ts";

const CDK_PACKAGES = ["aws-cdk", "aws-cdk-lib", "constructs"] as const;
const CDK_CLI = "aws-cdk/bin/cdk";

function prepend(variable: string, folder: string): void {
  process.env[variable] = [folder, process.env[variable]].filter(Boolean).join(delimiter);
}

/** The CDK takes 250 MB, so it is no dependency: use the project's, or install it on first use. */
function findOrInstallCdk(): string {
  try {
    const require = createRequire(import.meta.url);
    const cli = require.resolve(CDK_CLI);
    prepend("NODE_PATH", join(require.resolve("aws-cdk-lib"), "../.."));
    return cli;
  } catch {
    const modules = join(installCdk(), "node_modules");
    prepend("NODE_PATH", modules);
    return join(modules, CDK_CLI);
  }
}

function installCdk(): string {
  const packages = CDK_PACKAGES.map((name) => `${name}@${manifest.devDependencies[name]}`);
  const folder = join(cacheFolder(), packages.join("_"));
  if (existsSync(folder)) return folder;
  process.stderr.write(`Installing the AWS CDK in ${folder}\n`);
  withStaging(cacheFolder(), (staging) => {
    runNpm(["install", "--prefix", ".", "--no-audit", "--no-fund", ...packages], staging);
    if (!existsSync(folder)) renameSync(staging, folder);
  });
  return folder;
}

/** Lets a project without `node_modules` require `mirrorfarm/cdk`. */
export function provideConstructs(library: string, scratch: string): void {
  writeFile(
    join(scratch, "mirrorfarm/cdk.js"),
    `module.exports = require(${JSON.stringify(library)});`,
  );
  prepend("NODE_PATH", scratch);
}

/** If the CDK fails, calls `onFailure` and exits with the CDK's status. */
export async function runCdk(
  action: string,
  args: readonly string[],
  onFailure?: () => Promise<void>,
): Promise<void> {
  process.env["CDK_DISABLE_CLI_TELEMETRY"] ??= "true";
  // The CDK CLI strips the outer quotes from an --app command that starts with a quoted path.
  prepend("PATH", dirname(process.execPath));
  await runInForeground(process.execPath, [
    findOrInstallCdk(),
    action,
    "--no-notices",
    "--no-version-reporting",
    ...args,
  ]);
  if (process.exitCode === 0) return;
  await onFailure?.();
  process.exit();
}
