/** Kills the processes of a cgroup and its descendants, frozen ones included. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { signal } from "../../platform/proc/process-table.ts";

const PASSES_MAX = 20;

/** Returns the failure, or null. `cgroup.kill` is atomic, but exists only since Linux 5.14. */
export function killCgroup(path: string): string | null {
  const file = join(path, "cgroup.kill");
  if (!existsSync(file)) return killEachProcess(path);
  try {
    writeFileSync(file, "1");
    return null;
  } catch {
    return killEachProcess(path);
  }
}

/** Repeats until a pass finds no new process, because one may fork before its signal arrives. */
export function killEachProcess(
  path: string,
  name: "SIGKILL" | "SIGSTOP" = "SIGKILL",
): string | null {
  const killed = new Set<number>();
  try {
    for (let pass = 0; pass < PASSES_MAX; pass += 1) {
      const found = processIdsBelow(path).filter((id) => !killed.has(id));
      if (found.length === 0) return null;
      for (const id of found) {
        signal(id, name);
        killed.add(id);
      }
    }
    return `${path}: new processes keep appearing`;
  } catch (cause) {
    return `${path}: ${describeError(cause)}`;
  }
}

function processIdsBelow(path: string): number[] {
  try {
    const own = readFileSync(join(path, "cgroup.procs"), "utf8").split("\n").map(Number);
    const nested = readdirSync(path, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .flatMap(({ name }) => processIdsBelow(join(path, name)));
    // 0 stands for a process of another pid namespace.
    return [...own.filter((id) => id > 0), ...nested];
  } catch (cause) {
    // The cgroup was removed, or is threaded: its parent then lists the processes.
    const code = cause instanceof Error && "code" in cause ? cause.code : null;
    if (code === "ENOENT" || code === "ENODEV" || code === "ENOTSUP") return [];
    throw cause;
  }
}
