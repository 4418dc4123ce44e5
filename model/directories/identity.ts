/** Decides whether the replicated directories are the ones that this node last replicated. */
import type { LoneCopy } from "../quorum/divergence.ts";
import { termOf } from "./generation.ts";

/** Stored in an extended attribute of the directory itself. */
export type IdentityMark = {
  readonly id: string;
  /** Rises while the directory is in use, which exposes a restored snapshot. */
  readonly generation: number;
  /** Hash of the module name and the path, which exposes swapped disks. */
  readonly owner: string;
};

/** Ordered by content. `rm -rf dir/*` leaves hidden files; `prestart` may add directories. */
export const CONTENTS = ["none", "hidden", "directories", "files"] as const;
export type Content = (typeof CONTENTS)[number];

export const hasLess = (now: Content, before: Content): boolean =>
  CONTENTS.indexOf(now) < CONTENTS.indexOf(before);

/** Device numbers are left out: they change across boots. */
export type DirectoryFacts = {
  readonly mark: IdentityMark | null;
  readonly inode: string;
  /** "0" if the file system does not record it. */
  readonly birthNs: string;
  readonly content: Content;
  readonly isOnRootDisk: boolean;
};

/** Stored in the state directory. */
export type DirectoryRecord = DirectoryFacts & {
  readonly mountPoint: string;
  /** The application has emptied the directory before, so it may be empty after a crash. */
  readonly isSpool?: boolean;
  /** Found emptied. Files that appear afterwards may be a partial restore. */
  readonly wasEmptied?: boolean;
  /** From the last report of the primary that this machine replaces. */
  readonly isInherited?: boolean;
};

export type Directory = {
  readonly path: string;
  readonly owner: string;
  readonly record: DirectoryRecord | null;
  /** Null if the directory does not exist. */
  readonly facts: DirectoryFacts | null;
  /** The mount point of the directory's disk, if nothing is mounted there; otherwise null. */
  readonly absentMount: string | null;
  /** A release that kept no records replicated this path, so it is not new even without one. */
  readonly wasReplicated?: boolean;
  /** The module's scripts rebuild it from its other directories on a new machine. */
  readonly isRebuilt?: boolean;
  /** Another directory of the module is on a data disk, whose generation gives the copy's age. */
  readonly hasDataDisk?: boolean;
};

export type Finding = {
  readonly kind: "same" | "added" | "emptied" | "replaced" | "unconfirmed" | "missing";
  readonly path: string;
  readonly text: string;
  readonly hasFiles: boolean;
  /** The generation in the directory's mark, if that mark describes its files. */
  readonly generation?: number | undefined;
  readonly loneCopy?: LoneCopy;
};

export function checkIdentity(directory: Directory): Finding {
  const { path, owner, record, facts, absentMount } = directory;
  const hasFiles = facts !== null && facts.content !== "none";
  const finding = (kind: Finding["kind"], text: string): Finding => ({
    kind,
    path,
    text: `${path} ${text}`,
    hasFiles,
    generation:
      kind !== "emptied" && facts?.mark?.owner === owner ? facts.mark.generation : undefined,
  });
  if (record !== null && facts !== null && isSameDirectory(record, facts)) {
    const mismatch = generationMismatch(record, facts);
    if (mismatch !== null) return finding("replaced", mismatch);
    if (record.wasEmptied === true || hasLess(facts.content, record.content)) {
      return finding("emptied", "was emptied while it was not replicated");
    }
    return finding("same", "is the directory last replicated");
  }
  const withoutDisk = hasFiles ? "unconfirmed" : "missing";
  if (absentMount !== null) {
    return finding(withoutDisk, `is missing its disk: nothing is mounted at ${absentMount}`);
  }
  if (record === null && directory.wasReplicated === true) {
    return finding("unconfirmed", "is not the directory last replicated: its disk may be missing");
  }
  if (record === null) return finding("added", "has not been replicated before");
  if (record.isInherited === true && record.isOnRootDisk && directory.hasDataDisk === true) {
    const kind = directory.isRebuilt === true ? "same" : "replaced";
    const lost = finding(kind, "was lost with the replaced machine's root disk");
    return { ...lost, generation: record.mark?.generation };
  }
  if (facts?.isOnRootDisk === true && !record.isOnRootDisk && record.isInherited !== true) {
    return finding(withoutDisk, "is missing its disk: it is now on the root file system");
  }
  if (facts?.mark != null && facts.mark.owner !== owner) {
    return finding("unconfirmed", "holds the data of another replicated directory");
  }
  const state = hasFiles ? "has other files" : "is empty";
  return finding("replaced", `is not the directory last replicated: it was replaced and ${state}`);
}

/** Why the generation contradicts the record; null if it does not. */
export function generationMismatch(record: DirectoryRecord, facts: DirectoryFacts): string | null {
  const [recorded, found] = [record.mark?.generation ?? 0, facts.mark?.generation ?? 0];
  if (found < recorded) return "is an older snapshot of the directory last replicated";
  const wasDemoted = record.isInherited === true && termOf(found) > termOf(recorded);
  return wasDemoted ? "became a secondary's copy after its machine last reported" : null;
}

/** `cp -a` copies the mark too, possibly before the files, so the inode must match as well. */
export function isSameDirectory(record: DirectoryFacts, facts: DirectoryFacts): boolean {
  if (record.birthNs !== facts.birthNs) return false;
  if (record.mark === null) return record.inode === facts.inode;
  const isSameInode = facts.birthNs !== "0" || record.inode === facts.inode;
  return isSameInode && record.mark.id === facts.mark?.id;
}

export const isWithin = (path: string, directory: string): boolean =>
  directory === "/" || path === directory || path.startsWith(`${directory}/`);

/** The mount points at or above `path` that fstab(5) mounts at boot. */
export function fstabMountPoints(fstab: string, path: string): string[] {
  return fstab.split("\n").flatMap((line) => {
    const [source = "", target = "", , options = ""] = line.trim().split(/\s+/);
    const mountPoint = target.replaceAll("\\040", " ").replace(/\/+$/, "");
    if (source.startsWith("#") || options.split(",").includes("noauto")) return [];
    return mountPoint.startsWith("/") && isWithin(path, mountPoint) ? [mountPoint] : [];
  });
}
