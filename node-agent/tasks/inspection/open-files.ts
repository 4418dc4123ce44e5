/** The files that a process holds, as paths of the host. Reads only /proc. */
import { lstat, readdir, readFile, readlink } from "node:fs/promises";
import type { Mount } from "../../platform/proc/mounts.ts";
import { mountViewOf, toHostPath } from "./host-paths.ts";

export type OpenFile = {
  readonly path: string;
  readonly use: "written" | "read" | "program" | "working-directory" | "root";
};

const DESCRIPTORS_MAX = 4_096;
/** proc_pid_maps(5): range, permissions, offset, device, inode, path. */
const MAPPING = /^\S+ (\S{4}) \S+ \S+ \d+ +(\/.*)$/gmu;
/** The mode of a link in /proc/PID/fd reflects the descriptor's access mode. */
const OWNER_MAY_WRITE = 0o200;

/** Empty if the process has exited. Deleted files are left out. */
export async function openFilesOf(processId: number, host: readonly Mount[]): Promise<OpenFile[]> {
  const proc = `/proc/${processId}`;
  const view = mountViewOf(processId);
  const files = new Map<string, OpenFile>();
  const add = (link: string, use: OpenFile["use"]): void => {
    if (!link.startsWith("/") || link.endsWith(" (deleted)")) return;
    const path = toHostPath(link, view, host);
    if (path !== null && path !== "/") files.set(`${use} ${path}`, { path, use });
  };
  const target = (name: string): Promise<string> => readlink(`${proc}/${name}`).catch(() => "");
  add(await target("exe"), "program");
  add(await target("cwd"), "working-directory");
  add(view.root, "root");
  const descriptors = await readdir(`${proc}/fd`).catch(() => []);
  for (const fd of descriptors.slice(0, DESCRIPTORS_MAX)) {
    const link = await target(`fd/${fd}`);
    const stats = link.startsWith("/") && (await lstat(`${proc}/fd/${fd}`).catch(() => null));
    if (stats) add(link, stats.mode & OWNER_MAY_WRITE ? "written" : "read");
  }
  const maps = await readFile(`${proc}/maps`, "utf8").catch(() => "");
  for (const [, permissions = "", path = ""] of maps.matchAll(MAPPING)) {
    add(path, /^.w.s$/u.test(permissions) ? "written" : "read");
  }
  return [...files.values()];
}
