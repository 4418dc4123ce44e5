import { newProblem, type Problem } from "#model/problems/problem.ts";
import type { Divergence, HistorySummary } from "#model/quorum/divergence.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { utcText } from "#model/shared/utc-text.ts";

export function divergenceProblem(moduleId: string, divergence: Divergence): Problem {
  const { preserved, other, isOtherPrimary } = divergence;
  const text = `the copies have diverged, and neither is overwritten: ${historyText(other)}; ${historyText(preserved)}`;
  const values = { moduleId, nodeId: preserved.nodeId, peerId: other.nodeId };
  return newProblem(isOtherPrimary ? "diverged" : "diverged: no primary", text, values);
}

function historyText({ nodeId, writes }: HistorySummary): string {
  if (writes === null) return `${nodeId} has not reported its changes`;
  const [changes, bytes, fromMs, untilMs] = writes;
  if (changes === 0) return `${nodeId} recorded no changes, but its last second is not counted`;
  return `${nodeId} recorded ${changes} ${changes === 1 ? "change" : "changes"} (${bytesText(bytes)}) from ${utcText(fromMs)} to ${utcText(untilMs)}`;
}
