/** Replays the archive on skeletons, and writes each directory's resulting list. */
import { statfsSync } from "node:fs";
import { join } from "node:path";
import { NO_SPACE } from "#model/backup/restore-space.ts";
import { assert } from "#model/shared/assert.ts";
import { RESERVE_TEXT, spareOf } from "../../platform/linux/disk-space.ts";
import { raiseDescriptorLimit } from "../../platform/linux/identity.ts";
import { REPLAY_DESCRIPTORS, replay } from "../archive/replay.ts";
import { type Bases, type PlainSource, SKELETON, SourceReader } from "./delta-source.ts";
import { Skeleton } from "./replay-skeleton.ts";
import { RestoreError } from "./restore-error.ts";
import { SourceTree } from "./source-tree.ts";
import { type Entry, ListWriter } from "./tree-list.ts";

export type ReplayListing = {
  /** In the order of their file ids. */
  readonly directories: readonly {
    readonly path: string;
    /** For temporary files. */
    readonly work: string;
    readonly source: PlainSource;
  }[];
  /** The disk may be used beyond its reserve. */
  readonly usesReserve?: boolean | undefined;
  readonly bases: Bases;
  readonly logs: readonly { readonly id: string; readonly segments: number }[];
  readonly untilMs: number;
};

/** The directories whose lists a replay has written, and the folders of their content. */
export type ReplayedTrees = Pick<ReplayListing, "directories" | "bases">;

export async function listReplayed(
  { directories, bases, logs, untilMs, usesReserve }: ReplayListing,
  onSegment: (reachedMs: number) => void,
): Promise<void> {
  raiseDescriptorLimit(REPLAY_DESCRIPTORS);
  using reader = new SourceReader(bases);
  using skeleton = new Skeleton(
    directories.map(({ work, source }) => {
      assert(source.kind === "directory", "an archive starts from a backup");
      const { base } = source;
      return {
        folder: join(work, SKELETON),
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
    const full = directories.find(({ work }) => spareOf(statfsSync(work)) < 0);
    if (full !== undefined && !usesReserve)
      throw new RestoreError(
        "noSpace",
        `${NO_SPACE} for ${full.path}: the restore needs a reserve (${RESERVE_TEXT}). Purge set-aside files or enlarge the disk`,
      );
  });
  for (const [index, { source }] of directories.entries()) {
    assert(source.kind === "directory" && source.replayed !== undefined, "a replay has a list");
    using list = new ListWriter<Entry>(source.replayed);
    for (const entry of skeleton.entries(index)) list.add(entry);
    list.flush();
  }
  skeleton.requireComplete();
}
