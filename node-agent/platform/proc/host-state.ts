/** The machine's boot, CPUs and pressure counters. */
import { existsSync, readFileSync } from "node:fs";
import { readOrEmpty } from "../files/read-or-empty.ts";
import { readProc } from "./read.ts";

export const bootId = (): string => readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();

/** In the 10 ms ticks of a process's start time. */
export const uptimeTicks = (): number =>
  Math.round((Number.parseFloat(readProc("uptime")) || 0) * 100);

export const onlineCpus = (): number[] =>
  [...readProc("stat").matchAll(/^cpu(\d+)/gmu)].map(([, cpu]) => Number(cpu));

/** The number that `pattern` captures in a kernel file; NaN if it is unavailable. */
export const readCounter = (path: string, pattern: RegExp): number =>
  Number(pattern.exec(readOrEmpty(path))?.[1]);

export const readOomKills = (): number =>
  readCounter(machineFile("memory.events", "vmstat"), /^oom_kill (\d+)/m);

export const stalledUs = (resource: "cpu" | "memory"): number =>
  readCounter(machineFile(`${resource}.pressure`, `pressure/${resource}`), /^some .*total=(\d+)/);

/** Prefers the root cgroup's file, because /proc describes the host of a container. */
function machineFile(cgroupFile: string, procFile: string): string {
  const path = `/sys/fs/cgroup/${cgroupFile}`;
  return existsSync(path) ? path : `/proc/${procFile}`;
}
