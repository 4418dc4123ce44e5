/**
 * Sends an unnamed file, with its content and attributes, to a newly attached secondary. A resync
 * cannot find such a file, but linkat(2) may still give it a name.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  getxattr,
  listxattr,
  lseek,
  O_CLOEXEC,
  O_RDONLY,
  openat,
  pread,
} from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import type { Stat } from "../../platform/linux/stat.ts";
import { type FileId, type Operation, type OperationSink, orphanDirectory } from "../operation.ts";

const CHUNK_BYTES = 256 * 1024;
/** XATTR_LIST_MAX and XATTR_SIZE_MAX of linux/limits.h. */
const XATTR_BYTES_MAX = 65_536;
const SEEK_DATA = 3;
const SEEK_HOLE = 4;

const list = new Uint8Array(XATTR_BYTES_MAX);
const value = new Uint8Array(XATTR_BYTES_MAX);

/** `pathFd` is the file's O_PATH descriptor, and `stat` describes it. Returns 0 or -errno. */
export function sendOrphan(
  sink: Pick<OperationSink, "submit">,
  directory: FileId,
  id: FileId,
  pathFd: number,
  stat: Stat,
): number {
  const { mode, uid, gid, sizeBytes, mtime } = stat;
  const fd = openat(AT_FDCWD, descriptorPath(pathFd), O_RDONLY | O_CLOEXEC, 0);
  if (fd < 0) return fd;
  sink.submit(orphanDirectory(directory));
  sink.submit({ kind: "orphan", id, birth: { mode, uid, gid } });
  const sent = sendContents(sink, id, fd, sizeBytes);
  close(fd);
  if (sent < 0) return sent;
  sink.submit({ kind: "truncate", id, sizeBytes });
  const attributesResult = sendAttributes(sink, id, pathFd);
  if (attributesResult < 0) return attributesResult;
  // Set these last, because an ACL changes the mode and writes change the mtime.
  sink.submit({ kind: "setattr", id, mode: mode & 0o7777, mtime });
  return 0;
}

/** Skips holes, because the file may be very sparse. */
function sendContents(
  sink: Pick<OperationSink, "submit">,
  id: FileId,
  fd: number,
  sizeBytes: number,
): number {
  const bytes = new Uint8Array(CHUNK_BYTES);
  for (let at = 0; at < sizeBytes;) {
    const dataAt = lseek(fd, at, SEEK_DATA);
    if (dataAt === -ERRNO.ENXIO) return 0;
    // Without SEEK_DATA support, treat everything as data.
    const offsetBytes = dataAt < 0 ? at : dataAt;
    const dataBytes = lseek(fd, offsetBytes, SEEK_HOLE) - offsetBytes;
    const readBytes = dataBytes > 0 ? Math.min(dataBytes, bytes.length) : bytes.length;
    const length = pread(fd, bytes, readBytes, offsetBytes);
    if (length <= 0) return length;
    sink.submit({ kind: "write", id, offsetBytes, data: bytes.subarray(0, length) });
    at = offsetBytes + length;
  }
  return 0;
}

/** Sends the extended attributes, including the ACL. Returns 0 or -errno. */
export function sendAttributes(
  sink: { submit(operation: Operation): void },
  id: FileId,
  pathFd: number,
): number {
  const length = listxattr(descriptorPath(pathFd), list, list.length);
  if (length === -ERRNO.EOPNOTSUPP) return 0;
  if (length < 0) return length;
  for (let at = 0; at < length;) {
    const end = list.indexOf(0, at);
    const name = list.subarray(at, end);
    at = end + 1;
    const size = getxattr(descriptorPath(pathFd), withNul(name), value, value.length);
    if (size < 0) return size;
    const [copied, bytes] = [name.slice(), value.slice(0, size)];
    sink.submit({ kind: "setxattr", id, name: copied, value: bytes, flags: 0 });
  }
  return 0;
}
