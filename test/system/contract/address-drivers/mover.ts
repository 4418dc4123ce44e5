/** Moves an address with the real reconciler and drivers. The stores are in memory, and the test sets the primary. */

import type { WitnessRecord } from "#model/quorum/record.ts";
import type { CloudTime } from "../../../../demo/cloud-emulator/core/time.ts";
import { openDrivers } from "../../../../functions/addresses/drivers/open-drivers.ts";
import { openCall } from "../../../../functions/addresses/reconciler/call.ts";
import type { DriverOf } from "../../../../functions/addresses/reconciler/reconcile-target.ts";
import { Reconciler } from "../../../../functions/addresses/reconciler/reconciler.ts";
import type { ControlPlane } from "../../../../functions/state/control-plane.ts";
import { EVERYWHERE } from "../../../../functions/state/records.ts";
import { memoryControlPlane } from "../../../../functions/testing/memory-control-plane.ts";
import { moduleEntry, putClusterWith } from "../../../../functions/testing/put-cluster.ts";
import { witnessRecord } from "../../../../functions/testing/witness-record.ts";
import { type DriverWorld, MODULE, NODES, type Node } from "./rig.ts";

const CLUSTER = "prod";
/** In emulated time, so a busy host does not shorten it. Exceeds the reconciler's longest recheck interval. */
const WAIT_MS_MAX = 5 * 60_000;

export class Mover {
  readonly #cp: ControlPlane;
  readonly #world: DriverWorld;
  readonly #reconciler: Reconciler;
  readonly #driverOf: DriverOf;
  #record: WitnessRecord;

  private constructor(cp: ControlPlane, world: DriverWorld) {
    this.#cp = cp;
    this.#world = world;
    this.#record = recordOf(1, "node1");
    const arbiter = {
      vote: () => Promise.reject(new Error("this fixture takes no votes")),
      record: async () => this.#record,
      remove: async () => undefined,
    };
    const { proxy = null, scripts = new Map() } = world;
    this.#driverOf = openDrivers(cp, { proxy, scripts });
    this.#reconciler = new Reconciler({ cp, arbiter, driverOf: this.#driverOf });
  }

  static async open(time: CloudTime, world: DriverWorld): Promise<Mover> {
    const cp = memoryControlPlane(time, time);
    const nodes = NODES.map((id) => ({ id, addresses: { default: `10.0.1.1${id.at(-1)}` } }));
    await putClusterWith(cp, CLUSTER, { nodes, ...world.settings }, moduleEntry(MODULE));
    world.join?.(cp, CLUSTER);
    return new Mover(cp, world);
  }

  /** Records a new primary and triggers the reconciler. */
  setPrimary(epoch: number, node: Node): void {
    this.#record = recordOf(epoch, node);
    this.#world.onPrimary(node, epoch);
    this.#reconciler.request(CLUSTER, MODULE);
  }

  /** Runs the driver's preflight for a node, with the reconciler's request timeouts. */
  async preflight(node: Node) {
    const { settings } = (await this.#cp.clusters.read(EVERYWHERE, CLUSTER))?.value ?? {};
    if (settings === undefined) throw new Error("no cluster");
    const driver = await this.#driverOf(settings, MODULE);
    const { epoch } = this.#record;
    const desired = {
      clusterId: CLUSTER,
      moduleId: MODULE,
      epoch,
      nodeId: node,
      nodeAddress: null,
    };
    const call = openCall(this.#cp.timers, new AbortController().signal);
    return (await driver?.preflight?.({ ...desired, nodes: NODES }, call)) ?? [];
  }

  async view() {
    return (await this.#cp.addresses.read(CLUSTER, MODULE))?.value;
  }

  events() {
    return this.#cp.events.after(CLUSTER, 0, 1000);
  }

  /** Resolves when the address reaches only the recorded primary and its view is confirmed. */
  async settled(): Promise<void> {
    const { epoch, primary } = this.#record;
    await this.until(async () => {
      const view = await this.view();
      const isConfirmed = view?.state === "confirmed" && view.epoch === epoch;
      return isConfirmed && this.#world.reached().join() === primary;
    });
  }

  async until(condition: () => Promise<boolean> | boolean): Promise<void> {
    const endMs = this.#cp.clock.nowMs() + WAIT_MS_MAX;
    while (!(await condition())) {
      if (this.#cp.clock.nowMs() > endMs) {
        const calls = this.#world.cloud.calls.slice(-10);
        const state = { view: await this.view(), reached: this.#world.reached(), calls };
        throw new Error(`timed out waiting for the condition: ${JSON.stringify(state, null, 1)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }

  close(): void {
    this.#reconciler.close();
    this.#cp.signals.close();
  }
}

const recordOf = (epoch: number, primary: string): WitnessRecord =>
  witnessRecord(epoch, primary, { moduleId: MODULE, inSync: [primary] });
