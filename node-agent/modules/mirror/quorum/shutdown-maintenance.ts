/**
 * Keeps a primary's role through its shutdown. A stop without a successor is not enough, because
 * the secondary would then fail over. Maintenance prevents both, and expires if the primary stays down.
 */
import { SHUTDOWN_ID } from "#model/quorum/maintenance.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { MirrorModule } from "./mirror-module.ts";

const REBOOT_MS_MAX = 15 * 60_000;

/** Returns false if this node has no role to keep, is giving it up, or is in maintenance already. */
export function beginShutdownMaintenance(module: MirrorModule, reason: string): boolean {
  const { target, durable, isInMaintenance, control } = module;
  if (!isServing(target.state) || !durable.isStartWanted || isInMaintenance) return false;
  if (durable.inSync.length < 2 && durable.joining === null) return false;
  const by = "a shutdown with a copy in doubt";
  control.beginMaintenance({ id: SHUTDOWN_ID, forMs: REBOOT_MS_MAX, by, reason });
  return true;
}

/** A primary that has lost power during its shutdown has crashed, so the secondary has priority. */
export function isShutdownOver(module: MirrorModule): boolean {
  if (!module.isInMaintenance) return false;
  const { maintenance, isUnclean, primary, nodeId } = module.durable;
  const hasCrashed = isUnclean && primary === nodeId;
  return maintenance?.id === SHUTDOWN_ID && (isServing(module.target.state) || hasCrashed);
}
