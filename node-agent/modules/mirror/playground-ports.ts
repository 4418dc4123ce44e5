/**
 * The machine of a playground's agent. Cgroups, nftables tables, drop-ins and markers are named after
 * the node or the module, and another playground or a real agent on this machine may use those names.
 */
import { readCgroupFiles } from "../../platform/proc/cgroups.ts";
import { hostParts } from "../lifecycle/service-parts.ts";
import { openContainment, playgroundInstance } from "../processes/open-containment.ts";
import { linuxHostPorts, type MirrorHostPorts } from "./host-ports.ts";

export const playgroundHostPorts = (stateDirectory: string): MirrorHostPorts => ({
  ...linuxHostPorts,
  sharesMachine: true,
  openContainment: (_, moduleId) =>
    openContainment(readCgroupFiles(), playgroundInstance(stateDirectory), moduleId),
  serviceParts: (options) => hostParts(options, true),
  readRetiredMarker: () => "",
});
