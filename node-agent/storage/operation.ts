/**
 * The operations that a primary sends to its secondary, in one total order per module. They are the
 * interface between the FUSE server and the replication stream.
 *
 * Files are identified by ids that the primary assigns. Ids `1..trees` are the roots, in the order
 * of the module's configuration. Any other id is introduced before its first use, by the operation
 * that creates the file, by `bind` or by `orphan`. A new attachment starts with only the roots.
 *
 * One thread applies each operation locally and, if that succeeds, submits it. The stream order is
 * therefore the order of effects, and a `bind` resolves to the same file on both nodes.
 *
 * Names are POSIX byte strings: at most 255 bytes, without `/` or NUL.
 */
import type { FileTime } from "../platform/linux/stat.ts";

/** Given by the primary; a positive safe integer. Never reused within an epoch. */
export type FileId = number;

/** The owner and mode that a new file got on the primary, after umask and setgid rules. */
export type Birth = {
  /** Type and permission bits as in stat(2) `st_mode`. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
};

export type Operation =
  /** Assigns `id` to the existing entry `name` in directory `parent`. */
  | {
      readonly kind: "bind";
      readonly id: FileId;
      readonly parent: FileId;
      readonly name: Uint8Array;
    }
  /** An empty file without a name (O_TMPFILE), in the directory that `orphanDirectory` has named. */
  | { readonly kind: "orphan"; readonly id: FileId; readonly birth: Birth }
  /** open(2) O_CREAT of a new regular file, or mknod(2) of any type; `rdev` as in stat(2). */
  | {
      readonly kind: "create";
      readonly parent: FileId;
      readonly name: Uint8Array;
      readonly id: FileId;
      readonly birth: Birth;
      readonly rdev: number;
    }
  | {
      readonly kind: "mkdir";
      readonly parent: FileId;
      readonly name: Uint8Array;
      readonly id: FileId;
      readonly birth: Birth;
    }
  | {
      readonly kind: "symlink";
      readonly parent: FileId;
      readonly name: Uint8Array;
      readonly id: FileId;
      readonly birth: Birth;
      readonly target: Uint8Array;
    }
  /** link(2): a further name for `id`. */
  | {
      readonly kind: "link";
      readonly id: FileId;
      readonly parent: FileId;
      readonly name: Uint8Array;
    }
  | { readonly kind: "unlink"; readonly parent: FileId; readonly name: Uint8Array }
  | { readonly kind: "rmdir"; readonly parent: FileId; readonly name: Uint8Array }
  /** renameat2(2) with its `flags` (RENAME_NOREPLACE 1, RENAME_EXCHANGE 2, RENAME_WHITEOUT 4). */
  | {
      readonly kind: "rename";
      readonly parent: FileId;
      readonly name: Uint8Array;
      readonly newParent: FileId;
      readonly newName: Uint8Array;
      readonly flags: number;
    }
  /** `data` is only valid during `submit`: the sink copies what it keeps. */
  | {
      readonly kind: "write";
      readonly id: FileId;
      readonly offsetBytes: number;
      readonly data: Uint8Array;
    }
  | { readonly kind: "truncate"; readonly id: FileId; readonly sizeBytes: number }
  /** fallocate(2) with its `mode` bits (KEEP_SIZE 1, PUNCH_HOLE 2, COLLAPSE 8, ZERO 16, INSERT 32). */
  | {
      readonly kind: "fallocate";
      readonly id: FileId;
      readonly mode: number;
      readonly offsetBytes: number;
      readonly lengthBytes: number;
    }
  /** Absent fields stay as they are. Times are set exactly, so that both copies agree to the nanosecond. */
  | {
      readonly kind: "setattr";
      readonly id: FileId;
      readonly mode?: number;
      readonly uid?: number;
      readonly gid?: number;
      readonly atime?: FileTime;
      readonly mtime?: FileTime;
    }
  /** setxattr(2) with its `flags` (XATTR_CREATE 1, XATTR_REPLACE 2); ACLs travel as their xattrs. */
  | {
      readonly kind: "setxattr";
      readonly id: FileId;
      readonly name: Uint8Array;
      readonly value: Uint8Array;
      readonly flags: number;
    }
  | { readonly kind: "removexattr"; readonly id: FileId; readonly name: Uint8Array }
  /** fsync(2)/fdatasync(2), also of a directory: acknowledged when `id` is on stable storage there. */
  | { readonly kind: "fsync"; readonly id: FileId; readonly dataOnly: boolean }
  /** syncfs(2) of the file system that holds the tree. */
  | { readonly kind: "syncfs"; readonly id: FileId }
  /**
   * A write intent (model/replication/write-intents.ts). The secondary only records it, in case the
   * primary crashes. `sought` means that the file is about to lose this name, and has others.
   */
  | {
      readonly kind: "touch";
      readonly tree: number;
      readonly path: Uint8Array;
      readonly what: "names" | "all" | "content" | "sought" | "everything";
      readonly startBytes: number;
      /** The end of the content range. MAX_SAFE_INTEGER means the end of the file. */
      readonly endBytes: number;
    }
  /** The primary's kernel has forgotten `id`: the secondary may close what it keeps open for it. */
  | { readonly kind: "forget"; readonly id: FileId };

/** As a uid or gid, leaves it as it is (chown(2)). */
export const UNCHANGED_ID = 0xffff_ffff;

/**
 * Names the directory of the next `orphan`, which can be linked only within that file system. It
 * has the form of a change without effect.
 */
export const orphanDirectory = (id: FileId): Operation => ({
  kind: "setattr",
  id,
  uid: UNCHANGED_ID,
});

export type OperationKind = Operation["kind"];

/** Receives the FUSE server's operations. Without a peer, it calls `done` at once. */
export interface OperationSink {
  /**
   * Queues one operation, on the data thread. `done` runs at most once, on the same thread, when
   * every required node has the operation: during this call, later, or never if the node is fenced.
   *
   * Returns false if the window of unacknowledged operations is full. The operation is still
   * queued, but the caller must stop reading requests until `onWindowOpen`.
   */
  submit(operation: Operation, done?: () => void): boolean;
  /** Sends the queued operations now, so that the peer's fsync starts early. */
  hurry(): void;
}

/** FALLOC_FL_COLLAPSE_RANGE and FALLOC_FL_INSERT_RANGE, which shift all later content. */
export const FALLOCATE_SHIFTS = 0x08 | 0x20;

/** How many bytes from its offset a `fallocate` may change. */
export const allocatedLength = (mode: number, lengthBytes: number): number =>
  (mode & FALLOCATE_SHIFTS) === 0 ? lengthBytes : Number.POSITIVE_INFINITY;
