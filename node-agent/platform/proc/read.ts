/**
 * Raw reads, for this folder only. The result is empty if the process has exited or is another
 * user's. Files such as `maps`, `cmdline` and `environ` block while their process holds its mmap_lock.
 */
import { readdirSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";

export function readProc(name: string, encoding: BufferEncoding = "utf8"): string {
  try {
    return readFileSync(`/proc/${name}`, encoding);
  } catch {
    return "";
  }
}

export const readProcAsync = (name: string): Promise<string> =>
  readFile(`/proc/${name}`, "utf8").catch(() => "");

export function listProc(name: string): readonly string[] {
  try {
    return readdirSync(`/proc/${name}`);
  } catch {
    return [];
  }
}
