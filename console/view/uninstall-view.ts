/** What the uninstall dialog shows. `source` is null for a module that cannot be read, which must still be removable. */
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { formerAddressLoss } from "#model/machine/standalone/standalone-unit.ts";
import { hostNameIn, hostNameLoss } from "#model/module/host-name-loss.ts";
import { attributeIn } from "#model/module/source-attribute.ts";
import { asideWarnings } from "#model/module/uninstall.ts";
import { isMachine } from "./machine-facts.ts";

const variableIn = (source: ModuleSource, name: string): string | null =>
  attributeIn(source, { element: "var", name, attribute: "value" });

/** False for a machine whose own scripts run it, as `hasMachineRuntime` decides from the parsed module. */
export const mayLeaveUnit = (source: ModuleSource | null): boolean =>
  source === null || variableIn(source, "MACHINE_LINK") !== null;

export function uninstallWarnings(
  module: ModuleView,
  source: ModuleSource | null,
  nodes: Parameters<typeof formerAddressLoss>[3],
): string[] {
  const primary = module.witness?.primary;
  const nameLoss = source && hostNameLoss(module, hostNameIn(source));
  const address = source && isMachine(module) && variableIn(source, "ADDRESS");
  return [
    nameLoss && `Without ${module.id}, ${nameLoss}`,
    address && primary ? formerAddressLoss(module.id, address, primary, nodes) : null,
    ...asideWarnings(module, false),
  ].filter((text) => text !== null);
}
