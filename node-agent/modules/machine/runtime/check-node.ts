/** Checks whether this node can run a machine. Changes nothing. */
import { existsSync } from "node:fs";
import { type MachineSpec, whyInvalid } from "#model/machine/machine-spec.ts";
import { toolOutput } from "../../../platform/exec-file.ts";
import { showUnit } from "../../../platform/systemd/unit-properties.ts";
import { requireUnused } from "../../../storage/image/loop-devices.ts";
import { requirePackages } from "../machine-packages.ts";
import { requireNoStandalone } from "../standalone/remove-standalone.ts";

/** Whoever can replace the image is root in the machine, and so on the node. */
export async function requireSafePath(image: string): Promise<void> {
  // namei fails at the first step that is missing, and lists those before it.
  const steps = await toolOutput(["sh", "-c", 'namei --long -- "$0" || true', image]);
  const [, owner] = /^[-dl]\S{9} +(?!root )(\S+)/mu.exec(steps) ?? [];
  if (owner !== undefined)
    throw new Error(
      `${owner} could replace ${image}: set data to a directory that only root can change`,
    );
}

export async function checkNode(spec: MachineSpec): Promise<void> {
  const { image, sshPort, virtualAddresses } = spec;
  if (!existsSync("/sys/fs/cgroup/cgroup.controllers"))
    throw new Error(
      "a machine needs cgroup v2: boot the node with systemd.unified_cgroup_hierarchy=1",
    );
  const invalid = whyInvalid(spec);
  if (invalid !== null) throw new Error(invalid);
  await requireNoStandalone(spec);
  if (
    (virtualAddresses.length === 0 || spec.link === "translated") &&
    (await toolOutput(["ss", "-Hltn", `sport = :${sshPort}`])) !== ""
  )
    throw new Error(
      `port ${sshPort} is in use on this node, and would lead into the machine: choose another ssh_port`,
    );
  await requireSafePath(image);
  // An operator's own mount would write past the replication, even on a secondary.
  await requireUnused(image, { isBeneathMount: true });
}

export async function checkStart({ unit, image }: MachineSpec): Promise<void> {
  if ((await showUnit(unit, ["LoadState"]))("LoadState") !== "loaded")
    throw new Error(`unit ${unit} is missing or masked: restart the module on this node`);
  requirePackages();
  await requireSafePath(image);
}
