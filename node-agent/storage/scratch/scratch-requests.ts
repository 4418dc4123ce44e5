/** The FUSE requests of a scratch copy. Offsets are those of linux/fuse.h. */
import { ERRNO } from "../../platform/linux/errno.ts";
import { S_IFDIR, S_IFLNK, S_IFMT } from "../../platform/linux/file.ts";
import type { FileTime } from "../../platform/linux/stat.ts";
import * as out from "../fuse/protocol/attributes.ts";
import { FATTR, FOPEN_KEEP_CACHE, OPCODE } from "../fuse/protocol/opcodes.ts";
import type { Reply, Request } from "../fuse/protocol/request.ts";
import { bytesOf, pathKey } from "../tree/tree.ts";
import { PAGE_BYTES } from "./scratch-content.ts";
import { currentTime, markModified, type ScratchInode, statOfInode } from "./scratch-inode.ts";
import type { Name, NewInode, ScratchTree } from "./scratch-tree.ts";

export type Call = {
  readonly request: Request;
  readonly reply: Reply;
  readonly tree: ScratchTree;
  readonly inode: ScratchInode;
};

/** Every change passes through the kernel, so its caches stay valid. */
const VALIDITY = { entrySeconds: 86_400, attributeSeconds: 86_400 };
const FALLOC_KEEP_SIZE = 1;
const NAME_BYTES_MAX = 255;
const FILES_MAX = 2 ** 24;

const nameAt = ({ request, inode }: Call, at: number): Name => ({
  directory: inode,
  name: pathKey(request.name(at)),
});

const putEntry = ({ reply }: Call, inode: ScratchInode): number =>
  out.putEntryOut(reply, 0, inode.id, statOfInode(inode), VALIDITY);

const newInode = (
  { request, tree, inode }: Call,
  given: Omit<NewInode, "uid" | "gid">,
): ScratchInode => tree.create(inode, { ...given, uid: request.uid, gid: request.gid });

function link(call: Call, at: number, inode: ScratchInode | undefined): number {
  if (inode === undefined) return -ERRNO.ESTALE;
  call.tree.link(nameAt(call, at), inode);
  return putEntry(call, inode);
}

function rename(call: Call, at: number, flags: number): number {
  const from = nameAt(call, at);
  const directory = call.tree.get(call.request.u64(40));
  if (directory === undefined) return -ERRNO.ESTALE;
  return call.tree.rename(from, { ...nameAt(call, at + from.name.length + 1), directory }, flags);
}

function setAttributes({ request, reply, inode }: Call): number {
  const has = (field: number): boolean => (request.u32(40) & field) !== 0;
  const timeAt = (seconds: number, nanoseconds: number, now: number): FileTime =>
    has(now)
      ? currentTime()
      : { seconds: request.s64(seconds), nanoseconds: request.u32(nanoseconds) };
  inode.ctime = currentTime();
  if (has(FATTR.SIZE)) {
    inode.content.resize(request.u64(56));
    markModified(inode);
  }
  if (has(FATTR.MODE)) inode.mode = (inode.mode & S_IFMT) | (request.u32(108) & ~S_IFMT);
  if (has(FATTR.UID)) inode.uid = request.u32(116);
  if (has(FATTR.GID)) inode.gid = request.u32(120);
  if (has(FATTR.ATIME)) inode.atime = timeAt(72, 96, FATTR.ATIME_NOW);
  if (has(FATTR.MTIME)) inode.mtime = timeAt(80, 100, FATTR.MTIME_NOW);
  return out.putAttrOut(reply, statOfInode(inode), VALIDITY);
}

function read({ request, reply, inode: { content } }: Call): number {
  const offsetBytes = request.u64(48);
  const length = Math.max(0, Math.min(request.u32(56), content.sizeBytes - offsetBytes));
  content.read(offsetBytes, reply.payload(0, length));
  return length;
}

function write({ request, reply, inode }: Call): number {
  const length = request.u32(56);
  if (!inode.content.write(request.u64(48), request.data(80, length))) return -ERRNO.ENOSPC;
  markModified(inode);
  reply.setU64(0, length);
  return 8;
}

function allocate({ request, inode: { content } }: Call): number {
  const mode = request.u32(64);
  if (mode === 0) content.resize(Math.max(content.sizeBytes, request.u64(48) + request.u64(56)));
  return mode <= FALLOC_KEEP_SIZE ? 0 : -ERRNO.EOPNOTSUPP;
}

function putSpace({ reply, tree: { store } }: Call): number {
  const free = Math.floor((store.bytesMax - store.usedBytes) / PAGE_BYTES);
  reply.clear(0, out.STATFS_OUT_BYTES);
  const counts = [Math.floor(store.bytesMax / PAGE_BYTES), free, free, FILES_MAX, FILES_MAX];
  for (const [index, count] of counts.entries()) reply.setU64(8 * index, count);
  for (const [index, bytes] of [PAGE_BYTES, NAME_BYTES_MAX, PAGE_BYTES].entries())
    reply.setU32(40 + 4 * index, bytes);
  return out.STATFS_OUT_BYTES;
}

/**
 * Each returns the reply's length, or -errno. The other requests get ENOSYS, after which the kernel
 * opens, closes and flushes files by itself.
 */
export const HANDLERS: Readonly<Record<number, (call: Call) => number>> = {
  [OPCODE.LOOKUP](call) {
    const inode = call.tree.child(nameAt(call, 40));
    return inode === null ? out.putNegativeEntryOut(call.reply, VALIDITY) : putEntry(call, inode);
  },
  [OPCODE.GETATTR]: ({ reply, inode }) => out.putAttrOut(reply, statOfInode(inode), VALIDITY),
  [OPCODE.SETATTR]: setAttributes,
  [OPCODE.READLINK]: ({ reply, inode }) => out.putBytes(reply, bytesOf(inode.target)),
  [OPCODE.SYMLINK](call) {
    const target = pathKey(call.request.name(41 + call.request.name(40).length));
    return link(call, 40, newInode(call, { mode: S_IFLNK | 0o777, target }));
  },
  [OPCODE.MKNOD]: (call) =>
    link(call, 56, newInode(call, { mode: call.request.u32(40), rdev: call.request.u32(44) })),
  [OPCODE.MKDIR]: (call) =>
    link(call, 48, newInode(call, { mode: S_IFDIR | call.request.u32(40) })),
  [OPCODE.LINK]: (call) => link(call, 48, call.tree.get(call.request.u64(40))),
  [OPCODE.TMPFILE](call) {
    const inode = newInode(call, { mode: call.request.u32(44) });
    // The kernel removes this link itself.
    const length = putEntry(call, { ...inode, linkCount: 1 });
    return length + out.putOpenOut(call.reply, length, 0, FOPEN_KEEP_CACHE);
  },
  [OPCODE.RELEASE]: () => 0,
  [OPCODE.UNLINK]: (call) => call.tree.remove(nameAt(call, 40)),
  [OPCODE.RMDIR]: (call) => call.tree.remove(nameAt(call, 40)),
  [OPCODE.RENAME]: (call) => rename(call, 48, 0),
  [OPCODE.RENAME2]: (call) => rename(call, 56, call.request.u32(48)),
  [OPCODE.READ]: read,
  [OPCODE.WRITE]: write,
  [OPCODE.FALLOCATE]: allocate,
  [OPCODE.STATFS]: putSpace,
  [OPCODE.IOCTL]: () => -ERRNO.ENOTTY,
  [OPCODE.GETXATTR]({ request, reply, inode }) {
    const value = inode.xattrs.get(pathKey(request.name(48)));
    return value === undefined ? -ERRNO.ENODATA : out.putSized(request, reply, value);
  },
  [OPCODE.LISTXATTR]: ({ request, reply, inode }) =>
    out.putSized(request, reply, bytesOf([...inode.xattrs.keys(), ""].join("\0"))),
  [OPCODE.SETXATTR]({ request, inode }) {
    const name = request.name(48);
    inode.xattrs.set(pathKey(name), request.data(49 + name.length, request.u32(40)).slice());
    return 0;
  },
  [OPCODE.REMOVEXATTR]: ({ request, inode }) =>
    inode.xattrs.delete(pathKey(request.name(40))) ? 0 : -ERRNO.ENODATA,
};
