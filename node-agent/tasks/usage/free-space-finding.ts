import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { DiskSpace } from "#model/contract/status/usage.ts";
import { sentence } from "../../platform/reports/sentence.ts";

/** A database may fail to start with less. */
const FREE_SHARE_MIN = 0.05;
const FREE_BYTES_MIN = 256 * 1024 * 1024;
const FREE_INODE_SHARE_MIN = 0.01;

/** A string is the reason why the directory was not measured. */
export function freeSpaceFinding(directory: string, space: DiskSpace | string): PreflightFinding {
  const subject = `free space in ${directory}`.slice(0, 200);
  if (typeof space === "string") return { subject, outcome: "unknown", text: sentence(space) };
  const { freeBytes, totalBytes, freeInodes, totalInodes } = space;
  const percent = totalBytes === 0 ? 0 : Math.floor((100 * freeBytes) / totalBytes);
  const text = `${Math.floor(freeBytes / 1e6)} MB free (${percent} %)`;
  if (freeBytes < FREE_BYTES_MIN || freeBytes < totalBytes * FREE_SHARE_MIN)
    return { subject, outcome: "red", text, remedy: "free up space or enlarge the disk" };
  if (freeInodes >= totalInodes * FREE_INODE_SHARE_MIN) return { subject, outcome: "green", text };
  const remedy = "delete files or enlarge the disk";
  return { subject, outcome: "red", text: `${text}, but only ${freeInodes} inodes`, remedy };
}
