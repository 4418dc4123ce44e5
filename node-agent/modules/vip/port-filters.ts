/** Writes a module's ports and addresses as filters of nft(8) and ss(8). */
import { isIP } from "node:net";
import type { PortScope } from "#model/module/port-scope.ts";

export type IpVersion = 4 | 6;
export const IP_VERSIONS: readonly IpVersion[] = [4, 6];

/** Null if the scope has no address of this version. */
export function nftMatch(
  { kind, addresses }: PortScope,
  version: IpVersion,
  field: "saddr" | "daddr",
): string | null {
  const listed = [...new Set(addresses)].filter((address) => isIP(address) === version);
  if (listed.length === 0) return kind === "only" ? null : `meta nfproto ipv${version}`;
  const operator = kind === "only" ? "" : "!= ";
  return `${version === 4 ? "ip" : "ip6"} ${field} ${operator}{ ${listed.join(", ")} }`;
}

export function socketFilter(ports: readonly number[], { kind, addresses }: PortScope): string {
  const onPorts = `( ${ports.map((port) => `sport = :${port}`).join(" or ")} )`;
  if (addresses.length === 0) return onPorts;
  const sources = addresses.map((one) => `src ${isIP(one) === 6 ? `[${one}]` : one}`);
  return `${onPorts} and ${kind === "only" ? "" : "not "}( ${sources.join(" or ")} )`;
}
