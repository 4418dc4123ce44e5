import { ERRNO } from "../../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  ftruncate,
  O_CLOEXEC,
  O_CREAT,
  O_DIRECTORY,
  O_EXCL,
  O_NOATIME,
  O_NOFOLLOW,
  O_PATH,
  O_RDONLY,
  O_RDWR,
  O_TMPFILE,
  O_TRUNC,
  O_WRONLY,
  openat,
} from "../../../platform/linux/file.ts";
import { cString } from "../../../platform/linux/library.ts";
import { type FileId, orphanDirectory } from "../../operation.ts";
import { Handle, isWriting } from "../handle-table.ts";
import type { Node } from "../inode-table.ts";
import { sendAttributes } from "../orphan.ts";
import { ENTRY_OUT_BYTES, putOpenOut } from "../protocol/attributes.ts";
import { FOPEN_CACHE_DIR, FOPEN_KEEP_CACHE } from "../protocol/opcodes.ts";
import type { Handler, TreeContext } from "../tree-context.ts";
import { forget } from "./lookup.ts";
import { registerCreated } from "./namespace.ts";

/**
 * Opens the real file with only the caller's access mode and O_NOATIME. O_APPEND would make
 * pwrite(2) ignore the kernel's offsets, O_DIRECT needs aligned buffers, and O_SYNC would add a
 * redundant local flush (see data.ts). A writer also gets read access, which the writeback cache
 * and a failed fallocate(2) need.
 */
function openReal(fd: number, flags: number): number {
  const noAccessTime = flags & O_NOATIME;
  const common = O_CLOEXEC | noAccessTime;
  if (!isWriting(flags)) return openat(AT_FDCWD, descriptorPath(fd), O_RDONLY | common, 0);
  const opened = openat(AT_FDCWD, descriptorPath(fd), O_RDWR | common, 0);
  // Without root: a file that its owner may write but not read.
  if (opened !== -ERRNO.EACCES) return opened;
  return openat(AT_FDCWD, descriptorPath(fd), O_WRONLY | common, 0);
}

export const open: Handler = (tree, node) => {
  const flags = tree.request.u32(40);
  if (isWriting(flags)) {
    if (tree.role === "secondary") return -ERRNO.EROFS;
    // Bind the file now: it may be written after it has lost this name.
    const id = tree.bindings.idOf(node);
    if (id < 0) return tree.fault("bind", id);
  }
  const fd = tree.nodes.descriptor(node);
  const opened = fd < 0 ? fd : openReal(fd, flags);
  if (opened < 0) return opened;
  const handle = new Handle(opened, node, flags, tree.request.uid);
  handle.isUncached = tree.role === "secondary";
  const number = tree.handles.add(handle);
  tree.noteUse(node);
  tree.image?.opened(handle);
  return putOpenOut(tree.reply, 0, number, tree.openFlags(node));
};

const CURRENT = cString(".");

/**
 * The kernel caches a primary's listings, and discards one when its directory has changed. Only one
 * handle at a time uses that cache. With several, a reader that started before a change could leave
 * its old entries to a reader that started after it (fuse_readdir_cached() in fs/fuse/readdir.c).
 *
 * The first open after a change bypasses the cache. Discarding it also discards the directory's
 * attributes and ACLs, which would cost three requests for each change of a busy directory.
 */
export const opendir: Handler = (tree, node) => {
  const fd = tree.nodes.descriptor(node);
  const opened = fd < 0 ? fd : openat(fd, CURRENT, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
  if (opened < 0) return opened;
  const number = tree.handles.add(new Handle(opened, node));
  const { isChanging } = node;
  node.isChanging = false;
  if (tree.role === "secondary" || node.cachingHandle !== 0 || isChanging)
    return putOpenOut(tree.reply, 0, number, FOPEN_KEEP_CACHE);
  node.cachingHandle = number;
  // Linux 6.9 to 6.12.9 keep a directory's pages even without FOPEN_KEEP_CACHE.
  if (tree.openFlags(node) !== FOPEN_KEEP_CACHE) tree.replies.invalidateListing();
  return putOpenOut(tree.reply, 0, number, FOPEN_CACHE_DIR | FOPEN_KEEP_CACHE);
};

/**
 * close(2). The kernel reports lost cached data only to the first caller, which may be a reader.
 * Without the cache there is nothing to do, and after one ENOSYS the kernel never asks again.
 */
export const flush: Handler = (tree, node) => {
  if (!tree.cache.isOn) return -ERRNO.ENOSYS;
  const handle = tree.handles.get(tree.request.u64(40));
  return handle !== undefined && isWriting(handle.flags) ? tree.cache.errorOf(node) : 0;
};

/** RELEASE and RELEASEDIR. */
export const release: Handler = (tree, node) => {
  const number = tree.request.u64(40);
  const handle = tree.handles.take(number);
  if (handle === undefined) return -ERRNO.EBADF;
  tree.image?.released(handle);
  if (node.cachingHandle === number) node.cachingHandle = 0;
  if (node.openCount === 0) {
    tree.syncs.outdate(node);
    if (tree.cache.closed(node)) tree.replies.invalidateAttributes();
    node.writeTime = null;
  }
  tree.noteUse(node);
  if (handle.busy > 0) node.busyHandles += 1;
  else close(handle.fd);
  return 0;
};

function putEntryAndOpen(tree: TreeContext, node: Node, fd: number): number {
  tree.putEntry(node);
  const handle = new Handle(fd, node, tree.request.u32(40), tree.request.uid);
  handle.appendsAtBytes = tree.stat.sizeBytes;
  const number = tree.handles.add(handle);
  tree.image?.opened(handle);
  return ENTRY_OUT_BYTES + putOpenOut(tree.reply, ENTRY_OUT_BYTES, number, tree.openFlags(node));
}

/** open(2) with O_CREAT of a name that the kernel does not know. */
export const create: Handler = (tree, parent) => {
  const { request } = tree;
  const flags = request.u32(40);
  const name = request.name(56);
  const parentId = tree.parentIdOf(parent, name);
  if (parentId < 0) return tree.fault("bind", parentId);
  const directory = tree.nodes.descriptor(parent);
  if (directory < 0) return directory;
  const mode = request.u32(44);
  // A umask that clears no bit of the mode need not be set.
  const umask = request.u32(48) & mode;
  tree.caller.become(request.uid, request.gid, umask);
  const fd = openat(directory, name, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode);
  tree.caller.restore(request.uid, request.gid, umask);
  if (fd === -ERRNO.EEXIST && (flags & O_EXCL) === 0) return createExisting(tree, parent, name);
  if (fd < 0) return fd;
  const created = registerCreated(tree, parent, parentId, name);
  if (typeof created === "number") {
    close(fd);
    return created;
  }
  const length = putEntryAndOpen(tree, created.node, fd);
  if (parentId === 0) return length;
  return tree.replicate({ kind: "create", ...created.entry, rdev: 0 }, length);
};

/** The name already exists, so this is an ordinary open, possibly with O_TRUNC. */
function createExisting(tree: TreeContext, parent: Node, name: Uint8Array): number {
  const flags = tree.request.u32(40);
  const directory = tree.nodes.descriptor(parent);
  const node = directory < 0 ? directory : tree.adopt(parent, directory, name);
  if (typeof node === "number") return node;
  const id = tree.bindings.idOf(node);
  const fd = id < 0 ? tree.fault("bind", id) : openReal(tree.nodes.descriptor(node), flags);
  const hasTruncated = fd >= 0 && (flags & O_TRUNC) !== 0;
  const truncated = hasTruncated ? ftruncate(fd, 0) : 0;
  if (fd < 0 || truncated < 0) {
    // The kernel never receives this node, so it will send no FORGET.
    forget(tree, node.id, 1);
    if (fd >= 0) close(fd);
    return Math.min(fd, truncated);
  }
  tree.stat.of(fd);
  const length = putEntryAndOpen(tree, node, fd);
  if (!hasTruncated) return length;
  tree.times.mark(node);
  tree.reports.file(node);
  return id > 0 ? tree.replicate({ kind: "truncate", id, sizeBytes: 0 }, length) : length;
}

/** open(2) with O_TMPFILE (Linux 6.1 sends it): a file without a name, which link(2) may give it. */
export const tmpfile: Handler = (tree, parent) => {
  const { request } = tree;
  const parentId = tree.bindings.idOf(parent);
  if (parentId < 0) return tree.fault("bind", parentId);
  const directory = tree.nodes.descriptor(parent);
  if (directory < 0) return directory;
  tree.caller.become(request.uid, request.gid, request.u32(48));
  const flags = O_TMPFILE | O_RDWR | O_CLOEXEC | (request.u32(40) & O_EXCL);
  const fd = openat(directory, CURRENT, flags, request.u32(44));
  tree.caller.restore(request.uid, request.gid, request.u32(48));
  if (fd < 0) return fd;
  const path = openat(AT_FDCWD, descriptorPath(fd), O_PATH | O_CLOEXEC, 0);
  if (path < 0 || tree.stat.of(path) < 0) {
    close(fd);
    if (path >= 0) close(path);
    return -ERRNO.EIO;
  }
  const node = tree.nodes.remember(path, tree.stat, parent, parent.isLocal);
  node.isAnonymous = true;
  const id: FileId = parentId > 0 ? tree.bindings.born(node) : 0;
  const { mode, uid, gid, mtime } = tree.stat;
  const length = putEntryAndOpen(tree, node, fd);
  if (id === 0) return length;
  // Only some file systems allow O_TMPFILE in a removed directory.
  tree.submit(orphanDirectory(parent.isUnlinked ? tree.served.id : parentId));
  tree.submit({ kind: "orphan", id, birth: { mode, uid, gid } });
  const sent = sendAttributes(tree, id, fd);
  if (sent < 0) return tree.fault("tmpfile", sent);
  return tree.replicate({ kind: "setattr", id, mtime }, length);
};
