/** After a stop both copies are current, so only the witness knows whether the peer has served since. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { isLastPrimary, mayExcludePeer } from "#model/states/retirement.ts";
import type { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { ControlPlaneClient } from "../../cluster/control-plane/client.ts";
import type { NodeIdentity } from "../../cluster/identity/identity-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { host } from "../../platform/host.ts";

export type Witness = Pick<ControlPlaneClient, "ask">;
type LastPrimaries = NonNullable<NodeConfiguration["lastPrimaries"]>;

/** Long enough for a function's cold start. */
const ANSWER_MS_MAX = 5_000;

const headOf = (nodeId: NodeId, moduleId: ModuleId) =>
  ({ id: randomUUID(), nodeId, moduleId, storeId: null, version: 0, pairDecision: null }) as const;

async function readRecord(
  witness: Witness,
  nodeId: NodeId,
  moduleId: ModuleId,
): Promise<WitnessRecord | null> {
  const outcome = await witness.ask({ ...headOf(nodeId, moduleId), kind: "read" }, ANSWER_MS_MAX);
  const record = outcome.kind === "answered" ? outcome.answer.record : null;
  return record?.isRecovering === false ? record : null;
}

/** Empty if the witness does not answer. */
export async function recordedPrimary(
  witness: Witness,
  nodeId: NodeId,
  moduleId: ModuleId,
): Promise<LastPrimaries> {
  const record = await readRecord(witness, nodeId, moduleId);
  return record?.primary ? [{ moduleId, epoch: record.epoch, primary: record.primary }] : [];
}

/**
 * Sends the request with which a last primary resumes alone. Empty unless the witness has granted it.
 * An agent that returns later treats the smaller set like one whose answer was lost.
 */
export async function excludePeer(
  witness: Witness,
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
): Promise<LastPrimaries> {
  const quorum = new QuorumStore(join(store.folder(moduleId), "quorum.json"), moduleId, nodeId);
  const { durable } = quorum.read();
  if (durable === null || !mayExcludePeer(durable, host.bootId())) return [];
  const record = await readRecord(witness, nodeId, moduleId);
  if (record === null || !isLastPrimary(durable, quorum.readWatermarks(), record)) return [];
  const { storeId, version, epoch } = record;
  const outcome = await witness.ask(
    { ...headOf(nodeId, moduleId), kind: "grant", storeId, version, epoch, inSync: [nodeId] },
    ANSWER_MS_MAX,
  );
  const isGranted = outcome.kind === "answered" && outcome.answer.kind === "granted";
  return isGranted ? [{ moduleId, epoch, primary: nodeId }] : [];
}

/** For a node whose agent has stopped. Returns the mirrors that no other node can take over now. */
export async function excludePeers(
  store: ModuleStore,
  identity: NodeIdentity,
  moduleIds: readonly ModuleId[],
): Promise<LastPrimaries> {
  const ports = { nowMs: Date.now, bootMs: () => performance.now(), random: Math.random };
  const client = new ControlPlaneClient(identity, ports);
  const kept = await Promise.all(
    moduleIds.map((moduleId) => excludePeer(client, store, identity.nodeId, moduleId)),
  );
  client.close();
  return kept.flat();
}
