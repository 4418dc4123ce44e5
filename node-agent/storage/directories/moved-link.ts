/**
 * Root's symlinks are followed, but the owner of a parent directory can rename one that root made for
 * another purpose into the place of a replicated directory. A resync would then overwrite its target.
 */
import { readdirSync, readlinkSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { runStepsSync } from "../../platform/file-steps.ts";
import { isForeign, quoted, through, walk } from "../../platform/path-walk.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { readIdentityMark } from "../root-xattrs.ts";
import { readDirectoryRecords } from "./records.ts";

/** Why `rootFd`, to which `path` has led, must not replace the recorded directory; null if it may. */
export function movedLinkProblem(
  stateDirectory: string,
  path: string,
  rootFd: number,
): string | null {
  const root = String(through(rootFd));
  const target = readlinkSync(root);
  const mark = target === path ? null : readDirectoryRecords(stateDirectory)?.[path]?.mark;
  if (mark == null || readIdentityMark(root)?.owner === mark.owner) return null;
  // A resync marks a replacement only once it has filled it.
  if (incompleteMarker(stateDirectory).isSet()) return null;
  try {
    if (readdirSync(root).every((name) => name === "lost+found" || name === ASIDE_FOLDER))
      return null;
    using handles = new DisposableStack();
    const above = runStepsSync(walk(dirname(path), {}, handles));
    for (const held of [...above.parents.map((fd) => through(fd)), above.path]) {
      const [{ uid }, parent] = [statSync(held), readlinkSync(held)];
      if (!isForeign(uid) || uid === statSync(root).uid || isWithin(target, parent)) continue;
      return `${path} now leads to other files in ${quoted(target)}, and uid ${uid} could have moved that symlink: restore the path. If the target is right, run: chown root ${quoted(parent)}`;
    }
    return null;
  } catch (error) {
    return String(error);
  }
}
