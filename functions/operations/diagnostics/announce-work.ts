/**
 * The answer to a report announces all work that waits for the node. A long poll or a push message
 * only delivers that work sooner.
 */
import type { NodeReport, NodeReportAnswer } from "#model/contract/agent/report.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type NodeKey, pendingQueries } from "./query-mailbox.ts";

/** Leaves the node time to answer within the 7 s that the caller of a query waits. */
const REPORT_WITHOUT_PUSH_MS = 3_000;

/** Adds the node's queries to the answer, and shortens the interval if no push reaches the node. */
export async function announceWork(
  cp: ControlPlane,
  node: NodeKey,
  { problems = [] }: Pick<NodeReport, "problems">,
  answer: NodeReportAnswer,
): Promise<NodeReportAnswer> {
  const queries = await pendingQueries(cp, node);
  const lacksPush = problems.some(({ code }) => code === "pushUnavailable");
  const { commandsWaiting, nextReportMs } = answer;
  return {
    ...answer,
    commandsWaiting: commandsWaiting + queries.length,
    nextReportMs: lacksPush ? Math.min(nextReportMs, REPORT_WITHOUT_PUSH_MS) : nextReportMs,
  };
}
