import type { AgentRun } from "#model/quorum/incumbent.ts";
import type { NodeId } from "#model/shared/ids.ts";
import type { ControlPlaneClient } from "../cluster/control-plane/client.ts";
import {
  openHostRecord,
  readShutdown,
  recordShutdown,
  writeHostRecord,
} from "../cluster/enrolment/host-record.ts";
import { markCopiesOutdated, takeOverNode } from "../cluster/enrolment/replace-node.ts";
import type { NodeIdentity } from "../cluster/identity/identity-store.ts";
import { openLocalApi } from "./local-api.ts";

export type HostOptions = {
  readonly stateDirectory: string;
  readonly identity: NodeIdentity;
  readonly client: ControlPlaneClient;
  /** Identifies this agent process. Its generation is read from the state directory. */
  readonly run: Omit<AgentRun, "generation" | "hears">;
  readonly version: string;
  nowUnixMs(): number;
  log(text: string): void;
};

type RunningAgent = { readonly hears: readonly NodeId[]; stop(): Promise<void> };

/**
 * Ensures that only one host acts as this node (docs/internals/quorum.md, "Cloned nodes").
 * Resolves at once, unless the state directory was last used on another machine or was refused as a
 * duplicate; it then waits until the control plane admits this machine.
 *
 * Call the returned function before the agent starts. Every request then identifies this agent
 * process. If the control plane names another machine, the agent stops gracefully and exits, and
 * the next agent waits here.
 */
export async function claimNodeIdentity(
  options: HostOptions,
): Promise<(agent: RunningAgent) => void> {
  const { stateDirectory, client, log } = options;
  const { machineId } = options.run;
  const record = openHostRecord(stateDirectory, machineId);
  const run = { ...options.run, generation: record.generation };
  const generation = record.mustAsk ? await awaitAdmission(options, run) : record.generation;
  recordShutdown(stateDirectory, null);
  return (agent) => {
    let isLeaving = false;
    const leaveCluster = async (reason: string): Promise<void> => {
      if (isLeaving) return;
      isLeaving = true;
      log(`C agent ${reason}: this machine is leaving the cluster`);
      try {
        writeHostRecord(stateDirectory, machineId, { generation, mustAsk: true });
      } finally {
        // A lone primary would keep serving if an unwritable state disk prevented this.
        await agent.stop();
        process.exit(1);
      }
    };
    client.identifyAs(
      () => ({ ...run, generation, hears: agent.hears }),
      (reason) => void leaveCluster(reason),
    );
  };
}

/** Waits for admission, showing the reason in the local status. Cloned data then needs a full resync. */
async function awaitAdmission(
  options: HostOptions,
  agentRun: HostOptions["run"] & Pick<AgentRun, "generation">,
) {
  const { stateDirectory, identity, client, version, nowUnixMs, log } = options;
  const { clusterId, nodeId } = identity;
  const stopping = new AbortController();
  const stop = () => stopping.abort();
  const signals = ["SIGTERM", "SIGINT", "SIGHUP"] as const;
  for (const signal of signals) process.on(signal, stop);
  let status = `checking whether another machine is still running as ${nodeId}`;
  const local = openLocalApi({
    stateDirectory,
    clusterId,
    nodeId,
    report: async () => ({
      agentVersion: version,
      bootId: agentRun.bootId,
      instanceId: agentRun.instanceId,
      sentAtMs: nowUnixMs(),
      modules: [],
      links: [],
      events: [],
      warnings: [status],
    }),
    command: async () => ({ outcome: "refused", text: status }),
    verb: () => null,
  });
  const onWaiting = (text: string) => {
    status = text;
    log(`C agent this machine is not admitted yet: ${status}`);
  };
  const run = { ...agentRun, hears: [] };
  const stoppedInstanceId = readShutdown(stateDirectory);
  const admission = await takeOverNode({
    client,
    run,
    stoppedInstanceId,
    signal: stopping.signal,
    onWaiting,
  });
  local.close();
  if (admission === null) process.exit(0);
  const { generation, keepsData = false } = admission;
  if (!keepsData) markCopiesOutdated(stateDirectory, nodeId);
  writeHostRecord(stateDirectory, agentRun.machineId, { generation, mustAsk: false });
  log(
    `S agent this machine is now ${nodeId}; ${keepsData ? "it keeps its data" : "its data needs a full resync"}`,
  );
  for (const signal of signals) process.off(signal, stop);
  return generation;
}
