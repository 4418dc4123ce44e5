import { closeSync, openSync } from "node:fs";
import { OPEN_DIRECTORY } from "./tree.ts";

export function withDirectory<T>(path: string, use: (fd: number) => T): T {
  const fd = openSync(path, OPEN_DIRECTORY);
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}
