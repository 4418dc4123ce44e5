/** Whether the node's network admits a machine's MAC address. The last known answer outlasts a boot. */
import { join } from "node:path";
import { type NetworkPlan, TO_LAN } from "#model/machine/network/network-plan.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { mayBeOpen } from "../../vip/machine-gate.ts";
import { macBytes } from "./names.ts";
import { type Admission, isUsedByNode, probeFrom, probeLink } from "./probe-link.ts";

const WATCH_MS = 8_000;
/** A fence during a probe also looks like a refusal, but only once. */
const REFUSALS_MAX = 2;

type AdmissionPorts = {
  /** The module's folder in the state directory. */
  readonly folder: string;
  hasLease(): boolean;
  nodeAddresses(): readonly string[];
};

export class LinkAdmission {
  readonly #record: string;
  readonly #ports: AdmissionPorts;
  #refusals = 0;
  #dueMs = 0;

  constructor(ports: AdmissionPorts) {
    this.#ports = ports;
    this.#record = join(ports.folder, "link-admission");
  }

  /** The network has begun to refuse a running machine, as after a live migration of its node. */
  get isWithdrawn(): boolean {
    return this.#refusals >= REFUSALS_MAX;
  }

  get isAdmitted(): boolean {
    return !this.isWithdrawn && readOrEmpty(this.#record) === "admitted";
  }

  /** Without an answer, as when the other node is down, the last result holds. */
  async probe(mac: string, interfaceName: string, peers: readonly string[]): Promise<void> {
    const found = await this.#unlessUsed(mac, interfaceName, probeLink(interfaceName, peers));
    if (found === "unknown") return;
    this.#refusals = 0;
    if (found !== readOrEmpty(this.#record)) replaceFile(this.#record, found, { flush: true });
  }

  /** Call it regularly while a machine runs. */
  async watch(
    { lan, mac, routes }: NetworkPlan,
    router: string,
    peers: readonly string[],
  ): Promise<void> {
    if (lan === null || performance.now() < this.#dueMs) return;
    this.#dueMs = performance.now() + WATCH_MS;
    const neighbours = [...peers, ...routes.flatMap(({ via }) => via ?? [])];
    // A frame from any node but the serving one would draw the machine's traffic there.
    const maySend = (): boolean => mayBeOpen(router) && this.#ports.hasLease();
    const sender = { name: TO_LAN, mac: macBytes(mac), router, maySend };
    const found = await this.#unlessUsed(mac, lan, probeFrom(sender, lan, neighbours));
    this.#refusals = found === "refused" && maySend() ? this.#refusals + 1 : 0;
  }

  async #unlessUsed(mac: string, lan: string, probe: Promise<Admission>): Promise<Admission> {
    const [found, isUsed] = await Promise.all([
      probe,
      isUsedByNode(mac, lan, this.#ports.nodeAddresses()),
    ]);
    return isUsed ? "refused" : found;
  }
}
