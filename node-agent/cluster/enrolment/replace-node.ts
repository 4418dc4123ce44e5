import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { TakeoverAnswer } from "#model/contract/agent/agent-run.ts";
import { ModuleName } from "#model/contract/common.ts";
import { clonedDurableState } from "#model/quorum/durable-state.ts";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import type { NodeId } from "#model/shared/ids.ts";
import { controlPlaneBackoff } from "../../platform/backoff.ts";
import { sleep } from "../../platform/sleep.ts";
import { fullWantedMarker } from "../../storage/change-log/incomplete-marker.ts";
import { type ControlPlaneClient, describeFailure } from "../control-plane/client.ts";
import { QuorumStore } from "../identity/quorum-store.ts";

export type TakeoverOptions = {
  readonly client: Pick<ControlPlaneClient, "takeOver">;
  readonly run: AgentRun;
  readonly stoppedInstanceId?: string | undefined;
  readonly signal: AbortSignal;
  /** Receives the reason for the wait, whenever it changes. */
  onWaiting(reason: string): void;
};

/**
 * Retries until the control plane assigns the node's identity to this machine. Returns the new
 * generation, or null after an abort. Meanwhile the agent contacts no peer, grants no lease and
 * serves nothing, so a clone can wait indefinitely without harm.
 */
export async function takeOverNode(options: TakeoverOptions): Promise<TakeoverAnswer | null> {
  const { client, run, signal, onWaiting } = options;
  const backoff = controlPlaneBackoff();
  let lastReason = "";
  while (!signal.aborted) {
    const response = await client.takeOver(run, options.stoppedInstanceId);
    if (response.ok) return response.value;
    const { error } = response;
    const reason = error.kind === "unknown" ? UNREACHABLE : describeFailure(error);
    const hasChanged = reason.replace(LAST_HEARD, "") !== lastReason;
    lastReason = reason.replace(LAST_HEARD, "");
    if (hasChanged) onWaiting(reason);
    await sleep(backoff.next(), signal);
  }
  return null;
}

const UNREACHABLE =
  "the control plane is unreachable: cannot check for another machine running as this node";
/** This part of the reason changes with every response, so it is ignored in comparisons. */
const LAST_HEARD = /, heard \d+ s ago/;

/**
 * A cloned disk may lack writes that the node has acknowledged and leases that it has granted since.
 * So each module's copy counts as lost until a full resync.
 */
export function markCopiesOutdated(stateDirectory: string, nodeId: NodeId): void {
  const modules = join(stateDirectory, "modules");
  let names: readonly string[] = [];
  try {
    names = readdirSync(modules).filter((name) => ModuleName.safeParse(name).success);
  } catch {
    // No module was ever installed.
  }
  for (const moduleId of names) {
    const folder = join(modules, moduleId);
    const store = new QuorumStore(join(folder, "quorum.json"), moduleId, nodeId);
    const { durable } = store.read();
    if (durable === null) continue;
    fullWantedMarker(folder).set();
    store.write(clonedDurableState(durable));
  }
}
