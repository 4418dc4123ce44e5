/** Chooses the network interface for a virtual address whose `<interface>` has no name. */

import { networkInterfaces } from "node:os";
import { defaultRouteInterfaces } from "../../platform/proc/network.ts";
import { interfaceOfSubnet, type NetworkView } from "./interfaces.ts";

/**
 * The interface in the address's subnet, or else the one with the default route. Null: none is up.
 *
 * `isRouted`: the network delivers the address without ARP. With ARP, an address outside every
 * subnet means a typo or an unplugged cable, unless the guest has a /32 and so knows no subnet.
 */
export function chooseInterface(
  address: string,
  isRouted: boolean,
  view: NetworkView = networkInterfaces(),
): string | null {
  const local = interfaceOfSubnet(address, view);
  if (local !== null) return local;
  const uplink = defaultRouteInterfaces(address).find((name) => view[name] !== undefined);
  if (uplink === undefined) return null;
  // The kernel lists an interface's primary IPv4 address first.
  return isRouted || view[uplink]?.[0]?.netmask === "255.255.255.255" ? uplink : null;
}

export const noInterfaceText = (address: string): string =>
  `no interface is in the subnet of ${address}: check the address and the link, or set <interface name="...">`;
