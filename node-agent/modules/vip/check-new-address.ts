/** Checks an address before it becomes a module's virtual IP. Changes nothing. */

import { networkInterfaces } from "node:os";
import type { ModuleConfig } from "#model/module/config.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { findOtherHolder } from "./announcement.ts";
import { chooseInterface } from "./choose-interface.ts";
import { macText } from "./frames.ts";
import { addressBytes, hardwareAddress, isSubnetEdge } from "./interfaces.ts";
import { virtualAddressPlans } from "./virtual-address.ts";

/**
 * Why this node cannot take the address by ARP; null if it can. `probes`: also ask the link for
 * another holder. The standby does not, because the primary may have the address already.
 */
export async function checkNewAddress(address: string, probes: boolean): Promise<string | null> {
  const view = networkInterfaces();
  const bytes = addressBytes(address);
  // The module's validation reports an invalid address.
  if (bytes === null) return null;
  const name = chooseInterface(address, false, view);
  if (name === null) return `no interface is in the subnet of ${address}`;
  if (isSubnetEdge(address, view))
    return `${address} is the network or broadcast address of ${name}`;
  const mac = probes ? hardwareAddress(name, view) : null;
  const holder = mac && (await findOtherHolder(interfaceIndex(name), mac, bytes));
  return holder && `${address} is in use by the machine with MAC address ${macText(holder)}`;
}

/** Why this node cannot take an address that a mirror's next version adds, with the driver `arp`. */
export async function checkAddedAddresses(
  previous: ModuleConfig,
  next: ModuleConfig,
  probes: boolean,
): Promise<string | null> {
  const known = virtualAddressPlans(previous).map(({ address }) => address);
  const own = Object.values(networkInterfaces()).flat();
  for (const { address, prefixLength, interfaceName, isShared } of virtualAddressPlans(next)) {
    if (known.includes(address) || interfaceName !== null || isShared) continue;
    // The module would remove it from the node.
    if (own.some((one) => one?.address === address && one.cidr !== `${address}/${prefixLength}`))
      return `${address} is this node's own address: choose a free one`;
    const error = await checkNewAddress(address, probes);
    if (error !== null) return `${error}: choose a free address in the nodes' subnet`;
  }
  return null;
}
