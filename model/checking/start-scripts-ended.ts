import type { ModuleReport } from "../contract/agent/report.ts";

type Report = Pick<ModuleReport, "state" | "readiness" | "scriptsEnded">;

/**
 * Whether a primary's start scripts have ended. The virtual IP moves then, without waiting for
 * readiness: a script's exit code must not keep clients away, and a checker may need the address.
 */
export function haveStartScriptsEnded({ state, readiness, scriptsEnded }: Report): boolean {
  return (state === "PRIM" || state === "ALONE") && (scriptsEnded ?? readiness === "Ready");
}
