/** mount(2) and umount2(2). */
import { systemCall } from "./library.ts";

export const MS_RDONLY = 1;
export const MS_NOSUID = 2;
export const MS_NODEV = 4;
export const MS_NOEXEC = 8;
export const MS_BIND = 4096;
/** On FUSE, aborts the connection (fuse_umount_begin() in fs/fuse/inode.c). */
export const MNT_FORCE = 1;
/** Lazy unmount: detaches the mount now, and frees it once it is no longer in use. */
export const MNT_DETACH = 2;
export const UMOUNT_NOFOLLOW = 8;

export const mount = systemCall<
  [source: Uint8Array, target: Uint8Array, type: Uint8Array, flags: number, data: Uint8Array]
>("int mount(const void *, const void *, const void *, ulong, const void *)");
export const umount2 = systemCall<[target: Uint8Array, flags: number]>(
  "int umount2(const void *, int)",
);
