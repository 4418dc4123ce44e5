/** What time alone does to a cluster: the backstop for everything that nobody told. */

import { LIST_MAX } from "../ports.ts";
import { skipSilentNodes } from "../versions/version-change.ts";
import type { ControlPlane } from "./control-plane.ts";
import { sweepOperations } from "./operations.ts";
import { EVERYWHERE } from "./records.ts";
import { tellSilences } from "./reports.ts";

/** Of all clusters, however many there are. */
export async function* clusterNames(cp: ControlPlane): AsyncGenerator<string, void, undefined> {
  let after: string | undefined;
  do {
    const page = await cp.clusters.list(EVERYWHERE, after);
    for (const { id } of page) yield id;
    after = page.length < LIST_MAX ? undefined : page.at(-1)?.id;
  } while (after !== undefined);
}

export async function sweepCluster(cp: ControlPlane, clusterId: string): Promise<void> {
  await tellSilences(cp, clusterId);
  await skipSilentNodes(cp, clusterId);
  await sweepOperations(cp, clusterId);
}
