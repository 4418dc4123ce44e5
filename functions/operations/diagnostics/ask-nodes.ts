/** Queries nodes concurrently. A node that does not respond is listed as missing. */

import { gunzipSync } from "node:zlib";
import type * as z from "zod/mini";
import {
  ANSWER_TEXT_BYTES_MAX,
  INSPECTIONS,
  type MissingNode,
  type NodeRequest,
} from "#model/contract/agent/node-queries.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { isReportStale } from "../../witness/reports.ts";
import { queryAndWait } from "./query-mailbox.ts";

/** One request may ask several nodes in turn, and must end within REQUEST_MS_MAX. */
const WAIT_MS = 7_000;

export interface NodeQueryOptions<T> {
  readonly clusterId: string;
  readonly nodeIds: readonly string[];
  /** Builds the request. `offsetMs`: the control plane's clock minus the node's. */
  question(nodeId: string, offsetMs: number): NodeRequest;
  /** The schema of a node's response. */
  readonly answer: z.ZodMiniType<T>;
  /** The equivalent command to run on the node. */
  readonly localCommand?: string;
  readonly waitMs?: number;
  readonly signal: AbortSignal;
  readonly resumeKey?: string | undefined;
}
export interface NodeAnswer<T> {
  readonly nodeId: string;
  readonly offsetMs: number;
  readonly value: T;
}
/** `isWorking`: a query with the same `resumeKey` will get the answer. */
type Unanswered = MissingNode & { readonly isWorking?: true };
export interface NodeAnswers<T> {
  readonly answers: readonly NodeAnswer<T>[];
  readonly missing: Unanswered[];
}

export async function askNodes<T>(
  cp: ControlPlane,
  query: NodeQueryOptions<T>,
): Promise<NodeAnswers<T>> {
  const results = await Promise.all(query.nodeIds.map((id) => askNode(cp, query, id)));
  return {
    answers: results.flatMap((result) => (result.ok ? [result.value] : [])),
    missing: results.flatMap((result) => (result.ok ? [] : [result.error])),
  };
}

export async function askNode<T>(
  cp: ControlPlane,
  query: Omit<NodeQueryOptions<T>, "nodeIds">,
  nodeId: string,
): Promise<Result<NodeAnswer<T>, Unanswered>> {
  const { clusterId, localCommand, signal, resumeKey } = query;
  const missing = (reason: MissingNode["reason"], text: string) =>
    err({ nodeId, reason, text: `${nodeId} ${text}`.slice(0, 1000) });
  const fallback = localCommand === undefined ? "" : `: run ${localCommand} on that node`;
  const record = (await cp.reports.read(clusterId, nodeId))?.value;
  if (record === undefined) return missing("unreachable", "has not reported yet");
  if (isReportStale(record, cp.clock.nowMs()))
    return missing("unreachable", `is unreachable${fallback}`);
  const { offsetMs, report } = record;
  const question = query.question(nodeId, offsetMs);
  const waitMs = resumeKey === undefined ? (query.waitMs ?? WAIT_MS) : WAIT_MS;
  const node = { clusterId, nodeId };
  const response = await queryAndWait(cp, node, question, waitMs, signal, resumeKey);
  if (!response.ok) return missing("failed", `was not asked: ${response.error.message}`);
  const answer = response.value;
  if (answer === null && resumeKey !== undefined) {
    const activity = INSPECTIONS[question.kind];
    const text = `${nodeId} ${activity ? `is still ${activity}` : "has not answered yet"}`;
    return err({ nodeId, reason: "timedOut", text, isWorking: true });
  }
  if (answer === null) {
    return missing("timedOut", `did not answer within ${waitMs / 1000} s${fallback}`);
  }
  if (answer.outcome === "failed") return missing("failed", `could not answer: ${answer.text}`);
  if (answer.outcome === "unsupported") {
    const text = `runs agent ${report.agentVersion}, which does not support ${question.kind} requests: upgrade the agent`;
    return missing("unsupported", text);
  }
  const parsed = query.answer.safeParse(unpack(answer.content));
  if (!parsed.success) return missing("failed", "sent a malformed answer");
  return ok({ nodeId, offsetMs, value: parsed.data });
}

/** The failure of a request that cannot do without the node's answer. */
export const unansweredFailure = ({ reason, text, isWorking }: Unanswered): ApiFailure =>
  isWorking
    ? failure("inProgress", text, "repeat the request with the same Resume-Key")
    : failure("refused", text, reason === "failed" ? "" : "check mirrorfarm status, and try again");

function unpack(content: string): unknown {
  try {
    const options = { maxOutputLength: ANSWER_TEXT_BYTES_MAX };
    return JSON.parse(gunzipSync(Buffer.from(content, "base64"), options).toString());
  } catch {
    return null;
  }
}
