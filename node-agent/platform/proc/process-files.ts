/** The files that a process holds, read from /proc without a request to their file systems. */
import { readFileSync } from "node:fs";
import { AT_FDCWD } from "../linux/file.ts";
import { cString } from "../linux/library.ts";
import { Stat } from "../linux/stat.ts";
import { descriptorLinks } from "./descriptors.ts";
import { processLink } from "./links.ts";
import { readProc, readProcAsync } from "./read.ts";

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

type Mapping = {
  /** Two hexadecimal addresses. */
  readonly range: string;
  /** Such as `r-xp` or `rw-s`. */
  readonly permissions: string;
  readonly device: string;
  readonly inode: number;
  readonly path: string;
};

/** proc_pid_maps(5): range, permissions, offset, device in hexadecimal, inode, path. */
const MAPPING = /^(\S+) (\S{4}) \S+ (\w+):(\w+) (\d+) +(\/.*)$/gm;

function* parseMappings(maps: string): Generator<Mapping> {
  for (const match of maps.matchAll(MAPPING)) {
    const [, range = "", permissions = "", major, minor, inode, path = ""] = match;
    const device = `${Number(`0x${major}`)}:${Number(`0x${minor}`)}`;
    yield { range, permissions, device, inode: Number(inode), path };
  }
}

export const ownMappings = (): Generator<Mapping> =>
  parseMappings(readFileSync("/proc/self/maps", "utf8"));

export const readMappings = async (processId: number): Promise<Generator<Mapping>> =>
  parseMappings(await readProcAsync(`${processId}/maps`));

/** Mappings come last: reading them blocks while the process holds its mmap_lock. */
export function* heldFiles(processId: number): Generator<HeldFile> {
  const stat = new Stat();
  const links = LINKS.map(([name, how]) => [processLink(processId, name), how] as const);
  const descriptors = descriptorLinks(processId).map((link) => [link, "open file"] as const);
  for (const [link, how] of [...links, ...descriptors]) {
    if (stat.cached(AT_FDCWD, cString(link)) < 0) continue;
    yield { how, link, device: stat.deviceNumbers, inode: stat.inode, type: stat.type };
  }
  const maps = readProc(`${processId}/maps`, "latin1");
  for (const { device, inode, path, permissions } of parseMappings(maps))
    yield { how: "mapped file", device, inode, path, isShared: permissions.endsWith("s") };
}
