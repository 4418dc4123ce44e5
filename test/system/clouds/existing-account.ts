/** The two VMs of an emulated account that Mirrorfarm has not created. */
import { expect } from "vitest";
import {
  EXISTING_NODES,
  type ExistingAddresses,
} from "../../../demo/cloud-emulator/testing/provider/existing-vms.ts";
import {
  API_URL,
  addressOf,
  type Vm,
} from "../../../demo/cloud-emulator/testing/provider/layout.ts";
import type { Guide } from "./guide.ts";
import type { Workstation } from "./workstation.ts";

type State = {
  readonly violations: readonly string[];
  /** The effective firewall rules, such as `tcp 9010 from balancer`. */
  readonly ingress: readonly string[];
  readonly attachments: object;
  /** The public address of each VM. */
  readonly addresses: readonly (string | null)[];
  readonly resources: readonly string[];
};

/** The range that the VMs' own rules admit. */
export const NETWORKS = { aws: "10.60.0.0/16", azure: "10.60.0.0/16", gcp: "10.132.0.0/20" };

const OPEN_PORTS = {
  aws: "Open the ports on AWS",
  azure: "Open the ports on Azure",
  gcp: "Open the ports on Google Cloud",
};

export class ExistingAccount {
  readonly #workstation: Workstation;
  readonly #cloud: Vm["cloud"];

  constructor(workstation: Workstation, cloud: Vm["cloud"]) {
    this.#workstation = workstation;
    this.#cloud = cloud;
  }

  /** Returns the URLs of the VMs' metadata services. From now on, `az` and `gcloud` only open ports. */
  async create(addresses: ExistingAddresses = {}): Promise<string[]> {
    for (const tool of ["az", "gcloud"])
      this.#workstation.install(tool, `sh -c 'curl -fsS -d "$*" ${API_URL}/lab/open-ports' -`);
    return JSON.parse(await this.#post(`existing/${this.#cloud}`, JSON.stringify(addresses)));
  }

  /** Runs the guide's command, and checks its effect. */
  async openPorts(guide: Guide): Promise<void> {
    const addresses = EXISTING_NODES.map(addressOf);
    const values = { NODES: addresses.join(" "), RANGES: addresses.join() };
    await guide.follow(OPEN_PORTS[this.#cloud], values);
    expect((await this.state()).ingress).toEqual([
      "tcp 7401-7473 from nodes",
      `udp ${this.#cloud === "azure" ? "7401-7473" : "7402-7403"} from nodes`,
    ]);
  }

  /** Denies the changes whose request contains `text`. An empty text allows all again. */
  async deny(text: string): Promise<void> {
    await this.#post("deny", text);
  }

  async state(): Promise<State> {
    const state = JSON.parse(await this.#workstation.type(`curl -fsS ${API_URL}/lab/existing`));
    const all = await this.#workstation.resources(this.#cloud);
    // The CDK's bootstrap stack is shared by the whole account.
    return { ...state, resources: all.filter((name) => name !== "CDKToolkit") };
  }

  #post(path: string, body: string): Promise<string> {
    return this.#workstation.type(`curl -fsS -d '${body}' ${API_URL}/lab/${path}`);
  }
}
