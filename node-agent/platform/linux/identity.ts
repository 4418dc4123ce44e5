/**
 * A thread's credentials for file operations. A new file must get the owner that the application's
 * process would have given it. A later chown would expose the wrong owner briefly, and would miss
 * the parent's setgid and ACL rules. So the thread assumes the caller's file system uid and gid for
 * that call (setfsuid(2)). It keeps its capabilities (SECBIT_NO_SETUID_FIXUP, capabilities(7)),
 * because the kernel has already checked the caller's permissions and the thread does not know the
 * caller's supplementary groups.
 */
import { systemCall } from "./library.ts";

const setfsuidCall = systemCall<[uid: number]>("int setfsuid(uint)");
const setfsgidCall = systemCall<[gid: number]>("int setfsgid(uint)");
const umaskCall = systemCall<[mask: number]>("uint umask(uint)");
const unshareCall = systemCall<[flags: number]>("int unshare(int)");
const prctlCall = systemCall<[option: number, a: number, b: number, c: number, d: number]>(
  "int prctl(int, ulong, ulong, ulong, ulong)",
);
const geteuidCall = systemCall<[]>("uint geteuid()");
const getegidCall = systemCall<[]>("uint getegid()");
const setrlimitCall = systemCall<[resource: number, limit: Uint8Array]>(
  "int setrlimit(int, const void *)",
);
const getrlimitCall = systemCall<[resource: number, limit: Uint8Array]>(
  "int getrlimit(int, void *)",
);

const capgetCall = systemCall<[header: Uint8Array, sets: Uint8Array]>("int capget(void *, void *)");
const capsetCall = systemCall<[header: Uint8Array, sets: Uint8Array]>(
  "int capset(void *, const void *)",
);

const PR_GET_SECUREBITS = 27;
const PR_SET_SECUREBITS = 28;
const SECBIT_NO_SETUID_FIXUP = 1 << 2;
const CLONE_FS = 0x200;
const RLIMIT_NOFILE = 7;

export const effectiveUid = (): number => geteuidCall();
export const effectiveGid = (): number => getegidCall();

/** This thread keeps its capabilities when its file system uid changes. Needs CAP_SETPCAP. */
export function keepCapabilitiesAcrossUids(): number {
  const bits = prctlCall(PR_GET_SECUREBITS, 0, 0, 0, 0);
  if (bits < 0) return bits;
  return prctlCall(PR_SET_SECUREBITS, bits | SECBIT_NO_SETUID_FIXUP, 0, 0, 0);
}

/** Version 3 of capget(2), and 0 for the calling thread. */
const CAPABILITIES = new Uint8Array(new Uint32Array([0x20080522, 0]).buffer);
const CAP_SYS_RESOURCE = 1 << 24;

/**
 * Makes disk quotas apply to this thread or not, by dropping or restoring CAP_SYS_RESOURCE
 * (`ignore_hardlimit` in the kernel's fs/quota/dquot.c). Returns 0 or -errno.
 */
export function obeyQuotas(isObeying: boolean): number {
  // The effective, permitted and inheritable sets: first capabilities 0 to 31, then the rest.
  const sets = new Uint32Array(6);
  const bytes = new Uint8Array(sets.buffer);
  const read = capgetCall(CAPABILITIES, bytes);
  if (read < 0) return read;
  const [effective = 0, permitted = 0] = sets;
  sets[0] = isObeying ? effective & ~CAP_SYS_RESOURCE : effective | (permitted & CAP_SYS_RESOURCE);
  return capsetCall(CAPABILITIES, bytes);
}

/** Gives this thread a umask and a working directory of its own (unshare(2), CLONE_FS). */
export const unshareFileSystemState = (): number => unshareCall(CLONE_FS);

/** Sets the umask and returns the old one. It is process-wide until `unshareFileSystemState`. */
export const setUmask = (mask: number): number => umaskCall(mask);

/** setfsuid(2) cannot report a failure: it always returns the previous uid. */
export const setFileSystemUid = (uid: number): number => setfsuidCall(uid);
export const setFileSystemGid = (gid: number): number => setfsgidCall(gid);

/** What `create` creates belongs to `uid` from the start. Null without that privilege. */
export function createAs(uid: number, create: () => number): number | null {
  const bits = prctlCall(PR_GET_SECUREBITS, 0, 0, 0, 0);
  if (keepCapabilitiesAcrossUids() < 0) return null;
  const previous = setFileSystemUid(uid);
  try {
    return create();
  } finally {
    setFileSystemUid(previous);
    prctlCall(PR_SET_SECUREBITS, bits, 0, 0, 0);
  }
}

/**
 * Raises this process's descriptor limit towards `wanted`, because a mounted tree can need one per
 * inode that the kernel caches. Only root may raise the hard limit (up to fs.nr_open, see proc(5));
 * other users get the existing hard limit. Returns the new limit, or -errno.
 */
export function raiseDescriptorLimit(wanted: number): number {
  const limit = new Uint8Array(16);
  const longs = new BigUint64Array(limit.buffer);
  const read = getrlimitCall(RLIMIT_NOFILE, limit);
  if (read < 0) return read;
  const hard = longs[1] ?? 0n;
  const raised = BigInt(wanted) > hard ? BigInt(wanted) : hard;
  for (const bound of [raised, hard]) {
    longs.fill(bound);
    if (setrlimitCall(RLIMIT_NOFILE, limit) === 0) return Number(bound);
  }
  return Number(hard);
}
