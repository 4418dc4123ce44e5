import type { ModuleConfig } from "../module/config.ts";

/** Whether the other node might end a series of restarts, given the results of the failed checks. */
export function mayHandOverHelp(
  config: ModuleConfig,
  failures: readonly { readonly isPoweredOff?: true }[],
): boolean {
  if (config.mode !== "mirror" || !config.service.failover) return false;
  // A machine that shuts itself down does so on either node.
  return !failures.some(({ isPoweredOff }) => isPoweredOff);
}
