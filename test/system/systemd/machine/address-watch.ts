/** Detects, on the site's switch, an IP or MAC address that sends from both nodes, even on one that is cut off. */
import { spawn } from "node:child_process";
import type { Site } from "../../../site/site.ts";

/** Sends an ARP probe into each node's port, 100 times a second. Ends with its input. */
const PROBE = `import select, socket, sys
mac = bytes.fromhex("020000000099")
frame = b"\\xff" * 6 + mac + bytes.fromhex("08060001080006040001") + mac + bytes(10) + socket.inet_aton(sys.argv[1])
sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
while not select.select([sys.stdin], [], [], 0.01)[0]:
    for port in "v-node1", "v-node2":
        try: sender.sendto(frame, (port, 0))
        except OSError: pass`;

/** A failback takes longer than the second for which the sets remember a frame. */
const rulesOf = (node: string, peer: string, address: string, mac: string): string => `
  set ${node}_sent { type iface_type; flags dynamic, timeout; timeout 1s; }
  set ${node}_followed { type iface_type; flags dynamic, timeout; timeout 1s; }
  counter ${node} { }
  chain ${node} {
    meta iiftype @${peer}_followed counter name both
    meta iiftype @${peer}_sent update @${node}_followed { meta iiftype }
    update @${node}_sent { meta iiftype } counter name ${node}
  }
  chain ${node}_port {
    type filter hook prerouting priority -300;
    iifname "v-${node}" ether saddr ${mac} goto ${node}
    iifname "v-${node}" ip saddr ${address} goto ${node}
    iifname "v-${node}" arp saddr ip ${address} goto ${node}
  }`;

export type AddressWatch = {
  /** The frames from the address on each node, and those that have alternated between them. */
  counts(): Promise<Record<string, number>>;
  stop(): void;
};

export async function watchAddress(
  site: Site,
  address: string,
  mac: string,
): Promise<AddressWatch> {
  const { network } = site.lab;
  const rules = rulesOf("node1", "node2", address, mac) + rulesOf("node2", "node1", address, mac);
  await network.inSwitch(`nft 'table bridge watch { counter both { }\n${rules}\n}'`);
  const probes = spawn("nsenter", [`--net=${network.switchPath}`, "python3", "-c", PROBE, address]);
  return {
    async counts() {
      const listing = await network.inSwitch("nft list counters table bridge watch");
      const found = [...listing.matchAll(/counter (\w+) \{\s+packets (\d+)/g)];
      return Object.fromEntries(found.map(([, name, packets]) => [name, Number(packets)]));
    },
    stop: () => void probes.stdin.end(),
  };
}
