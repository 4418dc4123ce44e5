/**
 * The machine of a playground's agent. Cgroups, nftables tables, drop-ins and markers are named after
 * the node or the module, and another playground or a real agent on this machine may use those names.
 */
import { hash } from "node:crypto";
import { resolve } from "node:path";
import { readCgroupFiles } from "../../platform/proc/cgroups.ts";
import { hostParts } from "../lifecycle/service-parts.ts";
import { openContainment } from "../processes/open-containment.ts";
import { linuxHostPorts, type MirrorHostPorts } from "./host-ports.ts";

/** Replaces the node's name in its cgroup and its process mark. */
export const playgroundInstance = (stateDirectory: string): string =>
  `playground-${hash("sha256", resolve(stateDirectory)).slice(0, 12)}`;

export const playgroundHostPorts = (stateDirectory: string): MirrorHostPorts => ({
  ...linuxHostPorts,
  sharesMachine: true,
  openContainment: (_, moduleId) =>
    openContainment(readCgroupFiles(), playgroundInstance(stateDirectory), moduleId),
  serviceParts: (options) => hostParts(options, true),
  readRetiredMarker: () => "",
});
