/** Detects changes to the mounts of a running module that let writes bypass replication. */
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { Mount } from "../../platform/proc/mounts.ts";
import {
  coveredLocation,
  findOwnMount,
  MOUNT_BYPASSED,
  MOUNT_TYPE,
  uncoveredPaths,
  visibleMountAt,
} from "./mount-table.ts";
import { resolveDirectory } from "./resolve-directory.ts";

/** The worst problem of directories that should be mounted; null if there is none. */
export function findMountProblem(
  table: readonly Mount[],
  directories: readonly string[],
): NodeProblem | null {
  const problems = directories.flatMap((directory) => problemOf(table, directory) ?? []);
  return problems.find(({ impact }) => impact !== "none") ?? problems[0] ?? null;
}

function problemOf(table: readonly Mount[], directory: string): NodeProblem | null {
  const own = findOwnMount(table, directory);
  const path = own?.path === directory ? directory : resolveDirectory(directory, table);
  const visible = visibleMountAt(table, path);
  if (visible?.type !== MOUNT_TYPE) {
    return {
      code: MOUNT_BYPASSED,
      impact: "failover",
      text: `writes to ${directory} are not replicated: ${causeOf(own, path)}`,
      remedy: "undo the change, or stop and start the module on this node",
    };
  }
  const location = coveredLocation(table, visible);
  const [alias] = location === null ? [] : uncoveredPaths(table, location);
  if (alias === undefined) return null;
  return {
    code: MOUNT_BYPASSED,
    impact: "none",
    text: `${alias.path} bypasses the mount on ${directory}: writes there are not replicated`,
    remedy: `unmount ${alias.mount.path}, or mount it with --rbind or read-only`,
  };
}

function causeOf(own: Mount | null, path: string): string {
  if (own === null) return "another program unmounted the replicating file system";
  if (own.path !== path) return `the path now resolves to ${path} instead of ${own.path}`;
  return "another file system was mounted over the directory";
}
