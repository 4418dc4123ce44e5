import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { PAGE_BYTES } from "./content.ts";
import type { Meta, Xattr } from "./metadata.ts";
import { applyMeta, metaOf } from "./metadata.ts";
import { bytesOf, checkCall, NO_PATH, OPEN_DIRECTORY, OPEN_ENTRY, pathKey } from "./tree.ts";
import { withDirectory } from "./with-directory.ts";

const stat = new Stat();

/** Valid until the next call of a function in this file. */
export function statusOf(fd: number): Stat {
  checkCall(stat.of(fd), "statx");
  return stat;
}

export const readMeta = (fd: number): Meta => metaOf(fd, statusOf(fd), NO_PATH);

/** The SELinux label depends on the file's location, and so stays. */
export function writeMeta(fd: number, meta: Meta): void {
  const isLabel = ({ name }: Xattr): boolean => pathKey(name) === "security.selinux";
  const xattrs = [
    ...meta.xattrs.filter((one) => !isLabel(one)),
    ...readMeta(fd).xattrs.filter(isLabel),
  ];
  applyMeta(fd, statusOf(fd), { ...meta, xattrs }, NO_PATH, () => undefined);
}

/** Opens a Latin-1 path without following any symlink in it. */
export function withPath<T>(
  directoryFd: number,
  path: string,
  use: (fd: number) => T,
  flags: number = OPEN_ENTRY,
): T {
  const [name = ".", ...rest] = path.split("/").filter((part) => part !== "");
  if (name === "..") throw new Error(`invalid path ${path}`);
  const isLast = rest.length === 0;
  const fd = file.openat(directoryFd, withNul(bytesOf(name)), isLast ? flags : OPEN_DIRECTORY, 0);
  checkCall(fd, "open");
  try {
    return isLast ? use(fd) : withPath(fd, rest.join("/"), use, flags);
  } finally {
    file.close(fd);
  }
}

/** Removes the ACLs that a new directory has inherited, and would pass on to restored files. */
export function removeInherited(directory: string): void {
  withDirectory(directory, (fd) => {
    const meta = readMeta(fd);
    const xattrs = meta.xattrs.filter(({ name }) => !pathKey(name).startsWith("system.posix_acl_"));
    writeMeta(fd, { ...meta, xattrs });
  });
}

/** A file of less than a page may be stored in its inode. */
export function hasHoles(fd: number): boolean {
  const { type, blocks, sizeBytes } = statusOf(fd);
  return type === file.S_IFREG && sizeBytes - blocks * 512 >= PAGE_BYTES;
}
