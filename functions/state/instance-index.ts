/** Finds the nodes on an EC2 instance without scanning all clusters. Reports keep it current. */
import * as z from "zod/mini";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { Collection } from "./collection.ts";
import type { ControlPlane } from "./control-plane.ts";

const IndexedNode = z.object({ cluster: z.string(), node: z.string() });
type IndexedNode = z.infer<typeof IndexedNode>;

/** One entry per node, so that a node that reports another node's instance cannot displace it. */
const entries = (cp: ControlPlane) => new Collection(cp.records, "instances", IndexedNode);
const instanceOf = (machine: NodeReport["machine"]): string | undefined =>
  machine?.cloud === "aws" ? machine.id : undefined;

/** Returns the instance under which the node is now listed; `indexedInstance` is the previous result. */
export async function indexInstance(
  cp: ControlPlane,
  entry: IndexedNode,
  machine: NodeReport["machine"],
  indexedInstance: string | undefined,
): Promise<string | undefined> {
  const instance = instanceOf(machine) ?? indexedInstance;
  if (instance === undefined || instance === indexedInstance) return indexedInstance;
  const id = `${entry.cluster}/${entry.node}`;
  await entries(cp).write(instance, id, 0, entry);
  if (indexedInstance !== undefined) await entries(cp).remove(indexedInstance, id, 1);
  return instance;
}

/** The nodes whose latest report names this instance. */
export async function nodesOnInstance(
  cp: ControlPlane,
  instance: string,
): Promise<readonly IndexedNode[]> {
  const found: IndexedNode[] = [];
  for (const { value } of await entries(cp).list(instance)) {
    const latest = await cp.reports.read(value.cluster, value.node);
    if (instanceOf(latest?.value.report.machine) === instance) found.push(value);
  }
  return found;
}
