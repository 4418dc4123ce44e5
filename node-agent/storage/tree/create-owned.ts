/**
 * Creates entries in a directory that another account can change. Between a creation and a chown by
 * name, that account could take away a symlink that is still root's, or have another entry chowned.
 */
import { statfsSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import { AT_SYMLINK_NOFOLLOW, fchownat, S_IFMT } from "../../platform/linux/file.ts";
import { createAs, effectiveUid } from "../../platform/linux/identity.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { through } from "../../platform/path-walk.ts";

type Owned = { readonly uid: number; readonly mode: number };

const SAME_GROUP = 0xffff_ffff;
/** SMB shares, where a mount option sets the owner of every file (statfs(2)). */
const WITHOUT_OWNERS = [0xff534d42, 0xfe534d42];
const stat = new Stat();

/** Returns the result of `create`, which makes `name` in `parentFd`. */
export function createOwned(
  parentFd: number,
  name: Uint8Array,
  { uid }: Owned,
  create: () => number,
): number {
  const created = createAs(uid, create);
  if (created !== null && created !== -ERRNO.EACCES) return created;
  // An NFS server ignores this thread's capabilities.
  const asRoot = create();
  if (asRoot >= 0) fchownat(parentFd, name, uid, SAME_GROUP, AT_SYMLINK_NOFOLLOW);
  return asRoot;
}

/** 0 if `fd` can be the entry that `createOwned` made, or else -errno. */
export function checkCreated(fd: number, { uid, mode }: Owned): number {
  if (stat.of(fd) < 0 || stat.type !== (mode & S_IFMT)) return -ERRNO.EPERM;
  if (stat.uid === uid || effectiveUid() !== 0) return 0;
  return WITHOUT_OWNERS.includes(statfsSync(through(fd)).type) ? 0 : -ERRNO.EPERM;
}
