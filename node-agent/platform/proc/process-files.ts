/** The files that a process holds, read from /proc without a request to their file systems. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { AT_FDCWD } from "../linux/file.ts";
import { cString } from "../linux/library.ts";
import { Stat } from "../linux/stat.ts";

export type HeldFile = {
  /** `major:minor`. */
  readonly device: string;
  readonly inode: number;
} & (
  | {
      readonly how: "working directory" | "root" | "program" | "open file";
      /** The link in /proc. */
      readonly link: string;
      /** `mode & S_IFMT`. */
      readonly type: number;
    }
  | { readonly how: "mapped file"; readonly path: string; readonly isShared: boolean }
);

const LINKS = [
  ["cwd", "working directory"],
  ["root", "root"],
  ["exe", "program"],
] as const;

/** proc_pid_maps(5): range, permissions, offset, device in hexadecimal, inode, path. */
const MAPPING = /^\S+ ...(.) \S+ (\w+):(\w+) (\d+) +(\/.*)$/gm;

/** Mappings come last: reading them blocks while the process holds its mmap_lock. */
export function* heldFiles(processId: number): Generator<HeldFile> {
  const stat = new Stat();
  const descriptors = descriptorsOf(processId).map((fd) => [`fd/${fd}`, "open file"] as const);
  for (const [name, how] of [...LINKS, ...descriptors]) {
    const link = `/proc/${processId}/${name}`;
    if (stat.cached(AT_FDCWD, cString(link)) < 0) continue;
    yield { how, link, device: stat.deviceNumbers, inode: stat.inode, type: stat.type };
  }
  const maps = readProcFile(`/proc/${processId}/maps`, "latin1");
  for (const [, sharing, major, minor, inode, path = ""] of maps.matchAll(MAPPING)) {
    const device = `${Number(`0x${major}`)}:${Number(`0x${minor}`)}`;
    yield { how: "mapped file", device, inode: Number(inode), path, isShared: sharing === "s" };
  }
}

function descriptorsOf(processId: number): readonly string[] {
  try {
    return readdirSync(`/proc/${processId}/fd`);
  } catch {
    return [];
  }
}

/** As latin1, one character per byte; empty if the process has exited or is another user's. */
export function readProcLink(path: string): string {
  try {
    return readlinkSync(path, "latin1");
  } catch {
    return "";
  }
}

/** Empty if the process has exited or is another user's. */
export function readProcFile(path: string, encoding: BufferEncoding = "utf8"): string {
  try {
    return readFileSync(path, encoding);
  } catch {
    return "";
  }
}
