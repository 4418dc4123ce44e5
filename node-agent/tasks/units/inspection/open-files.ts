/** The files that a process holds, as paths of the host. Reads only /proc. */
import { lstat, readlink } from "node:fs/promises";
import { scanDescriptors } from "../../../platform/proc/descriptors.ts";
import { processLink } from "../../../platform/proc/links.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { readMappings } from "../../../platform/proc/process-files.ts";
import { mountViewOf, toHostPath } from "../../system/host-paths.ts";

export type OpenFile = {
  readonly path: string;
  readonly use: "written" | "read" | "program" | "working-directory" | "root";
};

const DESCRIPTORS_MAX = 4_096;
/** The mode of a link in /proc/PID/fd reflects the descriptor's access mode. */
const OWNER_MAY_WRITE = 0o200;

/** Empty if the process has exited. Deleted files are left out. */
export async function openFilesOf(processId: number, host: readonly Mount[]): Promise<OpenFile[]> {
  const view = mountViewOf(processId);
  const files = new Map<string, OpenFile>();
  const add = (link: string, use: OpenFile["use"]): void => {
    if (!link.startsWith("/") || link.endsWith(" (deleted)")) return;
    const path = toHostPath(link, view, host);
    if (path !== null && path !== "/") files.set(`${use} ${path}`, { path, use });
  };
  const target = (name: "exe" | "cwd"): Promise<string> =>
    readlink(processLink(processId, name)).catch(() => "");
  add(await target("exe"), "program");
  add(await target("cwd"), "working-directory");
  add(view.root, "root");
  for await (const { link, target } of scanDescriptors(processId, DESCRIPTORS_MAX)) {
    const stats = target.startsWith("/") && (await lstat(link).catch(() => null));
    if (stats) add(target, stats.mode & OWNER_MAY_WRITE ? "written" : "read");
  }
  for (const { permissions, path } of await readMappings(processId)) {
    add(path, /^.w.s$/u.test(permissions) ? "written" : "read");
  }
  return [...files.values()];
}
