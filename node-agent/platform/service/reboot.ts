/** Only the installed service can reboot: a demo or a test must never reboot its host. */
import { programOutput } from "../exec-file.ts";
import type { AgentHost } from "../ports/host.ts";
import { readCgroups } from "../proc/cgroups.ts";
import { GUARD_VARIABLE, systemProgram } from "../windows/installation.ts";

const timeout = 30_000;

export const linuxReboot: AgentHost["systemReboot"] = () => {
  const cgroup = readCgroups("self");
  if (!/:\/system\.slice\/mirrorfarm\.service(\/|$)/m.test(cgroup)) return undefined;
  return () => programOutput("systemctl", ["reboot"], { timeout });
};

export const windowsReboot: AgentHost["systemReboot"] = () => {
  if (process.env[GUARD_VARIABLE] !== "service") return undefined;
  return () => programOutput(systemProgram("shutdown.exe"), ["/r", "/t", "0"], { timeout });
};
