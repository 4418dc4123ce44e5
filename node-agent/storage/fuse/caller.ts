/**
 * Creates files with the requesting process's uid, gid and umask, which are per-thread state here.
 * platform/linux/identity.ts explains why a later chown is not enough.
 */

import { assert } from "#model/shared/assert.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import {
  effectiveUid,
  keepCapabilitiesAcrossUids,
  obeyQuotas,
  raiseDescriptorLimit,
  setFileSystemGid,
  setFileSystemUid,
  setUmask,
  unshareFileSystemState,
} from "../../platform/linux/identity.ts";
import { hasBit, readStatus } from "../../platform/proc/process-status.ts";

const DESCRIPTOR_LIMIT = 1_048_576;
const CAP_FSETID = 4n;

export class Caller {
  /** Without root, all files belong to the agent's user. */
  readonly #isRoot = effectiveUid() === 0;

  /** Must run on the serving thread. Idempotent. */
  constructor() {
    // Otherwise the umask would apply to every thread, and so to the agent's own files.
    const unshared = unshareFileSystemState();
    assert(unshared === 0, `unshare(CLONE_FS): ${errnoName(unshared)}`);
    setUmask(0);
    raiseDescriptorLimit(DESCRIPTOR_LIMIT);
    if (!this.#isRoot) return;
    const result = keepCapabilitiesAcrossUids();
    assert(
      result === 0 || result === -ERRNO.EPERM,
      `prctl(PR_SET_SECUREBITS): ${errnoName(result)}`,
    );
  }

  /**
   * Enforces quotas on this thread, although it runs as root. Not for a secondary, whose operations
   * have already succeeded on the primary.
   */
  obeyQuotas(): void {
    if (this.#isRoot) obeyQuotas(true);
  }

  /** Runs a request of root, which is exempt from quotas. */
  ignoringQuotas(call: () => number): number {
    obeyQuotas(false);
    const result = call();
    obeyQuotas(true);
    return result;
  }

  /** Until `restore`, new files belong to the caller. The kernel applies `umask` or the ACL. */
  become(uid: number, gid: number, umask: number): void {
    if (umask !== 0) setUmask(umask);
    if (!this.#isRoot) return;
    if (gid !== 0) setFileSystemGid(gid);
    if (uid !== 0) setFileSystemUid(uid);
  }

  restore(uid: number, gid: number, umask: number): void {
    if (umask !== 0) setUmask(0);
    if (!this.#isRoot) return;
    if (uid !== 0) setFileSystemUid(0);
    if (gid !== 0) setFileSystemGid(0);
  }
}

/**
 * Mirrors in_group_or_capable() in the kernel's fs/attr.c. False if the process cannot be
 * inspected, since dropping the bit is the safe choice.
 */
export function mayKeepSetgid(
  caller: { readonly gid: number; readonly processId: number },
  gid: number,
): boolean {
  if (caller.gid === gid) return true;
  const status = statusOf(caller.processId);
  return status !== null && (status.hasFsetid || status.groups.includes(`${gid}`));
}

/** Requires uid 0 as well as CAP_FSETID, which another user may hold in a user namespace. */
export function mayKeepSetuid(caller: {
  readonly uid: number;
  readonly processId: number;
}): boolean {
  return caller.uid === 0 && statusOf(caller.processId)?.hasFsetid !== false;
}

function statusOf(processId: number): { hasFsetid: boolean; groups: readonly string[] } | null {
  const status = readStatus(processId);
  return status && { hasFsetid: hasBit(status, "CapEff", CAP_FSETID), groups: status("Groups") };
}
