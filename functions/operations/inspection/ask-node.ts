import type * as z from "zod/mini";
import type { NodeRequest } from "#model/contract/agent/node-queries.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { askNode, unansweredFailure } from "../diagnostics/ask-nodes.ts";
import type { InspectionTarget } from "./installed-modules.ts";

/** Unlike a query for logs, an inspection is useless without every answer. */
export async function requireAnswer<T>(
  { cp, cluster, signal, resumeKey }: InspectionTarget,
  nodeId: string,
  query: { question: NodeRequest; answer: z.ZodMiniType<T>; waitMs?: number },
): Promise<Result<T, ApiFailure>> {
  const { id: clusterId, nodes } = cluster.settings;
  if (!nodes.some(({ id }) => id === nodeId)) {
    const remedy = `use ${nodes.map(({ id }) => id).join(", ")}`;
    return err(failure("notFound", `${clusterId} has no node ${nodeId}`, remedy));
  }
  const answer = await askNode(
    cp,
    { ...query, clusterId, question: () => query.question, signal, resumeKey },
    nodeId,
  );
  if (answer.ok) return ok(answer.value.value);
  if (answer.error.reason === "unsupported") {
    const message = `the agent of ${nodeId} is too old to inspect services`;
    return err(failure("otherRelease", message, "upgrade Mirrorfarm on both nodes first"));
  }
  return err(unansweredFailure(answer.error));
}
