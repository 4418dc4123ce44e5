import { closeSync, lstatSync, openSync, readFileSync } from "node:fs";
import { devNull } from "node:os";

const HIGH_SHARE = 0.9;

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
