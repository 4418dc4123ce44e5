/** GETATTR, SETATTR and STATFS. */

import { ERRNO } from "../../../platform/linux/errno.ts";
import {
  AT_EMPTY_PATH,
  chmod,
  descriptorPath,
  EMPTY_PATH,
  fchownat,
  ftruncate,
  getxattr,
  S_IFLNK,
  truncate,
  utimensat,
} from "../../../platform/linux/file.ts";
import { cString } from "../../../platform/linux/library.ts";
import type { FileTime } from "../../../platform/linux/stat.ts";
import { type Stat, timespecs } from "../../../platform/linux/stat.ts";
import type { FileId, Operation } from "../../operation.ts";
import type { Node } from "../inode-table.ts";
import { putAttrOut, putStatfsOut } from "../protocol/attributes.ts";
import { isWriteTime } from "../protocol/cached-requests.ts";
import { FATTR } from "../protocol/opcodes.ts";
import { Reply } from "../protocol/request.ts";
import { type Handler, LATER, type TreeContext } from "../tree-context.ts";
import { setWriteTime } from "./cached-time.ts";
import { isChownByOwner, strippedMode } from "./privileges.ts";

const PERMISSIONS = 0o7777;
const UNCHANGED = 0xffffffff;
const STATFS_BYTES = 120;
const ADDED = FATTR.FH | FATTR.CTIME;
/** What chmod(1) and chown(1) ask for, in one request or two, with what the kernel adds to it. */
const RIGHTS = FATTR.MODE | FATTR.UID | FATTR.GID | FATTR.KILL_SUIDGID | ADDED;
/** What utimensat(2) asks for, with what the kernel adds to it. */
const TIMES = FATTR.ATIME | FATTR.ATIME_NOW | FATTR.MTIME | FATTR.MTIME_NOW | ADDED;

export const getattr: Handler = (tree, node) => {
  const fd = tree.nodes.descriptor(node);
  const described = fd < 0 ? fd : tree.stat.of(fd);
  return described < 0 ? described : putAttrOut(tree.reply, tree.stat, tree.validity);
};

export const statfs: Handler = ({ replies, space, nodes, reservedBytes }) => {
  const deferred = replies.defer(0);
  space.statfs(nodes.root.fd, reservedBytes, (result) => {
    if (typeof result === "number") return replies.complete(deferred, result);
    const reply = new Reply(STATFS_BYTES);
    deferred.payload = reply.payload(0, putStatfsOut(reply, result));
    replies.complete(deferred, 0);
  });
  return LATER;
};

const CAPABILITY = cString("security.capability");

const rightsOf = ({ mode, uid, gid }: Stat): string => `${mode} ${uid} ${gid}`;

/** Null when there may be more that chown(2) takes away, or it cannot be told. */
function plainRights({ stat }: TreeContext, fd: number): string | null {
  if (stat.of(fd) < 0) return null;
  const isPlain = getxattr(descriptorPath(fd), CAPABILITY, null, 0) === -ERRNO.ENODATA;
  return isPlain ? rightsOf(stat) : null;
}

/** What of a SETATTR took effect, should a later part of it fail. */
type Applied = {
  error: number;
  hasOwner: boolean;
  hasMode: boolean;
  hasSize: boolean;
  hasTimes: boolean;
};

export const setattr: Handler = (tree, node) => {
  if (isWriteTime(tree.request)) return setWriteTime(tree, node);
  const valid = tree.request.u32(40);
  const fd = tree.nodes.descriptor(node);
  if (fd < 0) return fd;
  const id = tree.bindings.idOf(node);
  if (id < 0) return tree.fault("setattr", id);
  const was = (valid & ~RIGHTS) === 0 ? plainRights(tree, fd) : null;
  const applied = apply(tree, node, fd, valid);
  if ((valid & ~ADDED) === 0 && isChownByOwner(tree, node, fd)) {
    applied.error = strip(tree, fd, applied);
  }
  const described = tree.stat.of(fd);
  if (described < 0) return tree.fault("setattr", described);
  report(tree, node, applied);
  // An error carries no attributes, although some may have changed.
  if (applied.error < 0) tree.replies.invalidateAttributes();
  const length = putAttrOut(tree.reply, tree.stat, tree.validity);
  // Who unpacks an archive gives each file the owner that it has: the peer's has it too.
  const isSame = was === rightsOf(tree.stat);
  const operations = id > 0 && !isSame ? describe(tree, id, valid, applied) : [];
  if (applied.hasTimes && (valid & FATTR.MTIME) !== 0) tree.times.told(node);
  const last = operations.pop();
  for (const operation of operations) tree.submit(operation);
  if (last === undefined) return applied.error < 0 ? applied.error : length;
  // Nobody waits for the peer to have a time, as with the times that writes set.
  const isAwaited = (valid & ~TIMES) !== 0;
  if (applied.error === 0 && isAwaited) return tree.replicate(last, length);
  tree.submit(last);
  // A part of it may have taken effect before the failure: the peer must have that part as well.
  return applied.error < 0 ? applied.error : length;
};

/** Owner, mode, size, times, in this order: chown(2) clears bits that chmod(2) may then set. */
function apply(tree: TreeContext, node: Node, fd: number, valid: number): Applied {
  const { request } = tree;
  const done: Applied = {
    error: 0,
    hasOwner: false,
    hasMode: false,
    hasSize: false,
    hasTimes: false,
  };
  if ((valid & (FATTR.UID | FATTR.GID)) !== 0) {
    const uid = (valid & FATTR.UID) !== 0 ? request.u32(116) : UNCHANGED;
    const gid = (valid & FATTR.GID) !== 0 ? request.u32(120) : UNCHANGED;
    // Whether setgid stays depends on the group before the change.
    const mode = request.uid !== 0 && tree.stat.of(fd) === 0 ? strippedMode(tree) : null;
    done.error = fchownat(fd, EMPTY_PATH, uid, gid, AT_EMPTY_PATH);
    if (done.error < 0) return done;
    done.hasOwner = true;
    if (mode !== null) done.error = chmod(descriptorPath(fd), mode);
    if (done.error < 0) return done;
  }
  if ((valid & FATTR.MODE) !== 0) {
    done.error = chmod(descriptorPath(fd), request.u32(108) & PERMISSIONS);
    if (done.error < 0) return done;
    done.hasMode = true;
  }
  if ((valid & FATTR.SIZE) !== 0) {
    done.error = resize(tree, fd, valid);
    if (done.error < 0) return done;
    done.hasSize = true;
    if ((valid & FATTR.KILL_SUIDGID) !== 0) {
      done.error = strip(tree, fd, done);
      if (done.error < 0) return done;
    }
    tree.times.mark(node);
  }
  if ((valid & (FATTR.ATIME | FATTR.MTIME)) !== 0) {
    done.error = utimensat(fd, EMPTY_PATH, askedTimes(tree, valid), AT_EMPTY_PATH);
    if (done.error < 0) return done;
    done.hasTimes = true;
    if ((valid & FATTR.MTIME) !== 0) node.writeTime = null;
  }
  return done;
}

function strip(tree: TreeContext, fd: number, done: Applied): number {
  const described = tree.stat.of(fd);
  if (described < 0) return described;
  const mode = strippedMode(tree);
  if (mode === null) return 0;
  done.hasMode = true;
  return chmod(descriptorPath(fd), mode);
}

function resize(tree: TreeContext, fd: number, valid: number): number {
  const size = tree.request.u64(56);
  if (!Number.isSafeInteger(size)) return -ERRNO.EFBIG;
  const handle = (valid & FATTR.FH) !== 0 ? tree.handles.get(tree.request.u64(48)) : undefined;
  // An open file may be truncated whatever its mode; so may any by us, unless we are not root.
  return handle === undefined ? truncate(descriptorPath(fd), size) : ftruncate(handle.fd, size);
}

function askedTimes(tree: TreeContext, valid: number): Uint8Array {
  const { request } = tree;
  const asked = (set: number, now: number, at: number, nanosecondsAt: number) => {
    if ((valid & set) === 0) return null;
    if ((valid & now) !== 0) return "now" as const;
    const time: FileTime = { seconds: request.s64(at), nanoseconds: request.u32(nanosecondsAt) };
    return time;
  };
  const atime = asked(FATTR.ATIME, FATTR.ATIME_NOW, 72, 96);
  return timespecs(atime, asked(FATTR.MTIME, FATTR.MTIME_NOW, 80, 100));
}

function report(tree: TreeContext, node: Node, applied: Applied): void {
  if (applied.hasSize) tree.reports.file(node, tree.stat.sizeBytes);
  else tree.reports.attributes(node);
}

/** The facts as they came to be (in `tree.stat`), not as they were asked for. */
function describe(tree: TreeContext, id: FileId, valid: number, applied: Applied): Operation[] {
  const { stat } = tree;
  const operations: Operation[] = [];
  if (applied.hasSize) operations.push({ kind: "truncate", id, sizeBytes: stat.sizeBytes });
  if (!applied.hasOwner && !applied.hasMode && !applied.hasTimes) return operations;
  // A change of owner clears bits of the mode, so the mode goes along with it. A symlink has none.
  const hasMode = (applied.hasOwner || applied.hasMode) && stat.type !== S_IFLNK;
  operations.push({
    kind: "setattr",
    id,
    ...(hasMode ? { mode: stat.mode & PERMISSIONS } : {}),
    ...(applied.hasOwner ? { uid: stat.uid, gid: stat.gid } : {}),
    ...(applied.hasTimes && (valid & FATTR.ATIME) !== 0 ? { atime: stat.atime } : {}),
    ...(applied.hasTimes && (valid & FATTR.MTIME) !== 0 ? { mtime: stat.mtime } : {}),
  });
  return operations;
}
