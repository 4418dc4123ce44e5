/**
 * Cloud events are only hints: they are logged and trigger the periodic checks early. An event can
 * be late, duplicated, forged or about another machine, so it never costs a node its vote, role or
 * lease.
 */

import type { EventBridgeEvent } from "#model/contract/cluster/event-bridge.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { nodesOnInstance } from "../../state/instance-index.ts";
import { clusterTopic } from "../../state/signals.ts";
import { logUnreachableNodes } from "../../witness/reports.ts";
import type { AddressChecks } from "../reconciler/address-checks.ts";
import { hintOf } from "./event-bridge.ts";

/** Viewers may send events, and a flood would push other entries out of the event log. */
const PER_MINUTE_MAX = 60;

export interface HintedNode {
  readonly cluster: string;
  readonly node: string;
}

export class CloudHints {
  readonly #cp: ControlPlane;
  readonly #checks: Pick<AddressChecks, "sweep">;
  readonly #perMinuteMax: number;
  #minute = 0;
  #count = 0;

  constructor(
    cp: ControlPlane,
    checks: Pick<AddressChecks, "sweep">,
    perMinuteMax = PER_MINUTE_MAX,
  ) {
    this.#perMinuteMax = perMinuteMax;
    this.#cp = cp;
    this.#checks = checks;
  }

  /** Returns the affected nodes, or null if the rate limit is exceeded. */
  async handle(event: EventBridgeEvent, actor: string): Promise<readonly HintedNode[] | null> {
    const hint = hintOf(event);
    if (hint === null) return [];
    if (!this.#isWithinRate()) return null;
    const nodes = await this.#find(hint.instances);
    for (const { cluster, node, instance } of nodes) {
      await this.#cp.events.emit(cluster, {
        kind: "machineAnnounced",
        severity: hint.isWarning ? "E" : "I",
        nodeId: node,
        actor,
        text: `AWS reports that instance ${instance} ${hint.text}`,
        data: { event: event["detail-type"], cloud: "aws" },
        // EventBridge delivers at least once.
        dedupeKey: `event-bridge/${event.id}/${node}`,
      });
    }
    for (const cluster of new Set(nodes.map((node) => node.cluster))) {
      await logUnreachableNodes(this.#cp, cluster);
      await this.#checks.sweep(cluster);
      this.#cp.signals.notify(clusterTopic(cluster));
    }
    return nodes.map(({ cluster, node }) => ({ cluster, node }));
  }

  #isWithinRate(): boolean {
    const minute = Math.floor(this.#cp.clock.nowMs() / 60_000);
    this.#count = minute === this.#minute ? this.#count + 1 : 1;
    this.#minute = minute;
    return this.#count <= this.#perMinuteMax;
  }

  /** Matches nodes by the instance id in their latest report. */
  async #find(instances: readonly string[]) {
    const found: (HintedNode & { readonly instance: string })[] = [];
    for (const instance of new Set(instances)) {
      for (const node of await nodesOnInstance(this.#cp, instance))
        found.push({ ...node, instance });
    }
    return found;
  }
}
