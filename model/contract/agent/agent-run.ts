/**
 * Identifies the agent process in a header of every signed request, to detect two machines that
 * share a node identity. The header is unsigned: only the key holder can send the request, and TLS
 * protects it in transit. Older agents may omit it.
 */
import * as z from "zod/mini";
import type { AgentRun } from "../../quorum/incumbent.ts";
import { Id, NodeNames } from "../common.ts";

export const RUN_HEADER = "mirrorfarm-run";
const RUN_CHARS_MAX = 3000;

const Milliseconds = z.number().check(z.nonnegative());

export const AgentRunSchema: z.ZodMiniType<AgentRun> = z.object({
  instanceId: Id,
  bootId: Id,
  startedBootMs: Milliseconds,
  machineId: z.nullable(Id),
  generation: z.int().check(z.nonnegative()),
  /** The nodes whose heartbeats the agent receives. */
  hears: NodeNames,
});

/** Returns null if the header is malformed. */
export function parseRun(text: string): AgentRun | null {
  if (text.length > RUN_CHARS_MAX) return null;
  try {
    const parsed = AgentRunSchema.safeParse(JSON.parse(text));
    return parsed.success ? parsed.data : null;
  } catch {
    return null;
  }
}

/**
 * `POST /v1/nodes/self/takeover`: an agent claims the node's identity before doing anything else if
 * its disk was last used by another machine, or if it was refused as a duplicate.
 */
export const TakeoverRequest = z.object({
  run: AgentRunSchema,
  /** The last agent that used this disk, if it stopped gracefully. */
  stoppedInstanceId: z.optional(Id),
});
/** The agent's new generation. Without `keepsData`, its copies are trusted only after a resync. */
export const TakeoverAnswer = z.object({
  generation: z.int().check(z.positive()),
  keepsData: z.optional(z.boolean()),
});
export type TakeoverAnswer = z.infer<typeof TakeoverAnswer>;

/** `POST /v1/clusters/:c/nodes/:n/acceptance` names a waiting machine, as the node's warning does. */
export const AcceptRequest = z.object({ machine: Id });
