/** Decides which of the node's files, mounts and addresses its copy has. */
import { realpathSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { dirname, join } from "node:path";
import { SYSTEM_SERVER_STATE } from "#model/contract/local-server.ts";
import { isInside } from "#model/module/directory.ts";
import { classifyPath } from "#model/protect/classify-path.ts";
import type { Mount } from "../../platform/proc/mounts.ts";
import { isPattern } from "../../storage/exclusions.ts";
import { resolveDirectory } from "../../storage/fuse/resolve-directory.ts";
import type { Grafts } from "../../storage/scratch/scratch-tree.ts";
import type { RehearsalPlan } from "./rehearsal-plan.ts";

export type CopyLayout = {
  readonly grafts: Grafts;
  /** Parents come first. */
  readonly mountPoints: readonly string[];
};

/** Besides the mounts that are no disks. */
const EMPTY = ["/dev", "/run", "/tmp", "/var/log/journal", SYSTEM_SERVER_STATE];
/** An application creates these itself. */
const VIRTUAL_INTERFACE = /^(?:docker|br-|veth|cni|podman|virbr|tun|tap|wg)/u;

const latin1 = (path: string): string => Buffer.from(path).toString("latin1");

/** Network mounts, other modules' data, and the agent's state and keys are empty directories. */
export function layoutOf(
  { trees, restored, directories }: RehearsalPlan,
  mounts: readonly Mount[],
): CopyLayout {
  const state = realpathSync(directories.state);
  const isDisk = ({ type }: Mount): boolean =>
    type !== "overlay" && classifyPath("/", type).reason === undefined;
  const others = mounts.filter(({ path }) => path !== "/");
  const empty = [
    ...EMPTY,
    state,
    ...others.filter((mount) => !isDisk(mount)).map(({ path }) => path),
  ];
  const isHidden = (path: string): boolean => empty.some((outer) => isInside(path, outer));
  const grafts = new Map<string, string | null>(
    empty.filter((path) => !isHidden(dirname(path))).map((path) => [path, null]),
  );
  const mountPoints = new Set(others.map(({ path }) => path).filter((path) => !isHidden(path)));
  const files = dirname(realpathSync(directories.conf));
  if (isInside(files, state)) grafts.set(files, files);
  if (isInside(directories.commands, state)) grafts.set(directories.commands, directories.commands);
  for (const { path: given, snapshot, notReplicated } of trees) {
    const path = resolveDirectory(given, mounts);
    grafts.set(path, snapshot);
    mountPoints.add(path);
    for (const local of notReplicated.filter((one) => !isPattern(one)))
      grafts.set(join(path, local), join(path, local));
  }
  for (const [path, place] of restored) grafts.set(resolveDirectory(path, mounts), place);
  return {
    grafts: new Map([...grafts].map(([path, shown]) => [latin1(path), shown && latin1(shown)])),
    mountPoints: [...mountPoints].sort(),
  };
}

/** A line `INTERFACE ADDRESS/PREFIX` for each address. */
export const nodeAddresses = (): string[] =>
  Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ internal, address }) => !internal && !address.startsWith("fe80:"))
      .filter(() => !VIRTUAL_INTERFACE.test(name))
      .map(({ cidr }) => `${name.replace(/:.*/u, "")} ${cidr}`),
  );
