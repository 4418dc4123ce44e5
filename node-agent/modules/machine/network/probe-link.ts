/**
 * Finds out whether a network admits a MAC address that is not the node's. Many hypervisors and all
 * clouds drop its frames. Each neighbour that answers the node's ARP probe must answer one from it.
 */
import { randomBytes } from "node:crypto";
import { networkInterfaces } from "node:os";
import { inNetwork } from "../../../platform/linux/network-namespace.ts";
import { interfaceIndex } from "../../../platform/linux/packet-socket.ts";
import { findOtherHolder } from "../../vip/announcement.ts";
import { addressBytes, hardwareAddress, interfaceOfSubnet } from "../../vip/interfaces.ts";
import { macBytes, macFrom } from "./names.ts";
import { configure } from "./namespaces.ts";
import { readRoutes } from "./observe-node.ts";

const ROUNDS = 3;

/** `unknown`: no neighbour answers the node's own MAC address either. */
export type Admission = "admitted" | "refused" | "unknown";

/** `name` is an interface of the namespace `router`, or else of the node. */
type Sender = {
  readonly name: string;
  readonly mac: Uint8Array;
  readonly router?: string;
  readonly maySend?: () => boolean;
};

async function admissionBy(target: Uint8Array, own: Sender, other: Sender): Promise<Admission> {
  const isAnswered = async ({ name, mac, router }: Sender): Promise<boolean> =>
    (await inNetwork(router, () => findOtherHolder(interfaceIndex(name), mac, target, true))) !==
    null;
  for (let round = 0; round < ROUNDS; round += 1) {
    if (other.maySend?.() === false) return "unknown";
    const [isAdmitted, isUp] = [isAnswered(other), isAnswered(own)];
    if (await isAdmitted) return "admitted";
    if (!(await isUp)) return "unknown";
  }
  return "refused";
}

function targetsOn(interfaceName: string, neighbours: readonly string[]): Uint8Array[] {
  const view = networkInterfaces();
  return [...new Set(neighbours)]
    .filter((address) => interfaceOfSubnet(address, view) === interfaceName)
    .flatMap((address) => addressBytes(address) ?? [])
    .filter(({ length }) => length === 4);
}

/** A node has a machine's MAC address if it is the machine's old server, reinstalled. */
export async function isUsedByNode(
  mac: string,
  interfaceName: string,
  nodeAddresses: readonly string[],
): Promise<boolean> {
  const view = networkInterfaces();
  const own = hardwareAddress(interfaceName, view);
  if (own === null) return false;
  const others = nodeAddresses.filter(
    (one) => !view[interfaceName]?.some(({ address }) => address === one),
  );
  const holders = await Promise.all(
    targetsOn(interfaceName, others).map((target) =>
      findOtherHolder(interfaceIndex(interfaceName), own, target, true),
    ),
  );
  return [own, ...holders].some((one) => one !== null && Buffer.compare(one, macBytes(mac)) === 0);
}

/** Asks those `neighbours` that are on the interface's subnet. Starts no program. */
export async function probeFrom(
  sender: Sender,
  interfaceName: string,
  neighbours: readonly string[],
): Promise<Admission> {
  const mac = hardwareAddress(interfaceName, networkInterfaces());
  if (mac === null) return "unknown";
  const targets = targetsOn(interfaceName, neighbours);
  const own = { name: interfaceName, mac };
  const results = await Promise.all(targets.map((target) => admissionBy(target, own, sender)));
  return (["refused", "admitted"] as const).find((one) => results.includes(one)) ?? "unknown";
}

/** Asks the `peers` and the interface's gateways, from a link of its own. */
export async function probeLink(
  interfaceName: string,
  peers: readonly string[],
): Promise<Admission> {
  const own = hardwareAddress(interfaceName, networkInterfaces());
  if (own === null) return "refused";
  const gateways = (await readRoutes(4)).flatMap(({ via }) => via ?? []);
  const name = `mfp-${randomBytes(5).toString("hex")}`;
  // A switch may limit the addresses of a port, so each node always probes with the same one.
  const mac = macFrom(`probe ${own.join()}`);
  try {
    await configure(
      null,
      `link add link ${interfaceName} name ${name} address ${mac} arp off type macvlan mode bridge\nlink set dev ${name} addrgenmode none up`,
    );
    return await probeFrom({ name, mac: macBytes(mac) }, interfaceName, [...peers, ...gateways]);
  } catch (error) {
    // Another module's probe has this address.
    return /in use/u.test(String(error)) ? "unknown" : "refused";
  } finally {
    if (interfaceIndex(name) !== 0) await configure(null, `link delete ${name}`);
  }
}
