import { isMachine, MACHINE_STOPPED } from "../machine/machine-status.ts";
import type { ModuleConfig } from "../module/config.ts";

/** Whether the other node might end a series of restarts, given the details of the failed checks. */
export function mayHandOverHelp(config: ModuleConfig, failures: readonly string[]): boolean {
  if (config.mode !== "mirror" || !config.service.failover) return false;
  // A machine that shuts itself down does so on either node.
  return !(isMachine(config) && failures.some((detail) => detail.includes(MACHINE_STOPPED)));
}
