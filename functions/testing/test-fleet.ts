/** For tests: the records of many healthy two-node mirrors, without a fleet index. */

import type { ModuleStateWord } from "#model/contract/agent/report.ts";
import { ok } from "#model/shared/result.ts";
import type { ControlPlane } from "../state/control-plane.ts";
import { EVERYWHERE } from "../state/records.ts";
import { moduleEntry } from "./put-cluster.ts";
import { report } from "./test-report.ts";

const NODES = ["node1", "node2"];

export const clusterName = (index: number): string => `site-${`${index}`.padStart(5, "0")}`;

export async function putReports(
  cp: ControlPlane,
  clusterId: string,
  ...states: readonly ModuleStateWord[]
): Promise<void> {
  for (const [index, state] of states.entries()) {
    const record = {
      report: report(state),
      receivedAtMs: cp.clock.nowMs(),
      offsetMs: 0,
      errorMs: 0,
      silenceTold: false,
    };
    await cp.reports.change(clusterId, NODES[index] ?? "", () => ok(record));
  }
}

export async function seedFleet(cp: ControlPlane, size: number): Promise<void> {
  const seed = async (id: string): Promise<void> => {
    await cp.clusters.write(EVERYWHERE, id, 0, {
      settings: {
        id,
        networks: ["default"],
        nodes: NODES.map((node) => ({ id: node, addresses: {} })),
        timers: "default",
        addressDriver: "arp",
      },
      modules: [moduleEntry("shop")],
      version: 1,
      createdAtMs: 0,
    });
    await putReports(cp, id, "PRIM", "SECOND");
  };
  await Promise.all(Array.from({ length: size }, (_, index) => seed(clusterName(index))));
}
