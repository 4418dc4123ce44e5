/** The cluster setting of the tie-breaker (model/quorum/node/tie-breaker.ts). */
import { addressMoverOf, type ClusterSettings } from "../contract/cluster/configuration.ts";

export const TIE_BREAKER_EFFECT =
  "With the tie-breaker, a primary survives the loss of its secondary once the control plane has been unreachable for a minute. " +
  "A primary that fails meanwhile needs force-primary, even after the control plane is back.";

/** `auto` is off on a cloud's VMs, and where anything but the nodes directs the clients. */
export function hasTieBreaker(
  cluster: ClusterSettings,
  moduleId: string,
  isOnCloudVm: boolean,
): boolean {
  if (cluster.tieBreaker !== "auto") return cluster.tieBreaker === "on";
  return !isOnCloudVm && addressMoverOf(cluster, moduleId) === "nodes";
}

export function tieBreakerText({ tieBreaker = "off" }: ClusterSettings): string {
  return tieBreaker === "auto" ? "auto (on, except in a cloud)" : tieBreaker;
}
