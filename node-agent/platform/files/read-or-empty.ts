import { readFileSync } from "node:fs";

/** For a file that may vanish at any time, such as that of a process or a cgroup. */
export function readOrEmpty(path: string, encoding: BufferEncoding = "utf8"): string {
  try {
    return readFileSync(path, encoding);
  } catch {
    return "";
  }
}
