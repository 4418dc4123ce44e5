/**
 * Contents of files: reading, writing, space, and making them durable.
 *
 * After a write with O_SYNC, O_DSYNC or RWF_(D)SYNC the kernel sends FSYNC itself, at the end of
 * fuse_cache_write_iter() in fs/fuse/file.c. It does not after asynchronous direct I/O (libaio,
 * io_uring), copy_file_range(2) or fallocate(2), so those handlers flush before they reply.
 */

import { ERRNO, isDiskError } from "../../../platform/linux/errno.ts";
import {
  fallocate as fallocateCall,
  lseek as lseekCall,
  O_DIRECT,
  O_DSYNC,
  O_SYNC,
  pread,
} from "../../../platform/linux/file.ts";
import { changesContent, isTooFullToZero, keepingBlocks } from "../../image/image-space.ts";
import { allocatedLength, type Operation } from "../../operation.ts";
import type { Handle } from "../handle-table.ts";
import { isCachedWrite } from "../protocol/cached-requests.ts";
import { FSYNC_DATA_ONLY, WRITE_KILL_SUIDGID } from "../protocol/opcodes.ts";
import { type Handler, LATER, type TreeContext } from "../tree-context.ts";
import { restoreWriteTime } from "./cached-time.ts";
import { replicateCleared, reserveForZeroing, restoreSize } from "./failed-allocation.ts";
import { stripPrivileges, stripUnlessCapable } from "./privileges.ts";

/** Above this size, an extra copy costs more than a round trip to a pool thread. */
const INLINE_READ_BYTES_MAX = 32 * 1024;
/** The open flags of a READ or WRITE. */
const FLAGS_AT = 72;
const WRITE_DATA_AT = 80;
const WRITE_OUT_BYTES = 8;
/** Bounds how long one request delays the others. Callers continue after a short copy. */
export const COPIED_BYTES_MAX = 4 * 1024 * 1024;

/**
 * A small read of cached data is served inline. A read from disk goes to the pool, because it
 * would block all other requests. So does a large read, which the pool splices without a copy.
 */
export const read: Handler = (tree) => {
  const { request } = tree;
  const handle = tree.handles.get(request.u64(40));
  if (handle === undefined) return -ERRNO.EBADF;
  const length = Math.min(request.u32(56), tree.dataBytesMax);
  const offsetBytes = request.u64(48);
  if (length <= INLINE_READ_BYTES_MAX) {
    const result = tree.memory.read(handle.fd, offsetBytes, length);
    if (result > 0)
      tree.duplicates?.transferred(handle, request.u32(FLAGS_AT), offsetBytes, result);
    if (result !== -ERRNO.EAGAIN) return result;
  }
  return readInPool(tree, handle, offsetBytes, length);
};

function readInPool(
  tree: TreeContext,
  handle: Handle,
  offsetBytes: number,
  requestedBytes: number,
): number {
  const { fd } = handle;
  const statResult = tree.stat.of(fd);
  if (statResult < 0) return statResult;
  const length = Math.min(requestedBytes, tree.stat.sizeBytes - offsetBytes);
  if (length <= 0) return 0;
  tree.duplicates?.transferred(handle, tree.request.u32(FLAGS_AT), offsetBytes, length);
  const deferred = tree.replies.defer(0);
  const job = { fd, offsetBytes, length, request: deferred };
  const isQueued = tree.blocking.read(job, (result, pipe) => {
    tree.syncs.release(handle);
    if (pipe === null) tree.replies.complete(deferred, result);
    else tree.replies.completeFrom(deferred, pipe, result);
  });
  if (isQueued) {
    handle.busy += 1;
    return LATER;
  }
  // The pool is full.
  tree.replies.drop(deferred);
  return tree.memory.readFromDisk(fd, offsetBytes, length);
}

export const write: Handler = (tree, node) => {
  const { request } = tree;
  const handle = tree.handles.get(request.u64(40));
  if (handle === undefined) return -ERRNO.EBADF;
  const offsetBytes = request.u64(48);
  const size = Math.min(request.u32(56), request.length - WRITE_DATA_AT);
  if (!Number.isSafeInteger(offsetBytes + size)) return -ERRNO.EFBIG;
  const id = tree.bindings.idOf(node);
  if (id < 0) return tree.fault("bind", id);
  if ((request.u32(60) & WRITE_KILL_SUIDGID) !== 0) {
    const stripped = stripPrivileges(tree, node, handle.fd, id);
    if (stripped < 0) return stripped;
  }
  const data = request.data(WRITE_DATA_AT, size);
  if (isCachedWrite(request))
    return writeOrFail(tree, handle, { kind: "write", id, offsetBytes, data }, 0);
  const written = tree.space.write(handle.fd, data, offsetBytes);
  // Even a write that fails with ENOSPC updates the mtime.
  tree.times.mark(node);
  if (written < 0) {
    tree.reports.attributes(node);
    return written;
  }
  // A loop device with direct I/O takes a short write for a complete one (lo_complete_rq()).
  if (written < size && (handle.onImageError !== null || (request.u32(FLAGS_AT) & O_DIRECT) !== 0))
    return writeOrFail(tree, handle, { kind: "write", id, offsetBytes, data }, written);
  // A full disk can cause a short write. Replicate only the written part.
  const stored = written === size ? data : data.subarray(0, written);
  const outcome = replicateWrite(tree, handle, { kind: "write", id, offsetBytes, data: stored });
  // Last, because neither the program nor the peer waits for it.
  tree.reports.file(node, offsetBytes, written);
  tree.duplicates?.wrote(handle, request.u32(FLAGS_AT), offsetBytes, written);
  return outcome;
};

/**
 * Completes a write that must not be short. The kernel ignores a short count for pages from its
 * cache (fuse_writepage_end()), and turns it into EIO with O_DIRECT (fuse_get_res_by_io()). A
 * request for cached pages has no uid, so the opener's uid decides whether quotas apply.
 */
function writeOrFail(
  tree: TreeContext,
  handle: Handle,
  operation: Extract<Operation, { kind: "write" }>,
  doneBytes: number,
): number {
  const { fd, node, uid } = handle;
  const { id, offsetBytes, data } = operation;
  const isCached = isCachedWrite(tree.request);
  let total = doneBytes;
  let written = 1;
  const writeRest = (): number => tree.space.write(fd, data.subarray(total), offsetBytes + total);
  while (total < data.length && written > 0) {
    written = writeRest();
    if (written === -ERRNO.EDQUOT && isCached && uid === 0)
      written = tree.caller.ignoringQuotas(writeRest);
    total += Math.max(written, 0);
  }
  tree.times.mark(node);
  const isComplete = total === data.length;
  if (!isComplete && total > 0 && id > 0)
    tree.submit({ ...operation, data: data.subarray(0, total) });
  const outcome = isComplete ? replicateWrite(tree, handle, operation) : written || -ERRNO.EIO;
  if (isCached) {
    if (!isComplete) tree.cache.fail(node, outcome);
    restoreWriteTime(node, fd);
    tree.duplicates?.transferred(handle, 0, offsetBytes, total);
  }
  tree.reports.file(node, offsetBytes, total);
  return outcome;
}

function replicateWrite(
  tree: TreeContext,
  handle: Handle,
  operation: Extract<Operation, { kind: "write" }>,
): number {
  const { request, reply, syncs } = tree;
  const { id, data } = operation;
  reply.setU32(0, data.length);
  reply.setU32(4, 0);
  // These include the RWF_ flags of this one call (fuse_write_flags()).
  const flags = request.u32(FLAGS_AT);
  if ((flags & O_DIRECT) !== 0 && (flags & O_DSYNC) !== 0)
    return commit(tree, handle, operation, WRITE_OUT_BYTES, flags);
  if (id === 0) return WRITE_OUT_BYTES;
  // Start an expected flush before replying: the woken program may take this CPU, and will wait for
  // the flush anyway.
  const outcome = tree.replicate(operation, WRITE_OUT_BYTES, !syncs.flushesAfterWrite(handle));
  syncs.wrote(handle, id, data.length);
  return outcome;
}

/** Replicates a change to an open file. With O_DSYNC or O_SYNC the reply waits for both disks. */
function commit(
  tree: TreeContext,
  handle: Handle,
  operation: Extract<Operation, { kind: "write" | "fallocate" }>,
  replyLength: number,
  flags = handle.flags,
): number {
  const { id } = operation;
  if ((flags & O_DSYNC) === 0)
    return id === 0 ? replyLength : tree.replicate(operation, replyLength);
  if (id > 0) tree.submit(operation);
  tree.syncs.replyWhenDurable(handle, { id, dataOnly: (flags & O_SYNC) !== O_SYNC }, replyLength);
  return LATER;
}

/** FSYNC and FSYNCDIR. */
export const fsync: Handler = (tree, node) => {
  const handle = tree.handles.get(tree.request.u64(40));
  if (handle === undefined) return -ERRNO.EBADF;
  const cacheError = tree.cache.takeError(node);
  if (cacheError < 0) return cacheError;
  const dataOnly = (tree.request.u32(48) & FSYNC_DATA_ONLY) !== 0;
  const id = tree.role === "secondary" ? 0 : tree.bindings.idOf(node);
  if (id < 0) return tree.fault("bind", id);
  tree.syncs.replyAfterFsync(handle, { id, dataOnly });
  return LATER;
};

/** sync(2) and syncfs(2). A secondary's mount is read-only and has nothing to flush. */
export const syncfs: Handler = (tree) => {
  if (tree.role === "secondary") return 0;
  tree.syncs.replyAfterSyncfs(tree.served);
  return LATER;
};

export const fallocate: Handler = (tree, node) => {
  const { request } = tree;
  const handle = tree.handles.get(request.u64(40));
  if (handle === undefined) return -ERRNO.EBADF;
  const [offsetBytes, lengthBytes, asked] = [request.u64(48), request.u64(56), request.u32(64)];
  const isImage = handle.onImageError !== null;
  const mode = isImage ? keepingBlocks(asked) : asked;
  // A loop device then skips the trim, or writes zeros.
  if (isImage && changesContent(mode) && isTooFullToZero(handle.fd)) return -ERRNO.EOPNOTSUPP;
  if (!Number.isSafeInteger(offsetBytes + lengthBytes)) return -ERRNO.EFBIG;
  const id = tree.bindings.idOf(node);
  if (id < 0) return tree.fault("bind", id);
  const statResult = tree.stat.of(handle.fd);
  if (statResult < 0) return statResult;
  const { sizeBytes } = tree.stat;
  const operation = { kind: "fallocate", id, mode, offsetBytes, lengthBytes } as const;
  const reserved = reserveForZeroing(handle.fd, operation);
  const result = reserved || fallocateCall(handle.fd, mode, offsetBytes, lengthBytes);
  const restored = result < 0 ? restoreSize(tree, handle.fd, operation, sizeBytes) : 0;
  if (restored < 0) return tree.fault("fallocate", restored);
  tree.times.mark(node);
  const isRefused = REFUSALS.includes(-result);
  tree.reports.file(node, offsetBytes, isRefused ? 0 : allocatedLength(mode, lengthBytes));
  if (reserved === 0 && result < 0 && !isRefused && !isDiskError(result))
    replicateCleared(tree, handle, operation, sizeBytes);
  if (result < 0) return result;
  const stripped = stripUnlessCapable(tree, node, handle.fd, id);
  if (stripped === 0) return commit(tree, handle, operation, 0);
  if (id > 0) tree.submit(operation);
  tree.replies.invalidateAttributes();
  return stripped;
};

/** Refused before any content was changed (fallocate(2)). */
const REFUSALS: readonly number[] = [ERRNO.EOPNOTSUPP, ERRNO.EINVAL, ERRNO.ENODEV, ERRNO.EFBIG];

export const lseek: Handler = (tree) => {
  // The kernel does not write cached data back first, so that would look like a hole. After ENOSYS
  // the kernel itself reports that files have no holes.
  if (tree.cache.isOn) return -ERRNO.ENOSYS;
  const { request } = tree;
  const handle = tree.handles.get(request.u64(40));
  if (handle === undefined) return -ERRNO.EBADF;
  const result = lseekCall(handle.fd, request.u64(48), request.u32(56));
  if (result < 0) return result;
  tree.reply.setU64(0, result);
  return 8;
};

let copyBuffer: Uint8Array | undefined;

/**
 * COPY_FILE_RANGE and its 64-bit form, whose replies are alike for small counts. The real call would
 * share blocks on XFS and btrfs, so that the primary could store more than its secondary.
 */
export const copyRange: Handler = (tree) => {
  const { request } = tree;
  const from = tree.handles.get(request.u64(40));
  const to = tree.handles.get(request.u64(64));
  if (from === undefined || to === undefined) return -ERRNO.EBADF;
  const fromOffset = request.u64(48);
  const offsetBytes = request.u64(72);
  const requestedBytes = Math.min(request.u64(80), COPIED_BYTES_MAX);
  if (!Number.isSafeInteger(Math.max(fromOffset, offsetBytes) + requestedBytes))
    return -ERRNO.EFBIG;
  const id = tree.bindings.idOf(to.node);
  if (id < 0) return tree.fault("bind", id);
  const stripped = stripUnlessCapable(tree, to.node, to.fd, id);
  if (stripped < 0) return stripped;
  copyBuffer ??= new Uint8Array(COPIED_BYTES_MAX);
  const length = pread(from.fd, copyBuffer, requestedBytes, fromOffset);
  if (length < 0) return length;
  const copied = tree.space.write(to.fd, copyBuffer.subarray(0, length), offsetBytes);
  tree.syncs.outdate(to.node);
  tree.times.mark(to.node);
  tree.reports.file(to.node, offsetBytes, Math.max(copied, 0));
  if (copied < 0) return copied;
  tree.reply.setU64(0, copied);
  for (let at = 0; at < copied; at += tree.dataBytesMax) {
    const data = copyBuffer.subarray(at, Math.min(copied, at + tree.dataBytesMax));
    const operation = { kind: "write", id, offsetBytes: offsetBytes + at, data } as const;
    if (at + data.length === copied) return commit(tree, to, operation, WRITE_OUT_BYTES);
    if (id > 0) tree.submit(operation);
  }
  return WRITE_OUT_BYTES;
};
