import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hasCode } from "#model/problems/problem.ts";
import { localPossibleLoss } from "#model/quorum/possible-loss.ts";
import { newerCopyText, stillServingText } from "#model/states/newer-copy.ts";
import type { LocalStatus } from "../local/local-agent.ts";
import { age, plain } from "../shared/terminal.ts";

/** Describes the possible data loss of `force-primary`, for the confirmation prompt. */
export function forceConsequence(view: ModuleView, node: string, nowMs: number): readonly string[] {
  const peer = view.nodes.find(({ nodeId, silent }) => nodeId !== node && !silent);
  const choice = peer === undefined ? [] : divergenceConsequence(view, peer.nodeId);
  if (choice.length > 0) return [`This promotes ${node} to primary of ${view.id}.`, ...choice];
  const lines = [`This promotes ${node} to primary of ${view.id} even if its data is out of date.`];
  const loss = view.nodes.find(({ nodeId }) => nodeId === node)?.possibleLoss ?? null;
  lines.push(
    loss === null ? `The amount of data missing on ${node} is unknown.` : plain(loss.text),
  );
  if (loss !== null && loss.sinceMs !== null) {
    lines.push(`Up to ${age(loss.sinceMs, nowMs)} of writes may be lost.`);
  }
  for (const other of view.nodes.filter(({ nodeId }) => nodeId !== node)) {
    const { receivedAtMs, nodeId, report } = other;
    const lastReportText = receivedAtMs === null ? "never" : `${age(receivedAtMs, nowMs)} ago`;
    lines.push(
      `${nodeId} last reported ${lastReportText}${report === null ? "" : `, as ${report.state}`}.`,
    );
  }
  const newer = newerCopyText(view.id, view.witness?.primary ?? null, view.nodes);
  if (newer !== null) lines.push(plain(newer));
  const warning = stillServingText(node, view.nodes);
  return warning === null ? lines : [...lines, warning];
}

/** Empty unless the node reports that the copies have diverged. */
export function divergenceConsequence(view: ModuleView, givenUp: string): readonly string[] {
  const { report } = view.nodes.find(({ nodeId }) => nodeId === givenUp) ?? {};
  const problem = report?.problems?.find(hasCode("diverged"));
  if (problem === undefined) return [];
  return [
    `${view.id}: ${plain(problem.text)}.`,
    `This gives up the history of ${givenUp}. Its differing files are set aside.`,
  ];
}

/** The `--local` variant, which can use only this node's report. */
export function localForceConsequence(status: LocalStatus, moduleId: string): readonly string[] {
  return [
    `This promotes this node to primary of ${moduleId} even if it is missing acknowledged writes.`,
    "The other node may still be primary: make sure it is powered off to avoid split brain.",
    localLossText(status, moduleId),
  ];
}

export function localLossText(status: LocalStatus, moduleId: string): string {
  const found = status.report.modules.find((module) => module.moduleId === moduleId);
  const quorum = found?.quorum ?? null;
  const localCopy =
    quorum === null
      ? null
      : {
          epoch: quorum.epoch,
          historyId: quorum.copyHistoryId ?? null,
          outdated: quorum.outdated,
          isUnclean: quorum.unclean ?? false,
          hasLentVote: quorum.voteLent,
          copy: found?.replication?.copy,
          sync: found?.replication?.sync,
          isHalfWritten: found?.replication?.halfWritten ?? false,
          fallbackAtMs: found?.replication?.fallbackAtMs,
          outdatedSinceMs: quorum.outdatedSinceMs ?? null,
        };
  return localCopy === null
    ? "The amount of data missing on this node is unknown."
    : localPossibleLoss(status.nodeId, localCopy).text;
}
