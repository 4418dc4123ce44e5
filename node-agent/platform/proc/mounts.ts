/** What is mounted where (proc_pid_mountinfo(5)). */
import { readFileSync } from "node:fs";

/** The commonly used fields of a mountinfo line. */
export type MountPoint = {
  /** Absolute, as bytes in a latin1 string: one character a byte. */
  readonly path: string;
  readonly type: string;
  readonly source: string;
  /** `major:minor`; a FUSE connection's directory in /sys/fs/fuse is named after the minor. */
  readonly device: string;
};

/** All mounts of this namespace. A later one covers an earlier one on the same path. */
export function mountPoints(): MountPoint[] {
  const text = readFileSync("/proc/self/mountinfo", "latin1");
  return parseMountInfo(text);
}

/** The text of mountinfo, read as latin1 so that names keep their bytes. */
export function parseMountInfo(text: string): MountPoint[] {
  return parseMounts(text).map(({ path, type, source, device }) => ({
    path,
    type,
    source,
    device,
  }));
}

/** A mount with its position in the mount tree. Paths are decoded like the parsed text. */
export type Mount = MountPoint & {
  readonly id: number;
  readonly parentId: number;
  /** The directory of the file system that appears at `path`; not `/` for most bind mounts. */
  readonly root: string;
  readonly isReadOnly: boolean;
};

/** The mount table of this process, with paths decoded as UTF-8. */
export function readMounts(): Mount[] {
  return parseMounts(readFileSync("/proc/self/mountinfo", "utf8"));
}

/** The id of the mount that a descriptor refers to (proc_pid_fdinfo(5)). */
export function mountIdOf(fd: number): number {
  return Number(/^mnt_id:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "latin1"))?.[1]);
}

export function parseMounts(text: string): Mount[] {
  const found: Mount[] = [];
  for (const line of text.split("\n")) {
    const [head, tail] = line.split(" - ");
    if (head === undefined || tail === undefined) continue;
    const [type = "", source = ""] = tail.split(" ");
    const fields = head.split(" ");
    found.push({
      id: Number(fields[0]),
      parentId: Number(fields[1]),
      root: unescapeOctal(fields[3] ?? ""),
      isReadOnly: fields[5]?.split(",")[0] === "ro",
      path: unescapeOctal(fields[4] ?? ""),
      type,
      source: unescapeOctal(source),
      device: fields[2] ?? "",
    });
  }
  return found;
}

/** Blanks and backslashes in names are written as `\040` and the like. */
const unescapeOctal = (text: string): string =>
  text.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
