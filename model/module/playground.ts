import { isMachine } from "../machine/machine-status.ts";
import type { ModuleConfig } from "./config.ts";
import { replicatedPathsOf, unitsOf } from "./contents.ts";
import { virtualAddressesOf } from "./vips.ts";

/** What two nodes on one machine would share; null if nothing. `config` was parsed without an environment. */
export function whyNotInPlayground(config: ModuleConfig): string | null {
  if (isMachine(config)) return "they cannot run a machine";
  const [unit] = unitsOf(config);
  if (unit !== undefined) return `both would control the unit ${unit}`;
  const [address] = virtualAddressesOf(config);
  if (address !== undefined) return `they cannot move the virtual IP ${address.addr}`;
  const path = replicatedPathsOf(config).find((one) => !/%[\w.-]+%/u.test(one));
  return path === undefined ? null : `both would mount ${path}: use a path below %FARM_DATA%`;
}
