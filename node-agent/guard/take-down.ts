import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { killCgroup, killEachProcess } from "../modules/processes/kill-cgroup.ts";
import { setUnitsFrozen, unitCgroups } from "../modules/processes/unit-cgroups.ts";
import { permitPath } from "../modules/processes/unit-list.ts";
import { expandUnits } from "../modules/processes/unit-scopes.ts";
import { removeHeld } from "../modules/vip/held-address.ts";
import type { FenceTargets } from "../platform/fence-order.ts";
import { hasEnvironmentEntry, processIds } from "../platform/proc/process-table.ts";
import { type OwnMount, unmountOwn } from "../storage/fuse/unmount.ts";

/**
 * Removes a module's virtual IPs and then freezes its processes, so that it can be resumed later.
 * Returns the failures. A process inside a file operation freezes only when it gets the reply, and
 * gets none without a lease.
 */
export function hold(targets: FenceTargets): readonly string[] {
  return [
    ...targets.addresses.map(removeHeld),
    requestFreeze(targets.cgroupPath),
    signalMarked(targets.processMark, "SIGSTOP"),
    ...setUnitsFrozen(expandUnits(targets.units ?? []), true),
  ].filter((problem) => problem !== null);
}

/**
 * Removes a module's virtual IPs, kills its processes and aborts its mounts. The addresses come first,
 * because a client that reaches this node could read stale data. Returns the failures. Idempotent.
 */
export function takeDown(targets: FenceTargets, moduleId?: string): readonly string[] {
  return [
    ...targets.addresses.map(removeHeld),
    targets.cgroupPath === null ? null : killCgroup(targets.cgroupPath),
    signalMarked(targets.processMark, "SIGKILL"),
    moduleId === undefined || !targets.units?.length ? null : revokePermit(moduleId),
    // Units are only frozen: `Restart=` would restart a killed one on the unmounted directory.
    ...setUnitsFrozen(expandUnits(targets.units ?? []), true),
    ...targets.ownMounts.toReversed().map(abortMount),
  ].filter((problem) => problem !== null);
}

/**
 * Replaces the freeze of units by SIGSTOP, before the guard exits. Stopping a frozen unit would block
 * systemd 257, with no process left to unblock it.
 */
export function suspendUnits(units: readonly string[]): void {
  for (const unit of expandUnits(units)) {
    const isStopped = unitCgroups([unit]).every(
      (path) => killEachProcess(path, "SIGSTOP") === null,
    );
    if (isStopped) setUnitsFrozen([unit], false);
  }
}

/** A timer or socket would otherwise start its service on the unmounted directory. */
function revokePermit(moduleId: string): string | null {
  try {
    rmSync(permitPath(moduleId), { force: true });
    return null;
  } catch (cause) {
    return String(cause);
  }
}

function requestFreeze(path: string | null): string | null {
  if (path === null) return null;
  try {
    writeFileSync(join(path, "cgroup.freeze"), "1");
    return null;
  } catch (cause) {
    const isGone = cause instanceof Error && "code" in cause && cause.code === "ENOENT";
    return isGone ? null : `${path}: ${String(cause)}`;
  }
}

function signalMarked(mark: string | null, name: "SIGSTOP" | "SIGKILL"): string | null {
  if (mark === null) return null;
  const problems = processIds()
    .filter((id) => id !== process.pid && hasEnvironmentEntry(id, mark))
    .map((id) => {
      try {
        process.kill(id, name);
        return null;
      } catch (cause) {
        const isGone = cause instanceof Error && "code" in cause && cause.code === "ESRCH";
        return isGone ? null : `process ${id}: ${String(cause)}`;
      }
    });
  return problems.find((problem) => problem !== null) ?? null;
}

/** Without the abort, a killed process could wait forever in an unanswered file operation. */
function abortMount(mount: OwnMount): string | null {
  const failure = unmountOwn(mount, "abort");
  return failure === null ? null : `${mount.path}: ${failure}`;
}
