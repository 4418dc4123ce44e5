import type { ModuleReport } from "../contract/report.ts";

type Report = Pick<ModuleReport, "state" | "readiness" | "scriptsEnded">;

/**
 * Whether a primary's start scripts have ended. The address follows this and not the readiness:
 * an exit code must not keep clients away, and a checker may need the address.
 */
export function haveStartScriptsEnded({ state, readiness, scriptsEnded }: Report): boolean {
  return (state === "PRIM" || state === "ALONE") && (scriptsEnded ?? readiness === "Ready");
}
