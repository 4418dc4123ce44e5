/** Only the installed service can reboot: a demo or a test must never reboot its host. */
import { programOutput } from "../exec-file.ts";
import { host } from "../host.ts";
import { readCgroups } from "../proc/cgroups.ts";
import { systemctl } from "../systemd/tools.ts";
import { GUARD_VARIABLE, systemProgram } from "../windows/installation.ts";

const timeout = 30_000;

/** Undefined outside the installed service. */
export function systemReboot(): (() => Promise<unknown>) | undefined {
  if (host.name === "windows") {
    if (process.env[GUARD_VARIABLE] !== "service") return undefined;
    return () => programOutput(systemProgram("shutdown.exe"), ["/r", "/t", "0"], { timeout });
  }
  if (!/:\/system\.slice\/mirrorfarm\.service(\/|$)/m.test(readCgroups("self"))) return undefined;
  return () => systemctl.output(["reboot"], { timeout });
}
