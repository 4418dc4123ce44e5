/** Finds a module's machine on this node, from the files that its unit writes at each boot. */
import { machineDirectory } from "#model/machine/machine-status.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { readStatus } from "../../platform/proc/process-status.ts";

export type RunningMachine = {
  /** The process id of its systemd. */
  readonly initId: number;
  /** The cgroup of all its processes. A fence freezes the unit's, which is the parent. */
  readonly cgroup: string;
  /** Its loop device, such as `loop3`. */
  readonly device: string;
};

export function findRunningMachine(moduleId: string): RunningMachine | null {
  const read = (name: string): string =>
    readOrEmpty(`${machineDirectory(moduleId)}/${name}`).trim();
  const unitCgroup = read("cgroup");
  if (unitCgroup === "") return null;
  const cgroup = `${unitCgroup}/payload`;
  const initId = readOrEmpty(`${cgroup}/init.scope/cgroup.procs`)
    .split("\n")
    .map(Number)
    .find((id) => id > 1 && readStatus(id)?.("NSpid").at(-1) === "1");
  if (initId === undefined) return null;
  return { initId, cgroup, device: read("device").replace("/dev/", "") };
}

/** The errors of its file system; NaN if that is no longer mounted. */
export const errorsOf = ({ device }: RunningMachine): number =>
  Number.parseInt(readOrEmpty(`/sys/fs/ext4/${device}/errors_count`), 10);
