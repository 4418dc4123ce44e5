/** Leaves the unit that boots a machine without Mirrorfarm. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { hooksToPass } from "#model/machine/network/firewall-exceptions.ts";
import { type LastNetwork, standaloneFiles } from "#model/machine/standalone/standalone-files.ts";
import {
  firewallDropIns,
  originalServiceText,
  standaloneOf,
  standaloneUnitText,
  UNIT_FOLDER,
} from "#model/machine/standalone/standalone-unit.ts";
import { syncDirectory, writeFileDurably } from "../../../platform/atomic-file.ts";
import { runProgram, toolOutput } from "../../../platform/exec-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { ownsKernel } from "../../../platform/proc/network-settings.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { RetiredUnits } from "../../retirement/retired-units.ts";
import { initFiles } from "../init/init-files.ts";
import { keepNetworkPackages } from "../machine-packages.ts";
import { forwardingForMachines } from "../network/forwarding.ts";
import { standaloneLinkOf } from "../network/names.ts";
import { filterChains, hasLegacyFirewall } from "../network/node-firewall.ts";

/** By absolute path. */
export async function observeFiles(
  spec: MachineSpec,
  network: LastNetwork,
): Promise<Record<string, string>> {
  const { moduleId } = spec;
  const { plan } = network;
  const { name, folder, unitPath } = standaloneOf(moduleId);
  const hooks = hooksToPass(plan);
  const originals = new RetiredUnits().unitsOf(`${moduleId}.machine`);
  return {
    ...standaloneFiles(spec, {
      ...network,
      link: standaloneLinkOf(moduleId),
      resolvers: readOrEmpty("/etc/resolv.conf"),
      forwarding: forwardingForMachines(plan.lan === null && plan.vip6 !== null),
      chains: await filterChains(hooks),
      legacyHooks: hasLegacyFirewall() ? hooks : [],
      hasKernelModules: existsSync("/lib/modules"),
      ownsKernel: ownsKernel(),
    }),
    ...initFiles(`${folder}/boot`, { isReplicated: false }),
    [`${folder}/run.sh`]: readFileSync(join(import.meta.dirname, "run.sh"), "utf8"),
    ...Object.fromEntries(
      originals.map((unit) => [
        `${UNIT_FOLDER}/${unit}.d/${name}.conf`,
        originalServiceText(moduleId),
      ]),
    ),
    ...firewallDropIns(moduleId),
    [unitPath]: standaloneUnitText(spec),
  };
}

/** Returns the unit, which is enabled but not started; null if the machine was never built. */
export async function writeStandalone(
  spec: MachineSpec,
  network: LastNetwork,
): Promise<string | null> {
  // The agent must not wait for the machine's disk itself.
  if ((await runProgram("test", ["-f", spec.image])).error !== null) return null;
  const { unit, folder } = standaloneOf(spec.moduleId);
  for (const [path, text] of Object.entries(await observeFiles(spec, network))) {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    writeFileDurably(path, text, 0o644);
  }
  await keepNetworkPackages();
  // Covers the new directories and the packages' marks.
  await toolOutput(["sync", "--file-system", folder]);
  await systemctl.output(["enable", unit]);
  syncDirectory(`${UNIT_FOLDER}/multi-user.target.wants`);
  return unit;
}
