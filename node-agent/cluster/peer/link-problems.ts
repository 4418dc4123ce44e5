/** Why the peer link is down, as status and doctor show it. */
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { NodeId } from "#model/shared/ids.ts";

export const LINK_PROBLEM_CODES = ["peerLinkListen", "peerLinkUnreachable", "peerLinkTls"] as const;

export const listenProblem = (port: number, cause: string): NodeProblem => ({
  code: "peerLinkListen",
  impact: "failover",
  text: `cannot listen for the peer link: ${cause}`,
  remedy: `check this node's address, and that TCP port ${port} is free`,
});

export const connectProblem = (peerId: NodeId, port: number, cause: string): NodeProblem => ({
  code: "peerLinkUnreachable",
  impact: "failover",
  text: `cannot connect to ${peerId}: ${cause}`,
  remedy: `check ${peerId}'s agent and address, and that the firewall allows TCP port ${port}`,
});

export const tlsProblem = (peerId: NodeId, cause: string): NodeProblem => ({
  code: "peerLinkTls",
  impact: "failover",
  text: `TLS link to ${peerId} failed: ${cause}`,
  remedy: "check both nodes' clocks, certificates and agent logs",
});
