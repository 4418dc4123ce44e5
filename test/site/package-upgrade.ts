/** An upgrade by hand, from the last release's package to the one under test. */
import { globSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { agentProcessId } from "../lab/agent-process.ts";
import { must, waitFor } from "../lab/command.ts";
import { LAST_VERSION } from "../setup/last-release.ts";
import { checkOutRelease } from "../setup/release-checkout.ts";
import { buildShared } from "../setup/shared-builds.ts";
import { QUICK_SYNTHESIS } from "../setup/synthesized-stack.ts";
import type { Release, Site } from "./site.ts";

/** The last release's package, which is otherwise built from the Git history. */
export const PREVIOUS_DEB: string | undefined = process.env["PREVIOUS_DEB"];
const BUILD_MS_MAX = 240_000;
const RELOAD_MS_MAX = 90_000;
const POLL_MS = 200;

function inRelease(folder: string, name: string, script: string): Promise<string> {
  return buildShared(folder, `release-${name}`, async (staging) => {
    const sources = await buildShared(folder, "release", unpackRelease);
    await must("sh", ["-ec", `cd "$0"; ${script}`, sources, process.execPath, staging], {
      limitMs: BUILD_MS_MAX,
      environment: QUICK_SYNTHESIS,
    });
  });
}

async function unpackRelease(folder: string): Promise<void> {
  await checkOutRelease(LAST_VERSION, folder);
  const script = `cd "$0"; "$1" node_modules/vite/bin/vite.js build console --logLevel warn`;
  await must("sh", ["-ec", script, folder, process.execPath], { limitMs: BUILD_MS_MAX });
}

/** Builds the last release from the Git history. */
export async function lastRelease(folder: string): Promise<Release> {
  // Not `npm run package`, whose setup would empty the shared node_modules through the link.
  const pack = `"$1" packaging/main.ts --format deb --arch ${process.arch} --output "$2"`;
  return {
    deb: PREVIOUS_DEB ?? globSync(join(await inRelease(folder, "deb", pack), "*.deb")).join(),
    stack: () => inRelease(folder, "stack", `CDK_OUTDIR="$2" "$1" infra/app.ts`),
  };
}

/** Installs a cluster of the last release on the booted machines, by default with all nodes. */
export async function installLastRelease(site: Site, members?: string[]): Promise<void> {
  const release = await lastRelease(site.lab.folder);
  // Builds the new release now, because a build would disturb the running cluster.
  await (site.isSelfHosted ? site.packageUnderTest() : site.stackUnderTest());
  await site.installCluster(members, release);
}

async function upgradePackage(site: Site, machine: string): Promise<void> {
  const before = await site.on(machine, "rm /tmp/mirrorfarm_*.deb; mirrorfarm --version");
  await site.installPackage(machine);
  const after = await site.on(machine, "mirrorfarm --version");
  if (before !== LAST_VERSION || after !== manifest.version)
    throw new Error(`${machine} was upgraded from ${before} to ${after}`);
}

export async function upgradeControlPlane(site: Site): Promise<void> {
  await upgradePackage(site, "control");
  await site.installControlPlane();
}

export const upgradeNode = (site: Site, node: string): Promise<void> =>
  replaceAgent(site, node, () => upgradePackage(site, node));

/** Resolves when the node has a new agent, and fresh reports show all modules as Protected. */
export async function replaceAgent(
  site: Site,
  node: string,
  replace: () => Promise<unknown>,
): Promise<void> {
  const previous = agentProcessId(site.machine(node));
  await replace();
  const isReplaced = (): boolean => (agentProcessId(site.machine(node)) ?? previous) !== previous;
  await waitFor(`a new agent on ${node}`, isReplaced, RELOAD_MS_MAX, POLL_MS);
  const sinceMs = Date.now();
  for (const { id } of (await site.snapshot()).modules) {
    await site.waitForView(
      id,
      ({ health, nodes }) =>
        health === "Protected" && nodes.every(({ receivedAtMs }) => (receivedAtMs ?? 0) > sinceMs),
    );
  }
}
