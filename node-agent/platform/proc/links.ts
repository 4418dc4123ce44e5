/** The links in /proc, through which path-based calls reach the files that a process holds. */
import { readlinkSync } from "node:fs";

export const pathThrough = (fd: number, processId: number | "self" = "self"): string =>
  `/proc/${processId}/fd/${fd}`;

export const processLink = (
  processId: number | "self",
  name: "cwd" | "exe" | "root" | "ns/mnt" | "ns/net",
): string => `/proc/${processId}/${name}`;

/** Makes a path through one of this process's descriptors valid in its children. */
export const pathForChild = (path: string): string =>
  path.replace(/^\/proc\/self\//, `/proc/${process.pid}/`);

/** Empty if the process has exited or is another user's. */
export function readLink(link: string, encoding: BufferEncoding = "utf8"): string {
  try {
    return readlinkSync(link, encoding);
  } catch {
    return "";
  }
}

export const mountNamespaceOf = (processId: number | "self"): string =>
  readLink(processLink(processId, "ns/mnt"));
