/** The disk alerts of a module. They cover the data disks and the state disk of each of its nodes. */
import type { ModuleView } from "../contract/status/snapshot.ts";
import {
  diskText,
  freeShare,
  isFilling,
  isLow,
  type LocatedDisk,
  moduleDisks,
} from "../usage/usage-text.ts";

/** Above the threshold for firing, so that a disk near that does not flap. */
const RECOVERED_SHARE = 0.12;

type Module = Pick<ModuleView, "nodes">;
type DiskTest = (disk: LocatedDisk) => boolean;

const describe = (disks: readonly LocatedDisk[]): string =>
  disks.map((disk) => `${disk.path} on ${disk.nodeId}: ${diskText(disk)}.`).join(" ");

/** Null while the disks are unknown, or between the two thresholds. */
function findingOf(module: Module, isActive: DiskTest, isClear: DiskTest) {
  const disks = moduleDisks(module);
  const active = disks.filter(isActive);
  if (active.length > 0)
    return { isActive: true, detail: `${describe(active)} Free some space, or enlarge the disk.` };
  const isKnown = disks.length > 0 && !module.nodes.some(({ silent }) => silent);
  return isKnown && disks.every(isClear) ? { isActive: false, detail: describe(disks) } : null;
}

export const diskFindings = (module: Module) => ({
  diskLow: findingOf(
    module,
    isLow,
    ({ space }) => space !== null && freeShare(space) >= RECOVERED_SHARE,
  ),
  diskFilling: findingOf(module, isFilling, ({ fullInSeconds }) => fullInSeconds === null),
});
