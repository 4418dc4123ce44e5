import { join } from "node:path";
import { machineDirectory } from "#model/machine/machine-status.ts";

/** The program that the template's scripts and a machine's unit run. */
export const RUNTIME = join(import.meta.dirname, "runtime/runtime-main.ts");

export const runtimeCommand = (moduleId: string, ...action: readonly string[]): string[] => [
  ...["env", `SAFEMODULE=${moduleId}`, process.execPath, RUNTIME],
  ...action,
];

/** A machine's files on its node. They are in memory. */
export function pathsOf(
  moduleId: string,
): Record<
  "folder" | "cgroup" | "device" | "status" | "root" | "shared" | "plan" | "router" | "network",
  string
> {
  const folder = machineDirectory(moduleId);
  return {
    folder,
    /** These two name the unit's cgroup and the loop device of the current boot. */
    cgroup: `${folder}/cgroup`,
    device: `${folder}/device`,
    status: `${folder}/status`,
    /** Mounted only in the unit's namespace. */
    root: `${folder}/root`,
    /** The machine has this folder as /run/node/boot. */
    shared: `${folder}/shared`,
    /** The router's plan, once the router is complete. */
    plan: `${folder}/network.json`,
    /** The network namespaces of the router and the machine. */
    router: `${folder}/router.ns`,
    network: `${folder}/machine.ns`,
  };
}
