/**
 * Applies the primary's operations to the secondary's real directories, in order. Names, modes,
 * owners and times get the primary's values, regardless of the local umask. Each name is one path
 * component, opened beneath a bound directory with openat2(2), so a peer cannot reach outside a
 * tree.
 *
 * An operation that cannot be applied exactly returns -errno, and the caller ends the stream. A
 * copy that is known to be outdated is safer than one that silently differs.
 */

import type { InodeRef, MutationListener } from "#model/replication/dirty-set.ts";
import { assertNever } from "#model/shared/assert.ts";
import { ERRNO, isSpaceError } from "../../platform/linux/errno.ts";
import {
  AT_EMPTY_PATH,
  AT_FDCWD,
  AT_REMOVEDIR,
  AT_SYMLINK_FOLLOW,
  chmod,
  close,
  descriptorPath,
  EMPTY_PATH,
  fchownat,
  fsync,
  ftruncate,
  linkat,
  mkdirat,
  mknodat,
  O_CLOEXEC,
  O_CREAT,
  O_DIRECTORY,
  O_EXCL,
  O_NOFOLLOW,
  O_PATH,
  O_RDWR,
  O_TMPFILE,
  openat,
  removexattr,
  S_IFLNK,
  S_IFMT,
  S_IFREG,
  setxattr,
  symlinkat,
  unlinkat,
  utimensat,
} from "../../platform/linux/file.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import { writeInPieces } from "../../platform/linux/write-in-pieces.ts";
import { Exclusions } from "../exclusions.ts";
import { allocateOrShrink, changesContent } from "../image/image-space.ts";
import { type Birth, type FileId, type Operation, UNCHANGED_ID } from "../operation.ts";
import { renameEntry } from "../rename-entry.ts";
import { HeldSpace } from "../space/held-space.ts";
import { joinPath, splitPath } from "../tree/tree.ts";
import { isWorthReplacing, replaceTruncated } from "../undo/replace-truncated.ts";
import type { TreeUndo, UndoSwitch } from "../undo-port.ts";
import { allocate, trimBeforeHole } from "./allocate.ts";
import { AppliedReports } from "./applied-reports.ts";
import { FileTable } from "./file-table.ts";
import { displace, isLocalEntry } from "./local-entries.ts";
import { afterOperation, beforeOperation, prepareOperations, undoOf } from "./operation-undo.ts";

const PERMISSIONS = 0o7777;
const SETUID_AND_SETGID = 0o6000;
const FIRST_ROOT: FileId = 1;
const PATH_FLAGS = O_PATH | O_NOFOLLOW | O_CLOEXEC;
const CREATE_FLAGS = O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
const CURRENT_DIRECTORY = cString(".");
const ACCESS_ACL = cString("system.posix_acl_access");
const NAME_IN_USE: readonly number[] = [ERRNO.EEXIST, ERRNO.ENOTEMPTY, ERRNO.EISDIR, ERRNO.ENOTDIR];

type OperationOf<K extends Operation["kind"]> = Extract<Operation, { kind: K }>;

export class Applier {
  readonly files: FileTable;
  observer?: { before(operation: Operation, files: FileTable, undo: TreeUndo | null): void };
  /** A file has a new inode, for which the activity log needs this write intent. */
  onReplaced?: (intent: Operation) => void;
  readonly #reports: AppliedReports;
  readonly #rootCount: number;
  readonly #stat = new Stat();
  readonly #otherStat = new Stat();

  readonly #space: HeldSpace;
  readonly #exclusions: readonly Exclusions[];
  readonly #images: readonly (Buffer | null)[];
  readonly #undo: UndoSwitch;
  #orphanDirectory = FIRST_ROOT;

  /** `roots`: readable descriptors of the real directories, in the order of the trees. */
  constructor(
    roots: readonly number[],
    options: {
      readonly space?: HeldSpace;
      readonly pathsMax?: number;
      readonly undo?: UndoSwitch;
      /** Indexed by tree. */
      readonly exclusions?: readonly (readonly Uint8Array[])[];
      /** Indexed by tree. */
      readonly images?: readonly (string | undefined)[];
    } = {},
  ) {
    this.#space = options.space ?? new HeldSpace();
    this.files = new FileTable(roots, this.#space, options.pathsMax);
    this.#exclusions = (options.exclusions ?? []).map((encoded) => new Exclusions(encoded));
    this.#images = (options.images ?? []).map((path) => (path ? Buffer.from(path) : null));
    this.#undo = options.undo ?? { trees: null };
    this.files.mustStayOpen = (tree, fd) => this.#undo.trees?.[tree]?.holdsLastLink(fd) === true;
    this.#rootCount = roots.length;
    this.#reports = new AppliedReports(roots, this.files);
  }

  set mutations(listener: MutationListener | null) {
    this.#reports.listener = listener;
  }

  fileOf(op: Operation): InodeRef | null {
    return this.#reports.fileOf(op);
  }

  /** Drops all file ids except the roots', for a new attachment. */
  reset(): void {
    this.files.clear();
    this.#orphanDirectory = FIRST_ROOT;
    this.#reports.reset();
  }

  /**
   * Announces upcoming operations, so that a rollback log can save a whole batch with one flush.
   */
  prepare(operations: readonly Operation[]): void {
    if (this.#undo.trees !== null) prepareOperations(this.#undo.trees, this.files, operations);
  }

  /** Returns 0, or -errno after a possibly partial effect. The caller runs fsync and syncfs. */
  apply(op: Operation): number {
    if (op.kind === "setattr" && op.uid === UNCHANGED_ID) {
      this.#orphanDirectory = op.id;
      return 0;
    }
    this.files.trim();
    const undo = this.#undo.trees;
    this.observer?.before(op, this.files, undo && (undoOf(undo, this.files, op) ?? null));
    this.#reports.before(op);
    let result = undo === null ? 0 : this.#saveOldState(undo, op);
    if (result === 0) result = this.#performWithSpaceRetry(op);
    if (result < 0 && NAME_IN_USE.includes(-result) && this.#moveLocalEntry(op)) {
      result = op.kind === "rmdir" ? 0 : this.#perform(op);
    }
    if (undo !== null && result === 0) afterOperation(undo, this.files, op);
    // `#setOwnerAndMode` has left the new file's attributes in `#stat`.
    const isCreated = op.kind === "create" && result === 0;
    this.#reports.after(op, isCreated ? this.#stat.inodeKey : null);
    return result;
  }

  /** 0 or -errno. */
  #saveOldState(trees: readonly TreeUndo[], op: Operation): number {
    const result = op.kind === "truncate" ? this.#replaceForSnapshot(trees, op) : 0;
    beforeOperation(trees, this.files, op);
    return result;
  }

  /** Replaces a file that is about to be truncated, if nothing else refers to its inode. 0 or -errno. */
  #replaceForSnapshot(
    trees: readonly TreeUndo[],
    { id, sizeBytes }: OperationOf<"truncate">,
  ): number {
    const oldFd = this.files.descriptor(id);
    const tree = this.files.treeOf(id) ?? -1;
    const undo = trees[tree];
    if (oldFd < 0 || !undo?.prefersRemoval?.(oldFd) || this.#stat.of(oldFd) < 0) return 0;
    const path = this.#reports.pathOf(id);
    if (path === null || this.#stat.linkCount !== 1 || this.#space.isOpenLocally(this.#stat))
      return 0;
    const { directory, name } = splitPath(path);
    const rootFd = this.files.descriptor(tree + 1);
    const directoryFd = openBeneath(
      rootFd,
      directory.length > 0 ? withNul(directory) : CURRENT_DIRECTORY,
      O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC,
      0,
    );
    if (directoryFd < 0) return 0;
    const isReplaceable =
      isWorthReplacing(this.#stat.sizeBytes, sizeBytes) &&
      this.#otherStat.at(directoryFd, withNul(name)) === 0 &&
      this.#otherStat.inodeKey === this.#stat.inodeKey &&
      this.files.pinBeforeUnlink(directoryFd, withNul(name)) === 0 &&
      this.files.isOnlyId(id);
    const fd = isReplaceable
      ? replaceTruncated(undo, { rootFd, directoryFd, name, oldFd, sizeBytes })
      : null;
    // The application will flush only the file, and expects its name to be durable already.
    const flushed = fd === null ? 0 : fsync(directoryFd);
    close(directoryFd);
    if (fd === null) return 0;
    this.files.replace(id, fd);
    this.#reports.reset();
    const endBytes = Number.MAX_SAFE_INTEGER;
    const intent: Operation = {
      kind: "touch",
      tree,
      path,
      what: "content",
      startBytes: 0,
      endBytes,
    };
    this.#reports.after(intent);
    this.onReplaced?.(intent);
    return flushed;
  }

  /** Repeats an operation that lacked space. A new file may exist already, without its owner or mode. */
  #performWithSpaceRetry(op: Operation): number {
    const result = this.#perform(op);
    if (!isSpaceError(result)) return result;
    return this.#space.retry(result, () =>
      "birth" in op && this.files.has(op.id)
        ? this.#setOwnerAndMode(this.files.descriptor(op.id), op.birth)
        : this.#perform(op),
    );
  }

  #perform(op: Operation): number {
    switch (op.kind) {
      case "write":
        return this.#write(op);
      case "bind":
        return this.#bind(op);
      case "create":
        return this.#create(op);
      case "mkdir":
        return this.#mkdir(op);
      case "symlink":
        return this.#symlink(op);
      case "orphan":
        return this.#orphan(op);
      case "link":
        return this.#link(op);
      case "unlink":
      case "rmdir":
        return this.#remove(op);
      case "rename":
        return this.#rename(op);
      case "truncate":
      case "fallocate":
        return this.#resize(op);
      case "setattr":
        return this.#setattr(op);
      case "setxattr":
      case "removexattr":
        return this.#setxattr(op);
      case "forget":
        this.files.forget(op.id);
        return 0;
      case "touch":
        return op.tree < this.#rootCount ? 0 : -ERRNO.EINVAL;
      case "fsync":
      case "syncfs":
        return 0;
      default:
        return assertNever(op);
    }
  }

  /** Frees the name that `op` needs, if only this node's excluded files occupy it. */
  #moveLocalEntry(op: Operation): boolean {
    if (!("parent" in op) || op.kind === "bind" || op.kind === "unlink") return false;
    const [id, name] = op.kind === "rename" ? [op.newParent, op.newName] : [op.parent, op.name];
    const tree = this.files.treeOf(id) ?? -1;
    const exclusions = this.#exclusions[tree];
    const directory = this.#reports.pathOf(id);
    if (exclusions === undefined || directory === null) return false;
    const parent = this.files.descriptor(id);
    if (!isLocalEntry(exclusions, parent, joinPath(directory, name))) return false;
    return displace(this.files.descriptor(tree + 1), parent, name, this.#undo.trees?.[tree]) === 0;
  }

  #write(op: OperationOf<"write">): number {
    const fd = this.files.opened(op.id);
    if (fd < 0) return fd;
    trimBeforeHole(fd, op.offsetBytes);
    let at = 0;
    while (at < op.data.length) {
      const rest = at === 0 ? op.data : op.data.subarray(at);
      const written = writeInPieces(fd, rest, op.offsetBytes + at);
      if (written === -ERRNO.EINTR) continue;
      if (written < 0) return written;
      if (written === 0) return -ERRNO.EIO;
      at += written;
    }
    return 0;
  }

  #bind(op: OperationOf<"bind">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const fd = openBeneath(parent, withNul(op.name), PATH_FLAGS, 0);
    if (fd < 0) return fd;
    const known = this.files.descriptor(op.id);
    if (known < 0) {
      this.files.addPath(op.id, fd);
      return 0;
    }
    // Binding an id again is valid only for another hard link of the same file.
    const isSame = this.#isSameFile(fd, known);
    close(fd);
    return isSame ? 0 : -ERRNO.ESTALE;
  }

  #isSameFile(a: number, b: number): boolean {
    if (this.#stat.of(a) < 0 || this.#otherStat.of(b) < 0) return false;
    return (
      this.#stat.inodeKey === this.#otherStat.inodeKey &&
      this.#stat.device === this.#otherStat.device
    );
  }

  #create(op: OperationOf<"create">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    if (this.files.has(op.id)) return -ERRNO.EEXIST;
    const name = withNul(op.name);
    if ((op.birth.mode & S_IFMT) === S_IFREG) {
      const fd = openBeneath(parent, name, CREATE_FLAGS, op.birth.mode & PERMISSIONS);
      if (fd < 0) return fd;
      this.files.addOpen(op.id, fd);
      return this.#setOwnerAndMode(fd, op.birth);
    }
    const created = mknodat(parent, name, op.birth.mode, op.rdev);
    return created < 0 ? created : this.#adopt(op.id, parent, name, op.birth);
  }

  #mkdir(op: OperationOf<"mkdir">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const name = withNul(op.name);
    const created = mkdirat(parent, name, op.birth.mode & PERMISSIONS);
    return created < 0 ? created : this.#adopt(op.id, parent, name, op.birth);
  }

  #symlink(op: OperationOf<"symlink">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const name = withNul(op.name);
    const created = symlinkat(withNul(op.target), parent, name);
    return created < 0 ? created : this.#adopt(op.id, parent, name, op.birth);
  }

  #adopt(id: FileId, parent: number, name: Uint8Array, birth: Birth): number {
    if (this.files.has(id)) return -ERRNO.EEXIST;
    const fd = openBeneath(parent, name, PATH_FLAGS, 0);
    if (fd < 0) return fd;
    this.files.addPath(id, fd);
    return this.#setOwnerAndMode(fd, birth);
  }

  #orphan(op: OperationOf<"orphan">): number {
    if (this.files.has(op.id)) return -ERRNO.EEXIST;
    const directory = this.files.descriptor(this.#orphanDirectory);
    if (directory < 0) return directory;
    const fd = openAnonymous(directory, op.id, op.birth.mode & PERMISSIONS);
    if (fd < 0) return fd;
    this.files.addOpen(op.id, fd);
    // The file's own ACL follows; the directory's default may have changed since it was created.
    const removed = removexattr(descriptorPath(fd), ACCESS_ACL);
    if (removed < 0 && removed !== -ERRNO.ENODATA && removed !== -ERRNO.EOPNOTSUPP) return removed;
    return this.#setOwnerAndMode(fd, op.birth);
  }

  /** Owner first: a change of owner clears the suid and sgid bits (chown(2)). */
  #setOwnerAndMode(fd: number, birth: Birth): number {
    const statResult = this.#stat.of(fd);
    if (statResult < 0) return statResult;
    const hasOwner = this.#stat.uid === birth.uid && this.#stat.gid === birth.gid;
    if (!hasOwner) {
      const owned = fchownat(fd, EMPTY_PATH, birth.uid, birth.gid, AT_EMPTY_PATH);
      if (owned < 0) return owned;
    }
    const hasKeptMode = hasOwner || (birth.mode & SETUID_AND_SETGID) === 0;
    if ((hasKeptMode && this.#stat.mode === birth.mode) || this.#stat.type === S_IFLNK) return 0;
    return chmod(descriptorPath(fd), birth.mode & PERMISSIONS);
  }

  #link(op: OperationOf<"link">): number {
    const fd = this.files.descriptor(op.id);
    if (fd < 0) return fd;
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const name = withNul(op.name);
    const linked = linkat(fd, EMPTY_PATH, parent, name, AT_EMPTY_PATH);
    if (linked !== -ERRNO.ENOENT && linked !== -ERRNO.EPERM) return linked;
    // Without CAP_DAC_READ_SEARCH the descriptor may only be named through /proc (linkat(2)).
    return linkat(AT_FDCWD, descriptorPath(fd), parent, name, AT_SYMLINK_FOLLOW);
  }

  #remove(op: OperationOf<"unlink" | "rmdir">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const name = withNul(op.name);
    const pinned = this.files.pinBeforeUnlink(parent, name);
    if (pinned < 0) return pinned;
    if (op.kind === "rmdir") return unlinkat(parent, name, AT_REMOVEDIR);
    return this.#removeAndFree(parent, name, () => unlinkat(parent, name, 0));
  }

  /** Runs `remove`, and leaves freeing the deleted file's blocks to `HeldSpace`. */
  #removeAndFree(directory: number, name: Uint8Array, remove: () => number): number {
    const fd = openBeneath(directory, name, PATH_FLAGS, 0);
    const removed = remove();
    if (fd >= 0) this.files.closeRemoved(fd);
    return removed;
  }

  #rename(op: OperationOf<"rename">): number {
    const parent = this.files.descriptor(op.parent);
    if (parent < 0) return parent;
    const newParent = this.files.descriptor(op.newParent);
    if (newParent < 0) return newParent;
    const newName = withNul(op.newName);
    const pinned = this.files.pinBeforeUnlink(newParent, newName);
    if (pinned < 0) return pinned;
    return this.#removeAndFree(newParent, newName, () =>
      renameEntry(parent, withNul(op.name), newParent, newName, op.flags),
    );
  }

  #resize(op: OperationOf<"truncate" | "fallocate">): number {
    const fd = this.files.opened(op.id);
    if (fd < 0) return fd;
    trimBeforeHole(fd, op.kind === "truncate" ? op.sizeBytes : op.offsetBytes);
    if (op.kind === "truncate") return ftruncate(fd, op.sizeBytes);
    if (!changesContent(op.mode) && this.#isImage(op.id))
      return allocateOrShrink(fd, () => allocate(fd, op.mode, op.offsetBytes, op.lengthBytes));
    return allocate(fd, op.mode, op.offsetBytes, op.lengthBytes);
  }

  #isImage(id: FileId): boolean {
    const image = this.#images[this.files.treeOf(id) ?? -1];
    const path = image ? this.#reports.pathOf(id) : null;
    return path !== null && image?.equals(path) === true;
  }

  #setattr(op: OperationOf<"setattr">): number {
    const fd = this.files.descriptor(op.id);
    if (fd < 0) return fd;
    if (op.uid !== undefined || op.gid !== undefined) {
      const [uid, gid] = [op.uid ?? UNCHANGED_ID, op.gid ?? UNCHANGED_ID];
      const owned = fchownat(fd, EMPTY_PATH, uid, gid, AT_EMPTY_PATH);
      if (owned < 0) return owned;
    }
    if (op.mode !== undefined) {
      const changed = chmod(descriptorPath(fd), op.mode & PERMISSIONS);
      if (changed < 0) return changed;
    }
    if (op.atime === undefined && op.mtime === undefined) return 0;
    const times = timespecs(op.atime ?? null, op.mtime ?? null);
    return utimensat(AT_FDCWD, descriptorPath(fd), times, 0);
  }

  #setxattr(op: OperationOf<"setxattr" | "removexattr">): number {
    const fd = this.files.descriptor(op.id);
    if (fd < 0) return fd;
    const name = withNul(op.name);
    if (op.kind === "removexattr") return removexattr(descriptorPath(fd), name);
    return setxattr(descriptorPath(fd), name, op.value, op.value.length, op.flags);
  }
}

/** Creates an unnamed file. Without O_TMPFILE support, creates a file and unlinks it. */
function openAnonymous(directory: number, id: FileId, mode: number): number {
  const fd = openat(directory, CURRENT_DIRECTORY, O_RDWR | O_TMPFILE | O_CLOEXEC, mode);
  if (fd !== -ERRNO.EOPNOTSUPP && fd !== -ERRNO.EISDIR) return fd;
  const name = cString(`.mirrorfarm-unlinked-${id}`);
  const created = openBeneath(directory, name, CREATE_FLAGS, mode);
  if (created >= 0) unlinkat(directory, name, 0);
  return created;
}
