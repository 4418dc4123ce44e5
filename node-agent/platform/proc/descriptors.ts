/** The open descriptors of processes, read without a request to their file systems. */

import { closeSync, lstatSync, openSync, readFileSync } from "node:fs";
import { readdir, readlink } from "node:fs/promises";
import { devNull } from "node:os";
import { pathThrough } from "./links.ts";
import { listProc } from "./read.ts";

const HIGH_SHARE = 0.9;
const O_ACCMODE = 3;

/** Empty if the process has exited or is another user's. */
export const descriptorLinks = (processId: number): string[] =>
  listProc(`${processId}/fd`).map((fd) => `/proc/${processId}/fd/${fd}`);

/** Does not block the thread. The target is empty if the descriptor was closed meanwhile. */
export async function* scanDescriptors(
  processId: number,
  countMax?: number,
): AsyncGenerator<{ link: string; target: string }> {
  for (const fd of (await readdir(`/proc/${processId}/fd`).catch(() => [])).slice(0, countMax)) {
    const link = `/proc/${processId}/fd/${fd}`;
    yield { link, target: await readlink(link).catch(() => "") };
  }
}

/** A field of proc_pid_fdinfo(5). Throws if the descriptor is closed. */
function infoOf(link: string, field: string): string | undefined {
  const text = readFileSync(link.replace("/fd/", "/fdinfo/"), "latin1");
  return new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text)?.[1];
}

/** The id of the mount that a descriptor of this process, or a descriptor's link, refers to. */
export const mountIdOf = (fd: number | string): number =>
  Number(infoOf(typeof fd === "number" ? pathThrough(fd) : fd, "mnt_id"));

export function isOpenForWriting(link: string): boolean {
  try {
    return (Number.parseInt(infoOf(link, "flags") ?? "0", 8) & O_ACCMODE) !== 0;
  } catch {
    return false;
  }
}

export function isOutOfDescriptors(): boolean {
  try {
    closeSync(openSync(devNull, "r"));
    return false;
  } catch (error) {
    return error instanceof Error && "code" in error && error.code === "EMFILE";
  }
}

/** The process's descriptor limit if it has nearly reached it; otherwise, or if unknown, null. */
export function nearDescriptorLimit(processId: number): number | null {
  try {
    const limits = readFileSync(`/proc/${processId}/limits`, "utf8");
    const limit = Number(/^Max open files +(\d+)/m.exec(limits)?.[1]);
    // The kernel assigns the lowest free number, so a million descriptors need not be counted.
    const high = `/proc/${processId}/fd/${Math.floor(limit * HIGH_SHARE)}`;
    return lstatSync(high, { throwIfNoEntry: false }) === undefined ? null : limit;
  } catch {
    return null;
  }
}
