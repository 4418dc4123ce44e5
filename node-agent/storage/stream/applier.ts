/**
 * Performs the primary's operations on the secondary's real directories, one after the other,
 * exactly: names, modes, owners and times become what they became on the primary, whatever umask
 * or rules hold here. Every name is a single component, opened beneath a directory that an id
 * already stands for (openat2(2)), so nothing a peer sends can lead outside a tree.
 *
 * It never guesses: an operation that cannot be performed as it was leaves -errno, and the caller
 * stops the stream there. Two copies that differ are worse than one copy that is known to be late.
 */

import type { MutationListener, SoughtFile } from "#model/replication/dirty-set.ts";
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
import { joinPath, splitPath } from "../fuse/paths.ts";
import { type Birth, type FileId, type Operation, UNCHANGED_ID } from "../operation.ts";
import { renameEntry } from "../rename-entry.ts";
import { HeldSpace } from "../space/held-space.ts";
import { isWorthReplacing, replaceTruncated } from "../undo/replace-truncated.ts";
import type { TreeUndo, UndoSwitch } from "../undo-port.ts";
import { allocate, trimBeforeHole } from "./allocate.ts";
import { AppliedReports } from "./applied-reports.ts";
import { FileTable } from "./file-table.ts";
import { displace, isLocalEntry } from "./local-entries.ts";
import { afterOperation, beforeOperation, prepareOperation, undoOf } from "./operation-undo.ts";

const PERMISSIONS = 0o7777;
const PATH_FLAGS = O_PATH | O_NOFOLLOW | O_CLOEXEC;
const CREATE_FLAGS = O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
const HERE = cString(".");
const ACCESS_ACL = cString("system.posix_acl_access");
const NAME_IN_USE: readonly number[] = [ERRNO.EEXIST, ERRNO.ENOTEMPTY, ERRNO.EISDIR, ERRNO.ENOTDIR];

type Of<K extends Operation["kind"]> = Extract<Operation, { kind: K }>;

export class Applier {
  readonly files: FileTable;
  /** Sees each operation before it is applied. */
  observer?: { before(operation: Operation, files: FileTable, undo: TreeUndo | null): void };
  /** A file has a new inode, for which the activity log needs this write intent. */
  onReplaced?: (intent: Operation) => void;
  readonly #reports: AppliedReports;
  readonly #rootCount: number;
  readonly #here = new Stat();
  readonly #there = new Stat();

  readonly #space: HeldSpace;
  readonly #exclusions: readonly Exclusions[];
  readonly #undo: UndoSwitch;
  #orphanDirectory: FileId | null = null;

  /** `roots`: readable descriptors of the real directories, in the order of the trees. */
  constructor(
    roots: readonly number[],
    o: {
      readonly space?: HeldSpace;
      readonly pathsMax?: number;
      readonly undo?: UndoSwitch;
      /** Of each tree. */
      readonly exclusions?: readonly (readonly Uint8Array[])[];
    } = {},
  ) {
    this.#space = o.space ?? new HeldSpace();
    this.files = new FileTable(roots, this.#space, o.pathsMax);
    this.#exclusions = (o.exclusions ?? []).map((encoded) => new Exclusions(encoded));
    this.#undo = o.undo ?? { trees: null };
    this.files.mustStayOpen = (tree, fd) => this.#undo.trees?.[tree]?.holdsLastLink(fd) === true;
    this.#rootCount = roots.length;
    this.#reports = new AppliedReports(roots, this.files);
  }

  /** Told of everything that is touched here. */
  set mutations(listener: MutationListener | null) {
    this.#reports.listener = listener;
  }

  fileOf(o: Operation): SoughtFile | null {
    return this.#reports.fileOf(o);
  }

  /** A new attachment: only the roots have ids. */
  reset(): void {
    this.files.clear();
    this.#orphanDirectory = null;
    this.#reports.reset();
  }

  /** `o` will be applied soon: a fallback saves for many operations with one flush. */
  prepare(o: Operation): void {
    if (this.#undo.trees !== null) prepareOperation(this.#undo.trees, this.files, o);
  }

  /** 0, or -errno with nothing promised about this operation. fsync and syncfs are the caller's. */
  apply(o: Operation): number {
    if (o.kind === "setattr" && o.uid === UNCHANGED_ID) {
      this.#orphanDirectory = o.id;
      return 0;
    }
    this.files.trim();
    const undo = this.#undo.trees;
    this.observer?.before(o, this.files, undo && (undoOf(undo, this.files, o) ?? null));
    this.#reports.before(o);
    let result = undo === null ? 0 : this.#saveOldState(undo, o);
    if (result === 0) result = this.#performWithRoom(o);
    if (result < 0 && NAME_IN_USE.includes(-result) && this.#moveLocalEntry(o)) {
      result = o.kind === "rmdir" ? 0 : this.#perform(o);
    }
    if (undo !== null && result === 0) afterOperation(undo, this.files, o);
    // What was made has just been looked at (`#settle`).
    const isBorn = o.kind === "create" && result === 0;
    this.#reports.after(o, isBorn ? this.#here.inodeKey : null);
    return result;
  }

  /** 0 or -errno. */
  #saveOldState(trees: readonly TreeUndo[], o: Operation): number {
    const result = o.kind === "truncate" ? this.#replaceForView(trees, o) : 0;
    beforeOperation(trees, this.files, o);
    return result;
  }

  /** Replaces a file that is about to be truncated, if nothing else refers to its inode. 0 or -errno. */
  #replaceForView(trees: readonly TreeUndo[], { id, sizeBytes }: Of<"truncate">): number {
    const oldFd = this.files.descriptor(id);
    const tree = this.files.treeOf(id) ?? -1;
    const undo = trees[tree];
    if (oldFd < 0 || !undo?.prefersRemoval?.(oldFd) || this.#here.of(oldFd) < 0) return 0;
    const path = this.#reports.pathOf(id);
    if (path === null || this.#here.linkCount !== 1 || this.#space.isOpenLocally(this.#here))
      return 0;
    const { directory, name } = splitPath(path);
    const rootFd = this.files.descriptor(tree + 1);
    const directoryFd = openBeneath(
      rootFd,
      directory.length > 0 ? withNul(directory) : HERE,
      O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC,
      0,
    );
    if (directoryFd < 0) return 0;
    const isReplaceable =
      isWorthReplacing(this.#here.sizeBytes, sizeBytes) &&
      this.#there.at(directoryFd, withNul(name)) === 0 &&
      this.#there.inodeKey === this.#here.inodeKey &&
      this.files.keepFrom(directoryFd, withNul(name)) === 0 &&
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
  #performWithRoom(o: Operation): number {
    const result = this.#perform(o);
    if (!isSpaceError(result)) return result;
    return this.#space.retry(result, () =>
      "birth" in o && this.files.has(o.id)
        ? this.#settle(this.files.descriptor(o.id), o.birth)
        : this.#perform(o),
    );
  }

  #perform(o: Operation): number {
    switch (o.kind) {
      case "write":
        return this.#write(o);
      case "bind":
        return this.#bind(o);
      case "create":
        return this.#create(o);
      case "mkdir":
        return this.#mkdir(o);
      case "symlink":
        return this.#symlink(o);
      case "orphan":
        return this.#orphan(o);
      case "link":
        return this.#link(o);
      case "unlink":
      case "rmdir":
        return this.#remove(o);
      case "rename":
        return this.#rename(o);
      case "truncate":
      case "fallocate":
        return this.#resize(o);
      case "setattr":
        return this.#setattr(o);
      case "setxattr":
      case "removexattr":
        return this.#setxattr(o);
      case "forget":
        this.files.forget(o.id);
        return 0;
      case "touch":
        return o.tree < this.#rootCount ? 0 : -ERRNO.EINVAL;
      case "fsync":
      case "syncfs":
        return 0;
      default:
        return assertNever(o);
    }
  }

  /** Frees the name that `o` needs, if only this node's local files hold it. */
  #moveLocalEntry(o: Operation): boolean {
    if (!("parent" in o) || o.kind === "bind" || o.kind === "unlink") return false;
    const [id, name] = o.kind === "rename" ? [o.newParent, o.newName] : [o.parent, o.name];
    const tree = this.files.treeOf(id) ?? -1;
    const exclusions = this.#exclusions[tree];
    const directory = this.#reports.pathOf(id);
    if (exclusions === undefined || directory === null) return false;
    const parent = this.files.descriptor(id);
    if (!isLocalEntry(exclusions, parent, joinPath(directory, name))) return false;
    return displace(this.files.descriptor(tree + 1), parent, name) === 0;
  }

  #write(o: Of<"write">): number {
    const fd = this.files.opened(o.id);
    if (fd < 0) return fd;
    trimBeforeHole(fd, o.offsetBytes);
    let at = 0;
    while (at < o.data.length) {
      const rest = at === 0 ? o.data : o.data.subarray(at);
      const written = writeInPieces(fd, rest, o.offsetBytes + at);
      if (written === -ERRNO.EINTR) continue;
      if (written < 0) return written;
      if (written === 0) return -ERRNO.EIO;
      at += written;
    }
    return 0;
  }

  #bind(o: Of<"bind">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const fd = openBeneath(parent, withNul(o.name), PATH_FLAGS, 0);
    if (fd < 0) return fd;
    const known = this.files.descriptor(o.id);
    if (known < 0) {
      this.files.addPath(o.id, fd);
      return 0;
    }
    // A further bind of the same file (it has several names) is harmless; of another it is not.
    const isSame = this.#isSameFile(fd, known);
    close(fd);
    return isSame ? 0 : -ERRNO.ESTALE;
  }

  #isSameFile(a: number, b: number): boolean {
    if (this.#here.of(a) < 0 || this.#there.of(b) < 0) return false;
    return this.#here.inodeKey === this.#there.inodeKey && this.#here.device === this.#there.device;
  }

  #create(o: Of<"create">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    if (this.files.has(o.id)) return -ERRNO.EEXIST;
    const name = withNul(o.name);
    if ((o.birth.mode & S_IFMT) === S_IFREG) {
      const fd = openBeneath(parent, name, CREATE_FLAGS, o.birth.mode & PERMISSIONS);
      if (fd < 0) return fd;
      this.files.addOpen(o.id, fd);
      return this.#settle(fd, o.birth);
    }
    const made = mknodat(parent, name, o.birth.mode, o.rdev);
    return made < 0 ? made : this.#adopt(o.id, parent, name, o.birth);
  }

  #mkdir(o: Of<"mkdir">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const name = withNul(o.name);
    const made = mkdirat(parent, name, o.birth.mode & PERMISSIONS);
    return made < 0 ? made : this.#adopt(o.id, parent, name, o.birth);
  }

  #symlink(o: Of<"symlink">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const name = withNul(o.name);
    const made = symlinkat(withNul(o.target), parent, name);
    return made < 0 ? made : this.#adopt(o.id, parent, name, o.birth);
  }

  /** Gives what was just made its id, owner and mode. */
  #adopt(id: FileId, parent: number, name: Uint8Array, birth: Birth): number {
    if (this.files.has(id)) return -ERRNO.EEXIST;
    const fd = openBeneath(parent, name, PATH_FLAGS, 0);
    if (fd < 0) return fd;
    this.files.addPath(id, fd);
    return this.#settle(fd, birth);
  }

  #orphan(o: Of<"orphan">): number {
    if (this.files.has(o.id)) return -ERRNO.EEXIST;
    // A primary of release 0.2.0 names no directory and sends no inherited ACL.
    const directory = this.files.descriptor(this.#orphanDirectory ?? 1);
    if (directory < 0) return directory;
    const fd = openAnonymous(directory, o.id, o.birth.mode & PERMISSIONS);
    if (fd < 0) return fd;
    this.files.addOpen(o.id, fd);
    if (this.#orphanDirectory !== null) {
      // The file's own ACL follows; the directory's default may have changed since it was created.
      const removed = removexattr(descriptorPath(fd), ACCESS_ACL);
      if (removed < 0 && removed !== -ERRNO.ENODATA && removed !== -ERRNO.EOPNOTSUPP)
        return removed;
    }
    return this.#settle(fd, o.birth);
  }

  /** Owner first: a change of owner clears the suid and sgid bits (chown(2)). */
  #settle(fd: number, birth: Birth): number {
    const looked = this.#here.of(fd);
    if (looked < 0) return looked;
    if (this.#here.uid !== birth.uid || this.#here.gid !== birth.gid) {
      const owned = fchownat(fd, EMPTY_PATH, birth.uid, birth.gid, AT_EMPTY_PATH);
      if (owned < 0) return owned;
    } else if (this.#here.mode === birth.mode) {
      return 0;
    }
    if (this.#here.type === S_IFLNK) return 0;
    return chmod(descriptorPath(fd), birth.mode & PERMISSIONS);
  }

  #link(o: Of<"link">): number {
    const fd = this.files.descriptor(o.id);
    if (fd < 0) return fd;
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const name = withNul(o.name);
    const linked = linkat(fd, EMPTY_PATH, parent, name, AT_EMPTY_PATH);
    if (linked !== -ERRNO.ENOENT && linked !== -ERRNO.EPERM) return linked;
    // Without CAP_DAC_READ_SEARCH the descriptor may only be named through /proc (linkat(2)).
    return linkat(AT_FDCWD, descriptorPath(fd), parent, name, AT_SYMLINK_FOLLOW);
  }

  #remove(o: Of<"unlink" | "rmdir">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const name = withNul(o.name);
    const kept = this.files.keepFrom(parent, name);
    if (kept < 0) return kept;
    if (o.kind === "rmdir") return unlinkat(parent, name, AT_REMOVEDIR);
    return this.#outliving(parent, name, () => unlinkat(parent, name, 0));
  }

  /** Takes `name` away by `remove`, and leaves the freeing of a deleted file to `HeldSpace`. */
  #outliving(directory: number, name: Uint8Array, remove: () => number): number {
    const fd = openBeneath(directory, name, PATH_FLAGS, 0);
    const removed = remove();
    if (fd >= 0) this.files.closeRemoved(fd);
    return removed;
  }

  #rename(o: Of<"rename">): number {
    const parent = this.files.descriptor(o.parent);
    if (parent < 0) return parent;
    const newParent = this.files.descriptor(o.newParent);
    if (newParent < 0) return newParent;
    const newName = withNul(o.newName);
    const kept = this.files.keepFrom(newParent, newName);
    if (kept < 0) return kept;
    return this.#outliving(newParent, newName, () =>
      renameEntry(parent, withNul(o.name), newParent, newName, o.flags),
    );
  }

  #resize(o: Of<"truncate" | "fallocate">): number {
    const fd = this.files.opened(o.id);
    if (fd < 0) return fd;
    trimBeforeHole(fd, o.kind === "truncate" ? o.sizeBytes : o.offsetBytes);
    if (o.kind === "truncate") return ftruncate(fd, o.sizeBytes);
    return allocate(fd, o.mode, o.offsetBytes, o.lengthBytes);
  }

  #setattr(o: Of<"setattr">): number {
    const fd = this.files.descriptor(o.id);
    if (fd < 0) return fd;
    if (o.uid !== undefined || o.gid !== undefined) {
      const [uid, gid] = [o.uid ?? UNCHANGED_ID, o.gid ?? UNCHANGED_ID];
      const owned = fchownat(fd, EMPTY_PATH, uid, gid, AT_EMPTY_PATH);
      if (owned < 0) return owned;
    }
    if (o.mode !== undefined) {
      const changed = chmod(descriptorPath(fd), o.mode & PERMISSIONS);
      if (changed < 0) return changed;
    }
    if (o.atime === undefined && o.mtime === undefined) return 0;
    const times = timespecs(o.atime ?? null, o.mtime ?? null);
    return utimensat(AT_FDCWD, descriptorPath(fd), times, 0);
  }

  #setxattr(o: Of<"setxattr" | "removexattr">): number {
    const fd = this.files.descriptor(o.id);
    if (fd < 0) return fd;
    const name = withNul(o.name);
    if (o.kind === "removexattr") return removexattr(descriptorPath(fd), name);
    return setxattr(descriptorPath(fd), name, o.value, o.value.length, o.flags);
  }
}

/** A file without a name; by O_TMPFILE, or where the file system lacks it, made and unlinked. */
function openAnonymous(directory: number, id: FileId, mode: number): number {
  const fd = openat(directory, HERE, O_RDWR | O_TMPFILE | O_CLOEXEC, mode);
  if (fd !== -ERRNO.EOPNOTSUPP && fd !== -ERRNO.EISDIR) return fd;
  const name = cString(`.mirrorfarm-unlinked-${id}`);
  const made = openBeneath(directory, name, CREATE_FLAGS, mode);
  if (made >= 0) unlinkat(directory, name, 0);
  return made;
}
