/**
 * A mirror's node advises from its heartbeats alone. Where other evidence shows that its peer is
 * running, these functions replace the advice that can lose data.
 */

import type { JobName } from "../contract/agent/commands.ts";
import type { HeartbeatLink, ModuleReport } from "../contract/agent/report.ts";
import type { FailedRestore } from "../contract/jobs/backups.ts";
import type { NodeProblem } from "../contract/status/problems.ts";
import type { ModuleOnNode, ModuleView } from "../contract/status/snapshot.ts";
import { hasCode, type ModuleAndNode, newProblem } from "../problems/problem.ts";
import type { Explanation } from "../quorum/explanation.ts";
import { REASON_CHARS_MAX } from "../shared/one-sentence.ts";
import { truncate } from "../shared/truncate.ts";
import { CHECK_SERVICE } from "./check-service.ts";
import { isServing } from "./lifecycle.ts";

export const jobAdvice = ({ id, title }: JobName): string =>
  `${title} is running: wait for it, and follow it with mirrorfarm job ${id}`;

export const restoreAdvice = ({ id, command }: FailedRestore): string =>
  `fix the cause that mirrorfarm job ${id} shows, then repeat the restore: ${command}`;

/** By the last reports, so an unreachable node counts too. */
export const hasPrimary = ({ nodes }: Pick<ModuleView, "nodes">): boolean =>
  nodes.some(({ report, superseded }) => serves(report) && superseded !== true);

/** The peer answers on the TLS link, but no network carries its heartbeats. */
export const areHeartbeatsBlocked = (links: readonly HeartbeatLink[]): boolean =>
  links.length > 0 && links.every(({ isBlocked }) => isBlocked === true);

const isPeerUnheard = (links: readonly HeartbeatLink[]): boolean =>
  links.length > 0 && !links.some(({ up }) => up);

/** For a node whose peer is known to be running. `links` are those to that peer. */
function runningPeerText(links: readonly HeartbeatLink[]): string {
  const ports = areHeartbeatsBlocked(links) ? "UDP 7402" : "TCP 7401 and UDP 7402";
  return `no heartbeats from ${links[0]?.peer}, although it is running: check the network and firewall between the nodes (${ports} by default)`;
}

/** For the node itself. `readLinks` returns those to its peer. */
export function safeExplanation(
  explanation: Explanation,
  readLinks: () => readonly HeartbeatLink[],
): Explanation {
  const { reason, advice } = explanation;
  const links = advice === undefined ? [] : readLinks();
  if (!isPeerUnheard(links)) return explanation;
  if (areHeartbeatsBlocked(links)) return { reason: runningPeerText(links) };
  if (advice !== "force") return explanation;
  const caution = `; before a force, ${CHECK_SERVICE}`;
  return { reason: truncate(reason, REASON_CHARS_MAX - caution.length) + caution, advice };
}

/** For the control plane, which has the reports of both nodes. */
export function withSafeAdvice(
  nodes: readonly ModuleOnNode[],
  linksOf: (nodeId: string) => readonly HeartbeatLink[],
): ModuleOnNode[] {
  return nodes.map((node) => {
    const { nodeId, report } = node;
    const peer = nodes.find((other) => other !== node);
    if (report?.mode !== "mirror" || node.silent || peer === undefined || peer.silent) return node;
    const links = linksOf(nodeId).filter((link) => link.peer === peer.nodeId);
    const problems = serves(peer.report)
      ? node.problems?.map((one) => withoutForce(one, { moduleId: report.moduleId, nodeId }))
      : node.problems;
    if (report.choosesCopy !== true || !isPeerUnheard(links)) return { ...node, problems };
    const why = runningPeerText(links);
    return { ...node, problems, report: { ...report, why, choosesCopy: undefined } };
  });
}

const serves = (report: ModuleReport | null): boolean => report !== null && isServing(report.state);

function withoutForce(problem: NodeProblem, where: ModuleAndNode): NodeProblem {
  const { text, choosesCopy } = problem;
  if (choosesCopy !== true) return problem;
  if (hasCode("directoryMissing")(problem))
    return newProblem("directoryMissing: the peer serves", text, where);
  if (hasCode("directoryReplaced")(problem))
    return newProblem("directoryReplaced: the peer serves", text);
  return problem;
}
