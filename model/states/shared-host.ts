/**
 * A control plane on a mirror's node puts two of the three votes on one machine. The kernel's boot
 * id shows that: unlike an address it has one spelling, and unlike a machine id no disk image holds it.
 */
import { newProblem, type Problem } from "../problems/problem.ts";

/** The SHA-256 of a self-hosted server's boot id, in the response that `join` checks first. */
export const HOST_HEADER = "mirrorfarm-machine";

export const sharedHostProblem = (machine: string): Problem =>
  newProblem(
    "controlPlaneOnNode",
    `the control plane runs on ${machine}, so losing that machine stops a mirror even if it is only the secondary`,
  );

/** Nodes on loopback addresses, as in the playground, are processes that stand in for machines. */
export function isSimulatedNode(addresses: Readonly<Record<string, string>>): boolean {
  const hosts = Object.values(addresses);
  return hosts.length > 0 && hosts.every((host) => /^(127(\.\d+){3}|::1)$/.test(host));
}
