/** Chooses the network interface for a virtual address whose `<interface>` has no name. */

import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { readProcFile } from "../../platform/proc/process-files.ts";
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

/** Default routes in /proc/net, by destination and mask; IPv6 prints its metric in hexadecimal. */
const IPV4_DEFAULT = /^(?<name>\S+)\t0{8}(?:\t\w+){4}\t(?<metric>\d+)\t0{8}\t/gm;
const IPV6_DEFAULT = /^0{32} 00(?: \w+){3} (?<metric>\w+)(?: \w+){3} +(?<name>\S+)$/gm;

/** Lowest metric first. */
function defaultRouteInterfaces(address: string): readonly string[] {
  const routes = isIPv6(address)
    ? readProcFile("/proc/net/ipv6_route").matchAll(IPV6_DEFAULT)
    : readProcFile("/proc/net/route").matchAll(IPV4_DEFAULT);
  return (
    [...routes]
      .map(({ groups }) => ({
        name: groups?.["name"] ?? "",
        metric: Number.parseInt(groups?.["metric"] ?? "", isIPv6(address) ? 16 : 10),
      }))
      .sort((one, other) => one.metric - other.metric)
      .map(({ name }) => name)
      // The kernel lists unreachable IPv6 routes under the loopback interface.
      .filter((name) => name !== "lo")
  );
}
