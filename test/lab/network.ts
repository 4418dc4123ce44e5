/**
 * The lab's network: a bridge in its own namespace, with a veth pair to each host's namespace.
 * Partitions are nftables rules on the bridge, so hosts see only packet loss: no link goes down and
 * no connection is closed.
 */
import { must, run } from "./command.ts";

export type Host = { readonly name: string; readonly address: string };

const PREFIX_LENGTH = 24;
/** What `conntrack -F` sends: IPCTNL_MSG_CT_DELETE without a tuple. */
export const FLUSH_CONNTRACK = `python3 -c '
import socket, struct
netlink = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 12)
netlink.send(struct.pack("IHHIII", 20, 0x102, 5, 0, 0, 0))
assert netlink.recv(64)[16:20] == bytes(4)'`;

export class LabNetwork {
  readonly #id: string;
  readonly #hosts = new Map<string, Host>();

  private constructor(id: string) {
    this.#id = id;
  }

  /** `id` prefixes the namespace names. At most 6 characters, because interface names are short. */
  static async create(id: string): Promise<LabNetwork> {
    const network = new LabNetwork(id);
    await must("ip", ["netns", "add", network.#switch]);
    await network.inSwitch("ip link add br0 type bridge forward_delay 0 && ip link set br0 up");
    await network.inSwitch(
      "nft 'add table bridge lab; add chain bridge lab forward { type filter hook forward priority 0; }'",
    );
    return network;
  }

  /** Attaches to a network that an earlier process created. */
  static adopt(id: string, hosts: readonly Host[]): LabNetwork {
    const network = new LabNetwork(id);
    for (const host of hosts) network.#hosts.set(host.name, host);
    return network;
  }

  get #switch(): string {
    return `${this.#id}-switch`;
  }

  get switchPath(): string {
    return `/run/netns/${this.#switch}`;
  }

  namespace(host: string): string {
    return `${this.#id}-${host}`;
  }

  /** The file by which nsenter(1) enters the host's network; mounts stay those of the caller. */
  namespacePath(host: string): string {
    return `/run/netns/${this.namespace(host)}`;
  }

  address(host: string): string {
    const found = this.#hosts.get(host);
    if (found === undefined) throw new Error(`no host ${host} in the lab`);
    return found.address;
  }

  async addHost(host: Host): Promise<void> {
    const namespace = this.namespace(host.name);
    this.#hosts.set(host.name, host);
    await must("ip", ["netns", "add", namespace]);
    await this.inSwitch(
      `ip link add ${this.#port(host.name)} type veth peer name eth0 netns ${namespace} && ` +
        `ip link set ${this.#port(host.name)} master br0 up`,
    );
    await this.resetHost(host.name);
  }

  /** Resets the interface to its state after a boot. */
  async resetHost(name: string): Promise<void> {
    const own = `${this.address(name)}/${PREFIX_LENGTH}`;
    await this.inHost(
      name,
      `tc qdisc del dev eth0 root 2>/dev/null; ip addr flush dev eth0 && ip neigh flush all && ip link set lo up &&
       ip addr add ${own} dev eth0 && ip link set eth0 up`,
    );
  }

  /** Drops all connections as a reboot would, because the network namespace outlives its machine. */
  async resetConnections(name: string): Promise<void> {
    await this.inHost(name, `ss -Kt state connected; ${FLUSH_CONNTRACK}`);
  }

  /**
   * Connects or disconnects a host's cable. To its peers, a disconnected host looks powered off.
   */
  async plug(host: string, isConnected: boolean): Promise<void> {
    await this.inSwitch(`ip link set ${this.#port(host)} ${isConnected ? "up" : "down"}`);
  }

  /** Drops every packet from one host to another, and back unless `oneWay`. */
  async cut(from: string, to: string, options: { oneWay?: boolean } = {}): Promise<void> {
    await this.#drop(from, to, "");
    if (options.oneWay !== true) await this.#drop(to, from, "");
  }

  /** Atomically starts dropping every packet from and to the host. */
  async isolate(host: string): Promise<void> {
    const rules = ["iifname", "oifname"].map(
      (side) => `add rule bridge lab forward ${side} "${this.#port(host)}" drop`,
    );
    await this.inSwitch(`nft '${rules.join("; ")}'`);
  }

  /** Drops that share of packets both ways. */
  async lose(from: string, to: string, percent: number): Promise<void> {
    await this.#drop(from, to, `numgen random mod 100 < ${Math.round(percent)}`);
    await this.#drop(to, from, `numgen random mod 100 < ${Math.round(percent)}`);
  }

  /** Drops the frames of any MAC address but a host's own, as clouds and many hypervisors do. */
  async refuseOtherMacs(): Promise<void> {
    const rules = await Promise.all(
      [...this.#hosts.keys()].map(async (host) => {
        const [, mac] = /ether (\S+)/.exec(await this.inHost(host, "ip link show eth0")) ?? [];
        return `iifname "${this.#port(host)}" ether saddr != ${mac} drop;`;
      }),
    );
    await this.inSwitch(
      `nft 'table bridge macs { chain in { type filter hook prerouting priority 0; ${rules.join(" ")} }; }'`,
    );
  }

  async heal(): Promise<void> {
    await this.inSwitch("nft flush chain bridge lab forward");
  }

  async inHost(host: string, script: string): Promise<string> {
    return await must("nsenter", [`--net=${this.namespacePath(host)}`, "sh", "-c", script]);
  }

  async destroy(): Promise<void> {
    for (const host of this.#hosts.keys()) {
      await run("ip", ["netns", "del", this.namespace(host)]);
    }
    await run("ip", ["netns", "del", this.#switch]);
  }

  #port(host: string): string {
    return `v-${host}`.slice(0, 15);
  }

  async #drop(from: string, to: string, condition: string): Promise<void> {
    const [input, output] = [this.#port(from), this.#port(to)];
    await this.inSwitch(
      `nft 'add rule bridge lab forward iifname "${input}" oifname "${output}" ${condition} drop'`,
    );
  }

  /** Runs a script in the bridge's namespace. */
  async inSwitch(script: string): Promise<string> {
    return await must("nsenter", [`--net=${this.switchPath}`, "sh", "-c", script]);
  }
}
