/** For tests: a mirror `shop` whose reports, witness record and events are written directly. */

import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { NodeUsage } from "#model/contract/status/usage.ts";
import { ok } from "#model/shared/result.ts";
import { putCluster } from "../operations/configuration/configure.ts";
import type { ControlPlane } from "../state/control-plane.ts";
import { EVERYWHERE } from "../state/records.ts";
import { processReport } from "../witness/reports.ts";
import { moduleEntry } from "./put-cluster.ts";
import { report } from "./test-report.ts";

const NODES = ["node1", "node2"];

export class TestMirror {
  /** By node. A node without an entry reports no usage. */
  readonly usage = new Map<string, NodeUsage>();
  readonly #cp: ControlPlane;
  #epoch = 1;
  #primary = "node1";

  constructor(cp: ControlPlane) {
    this.#cp = cp;
  }

  async install(): Promise<void> {
    const cp = this.#cp;
    await putCluster(cp, "prod", { nodes: NODES.map((id) => ({ id, addresses: {} })) }, "test");
    await cp.clusters.change(EVERYWHERE, "prod", (cluster) => {
      if (cluster === null) throw new Error("the cluster was not created");
      return ok({ ...cluster, modules: [moduleEntry("shop")] });
    });
    await cp.wanted.write("prod", "shop", 0, { isWanted: true, sinceMs: 0 });
    for (const nodeId of NODES) {
      const certificateEndsAtMs = cp.clock.nowMs() + 7 * 86_400_000;
      await cp.nodes.write("prod", nodeId, 0, {
        nodeId,
        publicKey: "",
        enrolledAtMs: 0,
        certificateEndsAtMs,
      });
    }
  }

  /** Both nodes report; without arguments, that the module is Protected. The primary logs `event`. */
  async report(
    primary: Partial<ModuleReport> = {},
    secondary: Partial<ModuleReport> = {},
    event?: "serviceUp" | "serviceDown",
  ): Promise<void> {
    for (const nodeId of NODES) {
      const isPrimary = nodeId === this.#primary;
      const base = report(isPrimary ? "PRIM" : "SECOND");
      const modules = base.modules.map((module) => ({
        ...module,
        quorum: module.quorum && { ...module.quorum, epoch: this.#epoch, primary: this.#primary },
        ...(isPrimary ? primary : secondary),
      }));
      const sentAtMs = this.#cp.clock.nowMs();
      const draft = { atMs: sentAtMs, moduleId: "shop", severity: "S" } as const;
      await processReport(this.#cp, "prod", nodeId, {
        ...base,
        sentAtMs,
        modules,
        usage: this.usage.get(nodeId),
        events:
          isPrimary && event
            ? [{ ...draft, id: `${event}.${sentAtMs}`, kind: event, text: event }]
            : [],
      });
    }
  }

  /** Makes the other node primary. `cause` is the witness's reason in the event log. */
  async changePrimary(cause: "promote" | "release" | "force"): Promise<void> {
    const fromNode = this.#primary;
    this.#primary = fromNode === "node1" ? "node2" : "node1";
    this.#epoch += 1;
    await this.log("epochChanged", { cause, fromNode, toNode: this.#primary, epoch: this.#epoch });
    await this.report({ state: "ALONE" }, { state: "STOP" });
  }

  log(kind: string, data: EventRecord["data"] = {}): Promise<void> {
    return this.#cp.events.emit("prod", {
      kind,
      severity: "S",
      moduleId: "shop",
      text: kind,
      data,
    });
  }
}
