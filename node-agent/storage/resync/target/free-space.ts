/** Frees the blocks of the target that the source's copy does not need. */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import { diskExtentsOf, hasOnlySpeculativeBlocks } from "../../../platform/linux/allocation.ts";
import { close } from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { extentsOf } from "../../tree/content.ts";
import { check, OPEN_TO_READ, type Tree } from "../../tree/tree.ts";
import type { SpaceMessage } from "../wire-space.ts";
import type { TargetRun } from "./run-state.ts";
import type { TargetFile } from "./writer.ts";

const stat = new Stat();

export function applySpace(
  run: TargetRun,
  message: SpaceMessage,
  treeOf: (index: number) => Tree,
): void {
  const tree = treeOf(message.tree);
  const fd = run.contentFd(tree, message.path);
  if (fd === null) return;
  const target = { tree, path: message.path, fd };
  if (message.kind === "unallocated") {
    freePreallocated(run, target, message);
    return;
  }
  const original = treeOf(message.original.tree).open(message.original.path, OPEN_TO_READ);
  if (original < 0) return;
  run.writer.share(target, message, { fd: original, offsetBytes: message.originalBytes });
  close(original);
}

/** Preallocated blocks look like holes, so a comparison of content leaves them in place. */
function freePreallocated({ writer }: TargetRun, target: TargetFile, range: ByteRange): void {
  const { tree, path, fd } = target;
  const location = tree.location(path);
  check(stat.of(fd), "statx", location);
  const { sizeBytes } = stat;
  for (const extent of diskExtentsOf(fd, range.startBytes, range.endBytes)) {
    if (!extent.isUnwritten) continue;
    const endBytes = Math.min(extent.endBytes, sizeBytes);
    for (const part of extentsOf(fd, extent.startBytes, endBytes, location)) {
      if (part.isHole) writer.punchHole(target, part.offsetBytes, part.lengthBytes);
    }
    // ext4 punches no hole beyond the end of a file.
    if (extent.endBytes > sizeBytes && !hasOnlySpeculativeBlocks(fd)) {
      writer.truncate(target, sizeBytes);
    }
  }
}
