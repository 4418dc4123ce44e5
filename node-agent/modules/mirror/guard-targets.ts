import { isServing } from "#model/states/lifecycle.ts";
import type { FenceTargets } from "../../platform/fence-order.ts";
import type { Containment } from "../processes/containment.ts";
import { mountTargets } from "./data/mount-targets.ts";
import type { MirrorHostPorts } from "./host-ports.ts";
import type { OpenMirror } from "./open-mirror.ts";

/** What the guard must fence if the agent dies or hangs; null unless the module is serving. */
export function guardTargets(
  { module, containment, trees }: OpenMirror,
  machine: MirrorHostPorts,
): Omit<FenceTargets, "moduleId"> | null {
  const { service, data } = module;
  if (!data.isServing && !isServing(service.view.state)) return null;
  return {
    addresses: [...service.addresses.held],
    cgroupPath: containment.cgroupPath,
    processMark: processMark(containment),
    units: service.units,
    kernelLease: service.kernelLease,
    mounts: [],
    ...mountTargets(machine.readMounts?.() ?? [], trees),
  };
}

/** Without a cgroup, the guard finds the module's processes by an environment variable. */
function processMark(containment: Containment): string | null {
  const [first] = Object.entries(containment.environment);
  return containment.cgroupPath !== null || first === undefined ? null : first.join("=");
}
