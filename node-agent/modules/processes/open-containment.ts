import { hash } from "node:crypto";
import { resolve } from "node:path";
import { type CgroupFiles, ownCgroupDirectory } from "../../platform/proc/cgroups.ts";
import { openCgroup } from "./cgroup.ts";
import type { Containment } from "./containment.ts";
import { openMarkedProcesses } from "./marked-processes.ts";

/** The `instance` of a playground's node, because every playground has the same node names. */
export const playgroundInstance = (stateDirectory: string): string =>
  `playground-${hash("sha256", resolve(stateDirectory)).slice(0, 12)}`;

/**
 * Opens a cgroup, or falls back to marked processes. `instance` names the node, so that several
 * agents on one kernel, as in the playground, never see each other's processes.
 */
export function openContainment(
  files: CgroupFiles,
  instance: string,
  moduleId: string,
): Containment {
  const base = ownCgroupDirectory(files);
  if (base === null) {
    return openMarkedProcesses(instance, moduleId, "no cgroup v2 hierarchy is mounted");
  }
  const opened = openCgroup(base, instance, moduleId);
  return opened.ok ? opened.value : openMarkedProcesses(instance, moduleId, opened.error);
}
