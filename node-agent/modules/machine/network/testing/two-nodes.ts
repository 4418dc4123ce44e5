/** Two nodes and a client on one switch, each in namespaces of its own. A machine is only a network namespace. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { pathsOf } from "../../machine-paths.ts";

export type NodeOptions = {
  readonly variables: Record<string, string>;
  readonly driver?: "arp" | "route" | "balancer";
};

export const ADDRESSES = { node1: "10.1.0.11", node2: "10.1.0.12", client: "10.1.0.20" };
/** The client is also the gateway, and has this address beyond the subnet. */
export const INTERNET = "198.51.100.1";

export const FOREIGN_MAC = "ether saddr & ff:ff:ff:ff:ff:00 != 02:00:00:00:00:00";

type Node = "node1" | "node2";
type Host = keyof typeof ADDRESSES | "switch";
/** `node1/machine` is the machine on that node. */
type Place = Host | `${Node}/machine`;

const PEER = join(import.meta.dirname, "peer.py");
const PATH = "/usr/sbin:/usr/bin:/sbin:/bin";
const INIT = `mount -n -t tmpfs tmpfs /run; mount -n --make-shared /run; mount -n -t sysfs sysfs /sys
  echo nameserver ${ADDRESSES.client} >/run/resolv.conf; mount -n --bind /run/resolv.conf /etc/resolv.conf
  echo 0 >/proc/sys/net/ipv4/ip_forward; ip link set lo up; echo; exec sleep infinity`;

export class TwoNodes {
  readonly #inits = new Map<Host, number>();
  readonly #options: NodeOptions;

  private constructor(options: NodeOptions) {
    this.#options = options;
  }

  /** Unless `admitsMacs`, the switch drops the frames of any other MAC address, as a hypervisor may. */
  static async create(options: NodeOptions, admitsMacs: boolean): Promise<TwoNodes> {
    const network = new TwoNodes(options);
    await network.#boot("switch");
    await network.on("switch", "ip link add name switch up type bridge mcast_snooping 0");
    for (const host of ["node1", "node2", "client"] as const) {
      await network.#boot(host);
      const number = ADDRESSES[host].split(".")[3];
      const [plug, ...args] = ["nsenter", `--net=/proc/${network.#inits.get("switch")}/ns/net`];
      const link = `link add name ${host} up master switch type veth peer name eth0 address 02:00:00:00:00:${number} netns ${network.#inits.get(host)}`;
      await promisify(execFile)(plug, [...args, "ip", ...link.split(" ")], { env: { PATH } });
      const gateway =
        host === "client"
          ? `address add ${INTERNET}/32 dev lo`
          : `route add default via ${ADDRESSES.client}`;
      await network.on(
        host,
        `ip link set eth0 up; ip address add ${ADDRESSES[host]}/24 dev eth0; ip address add fd00::${number}/64 dev eth0 nodad; ip ${gateway}`,
      );
    }
    const guard = `table bridge guard { chain in { type filter hook prerouting priority 0; ${FOREIGN_MAC} drop; }; }`;
    if (!admitsMacs) await network.on("switch", `nft '${guard}'`);
    return network;
  }

  async #boot(host: Host): Promise<void> {
    const flags = ["--net", "--pid", "--mount-proc", "--kill-child"];
    const child = spawn("unshare", [...flags, "sh", "-ec", INIT], { env: { PATH } });
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child.stdout, "data");
    this.#inits.set(
      host,
      Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8")),
    );
  }

  #enter(place: Place): string[] {
    const [host, machine] = place.split("/") as [Host, string?];
    const inside = machine === undefined ? [] : ["nsenter", `--net=${pathsOf("box").network}`];
    return [`--target=${this.#inits.get(host)}`, "--mount", "--net", "--pid", ...inside];
  }

  async #run(place: Place, ...command: string[]): Promise<string> {
    const { stdout } = await promisify(execFile)("nsenter", [...this.#enter(place), ...command], {
      env: { PATH },
    });
    return stdout.trim();
  }

  on(place: Place, script: string): Promise<string> {
    return this.#run(place, "bash", "-ec", script);
  }

  /** Runs the steps of node-main.ts. */
  async agent(node: Node, ...steps: string[]): Promise<void> {
    const options = { ...this.#options, peer: ADDRESSES[node === "node1" ? "node2" : "node1"] };
    const main = join(import.meta.dirname, "node-main.ts");
    await this.#run(node, process.execPath, main, JSON.stringify(options), ...steps);
  }

  /** `words` are those of peer.py. The server ends with its host. */
  async serve(place: Place, words: string): Promise<void> {
    const args = [...this.#enter(place), "python3", PEER, "serve", ...words.split(" ")];
    await once(spawn("nsenter", args, { env: { PATH } }).stdout, "data");
  }

  /** Returns the client's address and the server's as the server sees them, or how the attempt has failed. */
  ask(place: Place, words: string, prefix: readonly string[] = []): Promise<string> {
    return this.#run(place, ...prefix, "python3", PEER, "ask", ...words.split(" "));
  }
}
