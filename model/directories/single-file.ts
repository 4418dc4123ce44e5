/**
 * A single replicated file stays an ordinary file on each node. Its *store* is a replicated
 * directory that holds a copy. These rules decide in which direction the two are made equal.
 */
import { isWithin } from "./identity.ts";

/** Every change copies the whole file, so a larger one is copied only at a start, stop or backup. */
export const FILE_BYTES_MAX = 16 * 1024 * 1024;

/** A hash of a file's content, owner and mode; null if the file does not exist. */
export type Digest = string | null;

/** `seed`: the store has not been replicated yet, and starts with this node's file. */
export type FileRole = "seed" | "primary" | "standby";

/** Kept on each node, and not replicated. */
export type FileRecord = {
  /** The node's role when the record was written. */
  readonly role: FileRole;
  /** The last version that the file and the store both had. */
  readonly agreed: Digest;
  /** The version that was being copied to the store, which may or may not have arrived. */
  readonly pending?: Digest | undefined;
};

/**
 * `publish` copies the file to the store, and `apply` the store to the file. `setAside` is an
 * `apply` that first saves the file, because no other copy of this version may exist.
 */
export type FileAction = "none" | "publish" | "apply" | "setAside";

/** This node's file has had the version that is in the store. */
export const isOwnVersion = (record: FileRecord | null, stored: Digest): boolean =>
  record !== null && (stored === record.agreed || stored === record.pending);

/** The store has nothing newer than this node's file, whatever has happened to that file. */
export const isFileCurrent = (record: FileRecord | null, stored: Digest): boolean =>
  record === null ? stored === null : record.role !== "standby" && isOwnVersion(record, stored);

/**
 * A store that a restore or a resync has filled is not overwritten. One that the module has no
 * record of is left over from another module, and gives way to the node's file.
 */
export const maySeed = (
  record: FileRecord | null,
  stored: Digest,
  { wasReplicated, hasFile }: { readonly wasReplicated: boolean; readonly hasFile: boolean },
): boolean =>
  wasReplicated
    ? stored === null && record === null
    : stored === null || (record === null ? hasFile : isOwnVersion(record, stored));

export function decideFileAction(
  role: FileRole,
  record: FileRecord | null,
  local: Digest,
  stored: Digest,
): FileAction {
  if (local === stored) return "none";
  if (role === "seed" || (role === "primary" && isFileCurrent(record, stored))) return "publish";
  return local === null || local === record?.agreed ? "apply" : "setAside";
}

const NODE_PATHS = [
  ...["passwd", "shadow", "group", "gshadow", "fstab", "hostname", "hosts", "machine-id"],
  "mirrorfarm",
].map((name) => `/etc/${name}`);

/** These describe the machine, so the other node's version would break it. */
export const isNodeFile = (path: string): boolean =>
  NODE_PATHS.some((nodePath) => isWithin(path, nodePath));
