/** Replays the archive on skeletons, and writes each directory's resulting list to its working folder. */
import { join } from "node:path";
import { assert } from "#model/shared/assert.ts";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import { raiseDescriptorLimit } from "../../platform/linux/identity.ts";
import { REPLAY_DESCRIPTORS, replay } from "../archive/replay.ts";
import type { DeltaDirectory } from "./delta-folder.ts";
import { type Bases, REPLAYED, SKELETON, SourceReader } from "./delta-source.ts";
import { Skeleton } from "./replay-skeleton.ts";
import { SourceTree } from "./source-tree.ts";
import { type Entry, ListWriter } from "./tree-list.ts";

export type ReplayListing = {
  /** In the order of their file ids. */
  readonly directories: readonly Pick<DeltaDirectory, "path" | "folder" | "base" | "source">[];
  readonly bases: Bases;
  readonly logs: readonly { readonly id: string; readonly segments: number }[];
  readonly untilMs: number;
};

export async function listReplayed(
  { directories, bases, logs, untilMs }: ReplayListing,
  onSegment: (reachedMs: number) => void,
): Promise<void> {
  raiseDescriptorLimit(REPLAY_DESCRIPTORS);
  using reader = new SourceReader(bases);
  using skeleton = new Skeleton(
    directories.map(({ folder, source }) => {
      assert(source.kind === "directory", "an archive starts from a backup");
      const { base } = source;
      return {
        folder: join(folder, SKELETON),
        source: new SourceTree(reader.tree(base), source),
        base,
      };
    }),
    logs.map(({ id }) => id),
  );
  const segments = logs.flatMap(({ id, segments: length }) =>
    Array.from({ length }, (_, number) => reader.segment(id, number)),
  );
  await replay(skeleton, segments, untilMs, (reachedMs) => {
    onSegment(reachedMs);
    const full = directories.find(({ base }) => spareBytes(reader.tree(base).rootFd) < 0);
    if (full !== undefined)
      throw new Error(
        `not enough space for ${full.path}: the restore needs a reserve (${RESERVE_TEXT}). Purge set-aside files or enlarge the disk`,
      );
  });
  for (const [index, { folder }] of directories.entries()) {
    using list = new ListWriter<Entry>(join(folder, REPLAYED));
    for (const entry of skeleton.entries(index)) list.add(entry);
    list.flush();
  }
}
