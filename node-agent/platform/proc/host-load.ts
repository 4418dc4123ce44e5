import { cpus, freemem, totalmem } from "node:os";
import type { NodeUsage } from "#model/contract/status/usage.ts";
import { readCounter } from "./host-state.ts";
import { readProc } from "./read.ts";

/** Cumulative over all CPUs, in any one unit. */
export type CpuTimes = { readonly idle: number; readonly total: number };

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Null if the times cannot be read, as without a free descriptor. */
export function readCpuTimes(): CpuTimes | null {
  if (process.platform === "win32") {
    const all = cpus().map(({ times }) => times);
    const idle = sum(all.map((times) => times.idle));
    return { idle, total: idle + sum(all.map(({ user, sys }) => user + sys)) };
  }
  const stat = readProc("stat");
  return stat === "" ? null : parseCpuTimes(stat);
}

/** Waiting for a disk counts as idle, and time that the hypervisor has withheld as busy (proc_stat(5)). */
export function parseCpuTimes(stat: string): CpuTimes {
  const times = stat.split(/\s+/, 9).slice(1).map(Number);
  return { idle: sum(times.slice(3, 5)), total: sum(times) };
}

export function busyPercent(from: CpuTimes, to: CpuTimes): number | null {
  if (!(to.total > from.total)) return null;
  const busy = 1 - (to.idle - from.idle) / (to.total - from.total);
  return Math.round(100 * Math.min(1, Math.max(0, busy)));
}

/** Available memory includes the caches that the kernel can reclaim. Null if it cannot be read. */
export function readMemory(): NodeUsage["memory"] {
  if (process.platform === "win32") return { totalBytes: totalmem(), availableBytes: freemem() };
  const totalBytes = 1024 * readCounter("/proc/meminfo", /^MemTotal: +(\d+)/m);
  const availableBytes = 1024 * readCounter("/proc/meminfo", /^MemAvailable: +(\d+)/m);
  return Number.isNaN(totalBytes + availableBytes) ? null : { totalBytes, availableBytes };
}
