/** What a restore in place reads: a backup, a directory, or the set of an earlier restore. */
import { stat } from "node:fs/promises";
import type { Bases, TreeSource } from "./delta-source.ts";
import type { OpenDirectory } from "./restore-disk.ts";

export type Progress = (text: string) => void;

export type FurtherChanges = {
  /** Names the resulting state in messages, in place of the backup. */
  readonly name: string;
  /** The directories that the changes refer to, in the order of their file ids. */
  readonly paths: readonly string[];
  readonly untilMs: number;
  /** The logs that lead from the base to that time. */
  readonly logs: readonly { readonly id: string; readonly segments: number }[];
  /** For `apply`. `folder` is empty, private and on the target's disk. */
  download(folder: string, onProgress: Progress): Promise<void>;
  /** Changes a copy of the base. `roots` are the copies of `paths`. The caller flushes. */
  apply(folder: string, roots: readonly string[], onProgress: Progress): Promise<void>;
};

/** `folder` is the restore's working folder (delta-folder.ts), and `base` its name as a base. */
export type WorkingDirectory = OpenDirectory & { readonly folder: string; readonly base: string };
export type WithBases = <T>(use: (bases: Bases) => Promise<T>) => Promise<T>;
export type Origin = {
  readonly name: string;
  /** The directories to replace, with the space that a copy of each needs; 0 if that is unknown. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly changes?: FurtherChanges | undefined;
  /** Reads the origin where it is. The set of the previous files then depends on it. */
  readonly direct?:
    | {
        source(directory: WorkingDirectory): Promise<TreeSource>;
        /** Opens the bases that are on this node. */
        openBases(handles: AsyncDisposableStack): Promise<Bases>;
        /** Mounts the remaining bases. */
        readonly withBackup?: WithBases | undefined;
        /** Keeps the origin for as long as the set, or rejects. Undefined if the node cannot. */
        readonly hold: (() => Promise<void>) | undefined;
        /** Completes the warning "only while …", if there is no `hold`. Undefined for no risk. */
        readonly condition: string | undefined;
      }
    | undefined;
  /** Copies the origin into the working folder. The source's `path` is relative to that folder. */
  copy?(
    directory: WorkingDirectory,
  ): Promise<{ source: TreeSource & { path: string }; warning: string }>;
  /** The origin may not last as long as the set, so it is copied if there is room. */
  readonly prefersCopy?: boolean;
};

/** Null if root owns the directory, as it may before the application's first start. */
export async function ownerOf({
  root,
}: OpenDirectory): Promise<{ uid: number; gid: number; mode: number } | undefined> {
  const { uid, gid, mode } = await stat(root);
  return uid === 0 ? undefined : { uid, gid, mode };
}
