import { readlinkSync } from "node:fs";
import { join } from "node:path";
import type { Mount } from "../../platform/proc/mounts.ts";
import { isVisible, MOUNT_TYPE } from "./mount-table.ts";

/** The kernel's limit (path_resolution(7)); opening the result then fails with ELOOP. */
const SYMLINKS_MAX = 40;

/**
 * Resolves the symlinks in an absolute path. Unlike realpath(3), it never enters one of our mounts,
 * which may be dead or not served yet, and it accepts missing components. It follows any account's
 * links, so the result is only a name to compare: open the directory through safe-path.ts.
 */
export function resolveDirectory(directory: string, table: readonly Mount[]): string {
  const own = table.filter((mount) => mount.type === MOUNT_TYPE && isVisible(table, mount));
  const remaining = directory.split("/");
  let resolved = "/";
  let symlinks = 0;
  for (let name = remaining.shift(); name !== undefined; name = remaining.shift()) {
    const next = join(resolved, name);
    if (own.some(({ path }) => path === next)) return join(next, ...remaining);
    const target = symlinks < SYMLINKS_MAX ? symlinkTarget(next) : null;
    if (target === null) {
      resolved = next;
      continue;
    }
    symlinks += 1;
    remaining.unshift(...target.split("/"));
    if (target.startsWith("/")) resolved = "/";
  }
  return resolved;
}

function symlinkTarget(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    return null;
  }
}
