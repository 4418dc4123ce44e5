/** Detects changes to the mounts of a running module that let writes bypass replication. */

import type { Mount } from "../../platform/proc/mounts.ts";
import {
  coveredLocation,
  findOwnMount,
  MOUNT_TYPE,
  uncoveredPaths,
  visibleMountAt,
} from "./mount-table.ts";
import { resolveDirectory } from "./resolve-directory.ts";

/** `aliasMount`: the directory is replicated, but this mount offers a second path to its files. */
export type MountProblem = { readonly text: string; readonly aliasMount?: string };

/** The worst problem of directories that should be mounted; null if there is none. */
export function findMountProblem(
  table: readonly Mount[],
  directories: readonly string[],
): MountProblem | null {
  const problems = directories.flatMap((directory) => problemOf(table, directory) ?? []);
  return problems.find(({ aliasMount }) => aliasMount === undefined) ?? problems[0] ?? null;
}

function problemOf(table: readonly Mount[], directory: string): MountProblem | null {
  const own = findOwnMount(table, directory);
  const path = own?.path === directory ? directory : resolveDirectory(directory, table);
  const visible = visibleMountAt(table, path);
  if (visible?.type !== MOUNT_TYPE) {
    return { text: `writes to ${directory} are not replicated: ${causeOf(own, path)}` };
  }
  const location = coveredLocation(table, visible);
  const [alias] = location === null ? [] : uncoveredPaths(table, location);
  if (alias === undefined) return null;
  return {
    text: `${alias.path} bypasses the mount on ${directory}: writes there are not replicated`,
    aliasMount: alias.mount.path,
  };
}

function causeOf(own: Mount | null, path: string): string {
  if (own === null) return "another program unmounted the replicating file system";
  if (own.path !== path) return `the path now resolves to ${path} instead of ${own.path}`;
  return "another file system was mounted over the directory";
}
