/** What a restore in place reads: a backup, a directory, or the set of an earlier restore. */

import { stat } from "node:fs/promises";
import { fileOfStore } from "../../platform/file-stores.ts";
import type { Bases, PlainSource } from "./delta-source.ts";
import type { OpenDirectory } from "./restore-disk.ts";
import type { DirectorySource } from "./source-tree.ts";
import type { Tally } from "./tally.ts";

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
  /**
   * Changes a copy of the base. `roots` are the copies of `paths`. The caller flushes. Resolves with
   * the change of `Tally.names`.
   */
  apply(folder: string, roots: readonly string[], onProgress: Progress): Promise<number>;
};

/** `folder` is the restore's working folder (delta-folder.ts), and `base` its name as a base. */
export type WorkingDirectory = OpenDirectory & { readonly folder: string; readonly base: string };
export type WithBases = <T>(use: (bases: Bases) => Promise<T>) => Promise<T>;
export type OriginPath = {
  /** As users know it. */
  readonly path: string;
  /** A `store` is the replicated directory of a single file, and a `file` is such a file by itself. */
  readonly kind: "directory" | "store" | "file";
  /** The folder of the origin that has it. */
  readonly storedAt: string;
  /** The space that a copy needs; 0 if that is unknown. */
  readonly bytes: number;
};

/** Where one path of an origin is prepared. */
export type Slot = OriginPath & {
  /** A new folder for temporary files. */
  readonly work: string;
  /** The replicated directory on whose disk it is. */
  readonly host: WorkingDirectory;
  /** The path becomes all of that directory. */
  readonly isExact: boolean;
};

export type Origin = {
  readonly name: string;
  readonly paths: readonly OriginPath[];
  readonly changes?: FurtherChanges | undefined;
  /** The sets that it reads. */
  readonly setIds?: readonly string[];
  /** Reads the origin where it is. The set of the previous files then depends on it. */
  readonly direct?:
    | {
        source(slot: Slot): Promise<PlainSource>;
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
  /** Copies a path into the new folder `name` of its host's working folder. The source's `path` is relative to the latter. `tally` is the origin's. */
  copy?(
    slot: Slot,
    name: string,
  ): Promise<{ source: DirectorySource; warning: string; tally: Tally }>;
  /** The origin may not last as long as the set, so it is copied if there is room. */
  readonly prefersCopy?: boolean;
};

/** The owner that the files of a path pass to. Undefined if that is root, as it may be before the application's first start. */
export async function ownerOf({
  host,
  isExact,
}: Slot): Promise<{ uid: number; gid: number; mode: number } | undefined> {
  const { uid, gid, mode } = await stat(host.root);
  return uid === 0 || !isExact ? undefined : { uid, gid, mode };
}

/** Describes a replicated directory. `folder` is the module's folder in the state directory. */
export function knownPath(folder: string, directory: string): Omit<OriginPath, "bytes"> {
  const path = fileOfStore(folder, directory);
  return {
    path: path ?? directory,
    kind: path === null ? "directory" : "store",
    storedAt: directory,
  };
}
