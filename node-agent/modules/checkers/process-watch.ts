import type { ProcConfig } from "#model/module/config.ts";
import { compilePosixRegex } from "#model/module/posix-regex.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { host } from "../../platform/host.ts";
import type { Systemd } from "../../platform/systemd/unit-control.ts";
import { unitName } from "../processes/unit-facts.ts";
import { type CheckResult, down, unknown, up } from "./checker.ts";

export type WatchedProcess = {
  readonly processId?: number;
  readonly command: string;
  readonly commandLine: string;
};

/**
 * Matches processes against a `<proc>`. Module files use POSIX extended regular expressions, whose
 * commonly used subset has the same meaning in JavaScript.
 */
export function processMatcher(
  proc: Pick<ProcConfig, "name" | "nameRegex" | "argRegex">,
): (process: WatchedProcess) => boolean {
  const name = proc.nameRegex === null ? null : posixRegex(proc.nameRegex);
  const args = proc.argRegex === null ? null : posixRegex(proc.argRegex);
  return (process) => {
    const { command } = process;
    const isNamed = name === null ? host.processes.isNamed(command, proc.name) : name.test(command);
    return isNamed && (args === null || args.test(process.commandLine));
  };
}

/** A pattern that does not compile matches nothing. */
export const posixRegex = (pattern: string): RegExp => compilePosixRegex(pattern) ?? /(?!)/;

/** Up if the number of matching processes is within the bounds. A bound of -1 is not checked. */
export function checkCount(
  proc: Pick<ProcConfig, "name" | "atLeast" | "atMost">,
  count: number,
): CheckResult {
  const found = `${count} running`;
  if (proc.atLeast >= 0 && count < proc.atLeast) return down(`${found}, minimum ${proc.atLeast}`);
  if (proc.atMost >= 0 && count > proc.atMost) return down(`${found}, maximum ${proc.atMost}`);
  return up(found);
}

/** Lists the processes with the given ids, or all processes if `only` is null. */
export function snapshotProcesses(only: readonly number[] | null): readonly WatchedProcess[] {
  return host.processes.list(only).map((entry) => ({
    command: entry.command,
    processId: entry.processId,
    get commandLine() {
      return host.processes.commandLine(entry.processId);
    },
  }));
}

/** Checks processes and services with a single scan of the process table. */
export async function checkProcesses(
  procs: readonly ProcConfig[],
  processes: () => readonly WatchedProcess[],
  systemd: Pick<Systemd, "isActive"> | null,
): Promise<readonly (readonly [string, CheckResult])[]> {
  const table = procs.some((proc) => !proc.isService) ? processes() : [];
  return await Promise.all(
    procs.map(async (proc) => {
      const result = proc.isService
        ? await checkService(proc.name, systemd)
        : checkCount(proc, table.filter(processMatcher(proc)).length);
      return [`proc.${proc.name}`, result] as const;
    }),
  );
}

async function checkService(
  name: string,
  systemd: Pick<Systemd, "isActive"> | null,
): Promise<CheckResult> {
  if (systemd === null) return unknown("systemd is not running");
  // systemd answers in order, so a repeated call would not detect a failure sooner.
  const isActive = await systemd.isActive(unitName(name), { timeout: PROGRAM_MS_MAX });
  if (isActive === null) return unknown("systemctl did not respond");
  return isActive ? up("active") : down("not active");
}
