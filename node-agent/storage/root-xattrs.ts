/**
 * Extended attributes on the root of a replicated directory. They are local to this node, so a
 * resync neither compares nor copies them.
 *
 * The first holds the last durable point. The change record is in the state directory, so the two
 * disagree if only one was restored, or if the wrong disk (or none) is mounted. The record is then
 * not trusted. The others hold the directory's identity (model/directories/identity.ts), the
 * checkpoint of an unfinished resync, and the mark of a lone copy (model/quorum/node/lone-copy.ts).
 */

import type { IdentityMark } from "#model/directories/identity.ts";
import type { LoneCopy } from "#model/quorum/divergence.ts";
import { removeXattrAsync, setXattrAsync } from "../platform/linux/async-xattr.ts";
import { ERRNO } from "../platform/linux/errno.ts";
import * as file from "../platform/linux/file.ts";
import { effectiveUid } from "../platform/linux/identity.ts";
import { cString, withNul } from "../platform/linux/library.ts";

/** Only root can set or see `trusted` attributes. */
const NAMESPACE = effectiveUid() === 0 ? "trusted" : "user";
const SYNC_POINT_XATTR = Buffer.from(`${NAMESPACE}.mirrorfarm.point`);
const IDENTITY_XATTR = Buffer.from(`${NAMESPACE}.mirrorfarm.identity`);
export const CHECKPOINT_XATTR = Buffer.from(`${NAMESPACE}.mirrorfarm.checkpoint`);
const LONE_COPY_XATTR = Buffer.from(`${NAMESPACE}.mirrorfarm.lone`);
const XATTR_BYTES_MAX = 256;
const value = new Uint8Array(XATTR_BYTES_MAX);

export const isInternalXattr = (name: Uint8Array): boolean =>
  SYNC_POINT_XATTR.equals(name) ||
  IDENTITY_XATTR.equals(name) ||
  CHECKPOINT_XATTR.equals(name) ||
  LONE_COPY_XATTR.equals(name);

export function readIdentityMark(path: string): IdentityMark | null {
  const length = file.getxattr(cString(path), withNul(IDENTITY_XATTR), value, value.length);
  const text = length < 0 ? "" : Buffer.from(value.subarray(0, length)).toString();
  const [, id, generation, owner] = /^(\w+) (\d+) (\w+)$/.exec(text) ?? [];
  if (id === undefined || owner === undefined) return null;
  return { id, generation: Number(generation), owner };
}

/** False if the file system refuses it. Durable after an fsync(2) of the directory. */
export const writeIdentityMark = (path: string, mark: IdentityMark): Promise<boolean> =>
  setXattrAsync(path, IDENTITY_XATTR.toString(), `${mark.id} ${mark.generation} ${mark.owner}`);

export function readLoneCopy(path: string): LoneCopy | null {
  const length = file.getxattr(cString(path), withNul(LONE_COPY_XATTR), value, value.length);
  if (length < 0) return null;
  const text = Buffer.from(value.subarray(0, length)).toString();
  // A malformed mark names no history, so its copy is preserved.
  const [, changes = 0, bytes = 0, fromMs = 0, untilMs = 0, historyId] =
    /^(\d+) (\d+) (\d+) (\d+) (.*)$/.exec(text) ?? [];
  return {
    historyId: historyId || null,
    writes: [Number(changes), Number(bytes), Number(fromMs), Number(untilMs)],
  };
}

/** Null removes the mark. False if the file system refuses. Durable after an fsync(2) of the directory. */
export function writeLoneCopy(path: string, copy: LoneCopy | null): Promise<boolean> {
  const name = LONE_COPY_XATTR.toString();
  if (copy === null) return removeXattrAsync(path, name);
  return setXattrAsync(
    path,
    name,
    [...copy.writes.map(Math.floor), copy.historyId ?? ""].join(" "),
  );
}

/** The file system supports xattrs, and this directory has never had a durable point. */
export const lacksSyncPointXattr = (path: string): boolean =>
  file.getxattr(cString(path), withNul(SYNC_POINT_XATTR), null, 0) === -ERRNO.ENODATA;

/** The directory no longer counts as a replicated copy. */
export function removeSyncPointXattr(path: string): void {
  file.removexattr(cString(path), withNul(SYNC_POINT_XATTR));
}

export function removeLoneCopy(path: string): void {
  file.removexattr(cString(path), withNul(LONE_COPY_XATTR));
}

export function readRootXattr(rootFd: number, name = SYNC_POINT_XATTR): string | null {
  const length = file.getxattr(file.descriptorPath(rootFd), withNul(name), value, value.length);
  return length < 0 ? null : Buffer.from(value.subarray(0, length)).toString();
}

/** 0 or -errno. Durable after an fsync(2) of the directory. */
export function writeRootXattr(rootFd: number, point: string, name = SYNC_POINT_XATTR): number {
  const bytes = Buffer.from(point);
  return file.setxattr(file.descriptorPath(rootFd), withNul(name), bytes, bytes.length, 0);
}

/** Otherwise a journal on a restored state disk could still match the directory. */
export function removeCheckpointXattr(rootFd: number): void {
  file.removexattr(file.descriptorPath(rootFd), withNul(CHECKPOINT_XATTR));
}

/**
 * The newest of `points` (oldest first) that all directories have reached. Null if a directory's
 * xattr is not among them, which means that the record describes another directory.
 */
export function syncPointOfRoots(
  rootFds: readonly number[],
  points: readonly string[],
  name = SYNC_POINT_XATTR,
): string | null {
  let oldest = points.length - 1;
  for (const rootFd of rootFds) {
    const at = points.indexOf(readRootXattr(rootFd, name) ?? "");
    if (at < 0) return null;
    oldest = Math.min(oldest, at);
  }
  return points[oldest] ?? null;
}
