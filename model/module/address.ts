import ipaddr from "ipaddr.js";
import { err, ok, type Result } from "../shared/result.ts";

/** `text` is the canonical form: no brackets, and lower case. */
export type Address = {
  readonly kind: "ipv4" | "ipv6" | "name";
  readonly text: string;
  /** Four or sixteen bytes; empty for a name. */
  readonly bytes: readonly number[];
};

/**
 * Parses an IPv4 address, an IPv6 address (bare or in brackets) or a DNS name. IPv4 must be four
 * plain decimal numbers, because libraries disagree on the inet_aton(3) forms such as `0x7f.1`,
 * `127.1` and `010.0.0.1`.
 */
export function parseAddress(text: string): Result<Address, string> {
  const ipv4 = parseIpv4(text);
  if (ipv4 !== null) return ok({ kind: "ipv4", text, bytes: ipv4 });
  const bare = /^\[(.*)\]$/u.exec(text)?.[1] ?? text;
  if (bare.includes(":")) {
    const bytes = parseIpv6(bare);
    if (bytes === null) return err("is not an IPv6 address");
    return ok({ kind: "ipv6", text: bare.toLowerCase(), bytes });
  }
  if (text.length > 253 || !NAME.test(text)) return err("is not an IP address or a DNS name");
  // Some resolvers treat a name with a numeric last label as an IPv4 address.
  const lastLabel = text.split(".").at(-1) ?? "";
  if (/^([0-9]+|0[xX].*)$/u.test(lastLabel)) {
    return err("is not an IPv4 address: four numbers from 0 to 255 without leading zeros");
  }
  return ok({ kind: "name", text: text.toLowerCase(), bytes: [] });
}

/** RFC 1123 section 2.1 labels; an underscore is tolerated inside, as many Windows names have one. */
const LABEL = "[A-Za-z0-9]([A-Za-z0-9_-]{0,61}[A-Za-z0-9])?";
const NAME = new RegExp(`^${LABEL}(\\.${LABEL})*$`, "u");

export const parseIpv4 = (text: string): readonly number[] | null =>
  ipaddr.IPv4.isValidFourPartDecimal(text) ? ipaddr.IPv4.parse(text).toByteArray() : null;

/** RFC 4291 section 2.2, without a zone index. Stored modules may also have IPv4 before the `::`. */
export function parseIpv6(text: string): readonly number[] | null {
  // In an IPv4 part, ipaddr.js accepts leading zeros, and it reads `::a.b.c.d` as `::ffff:a.b.c.d`.
  const groups = text.replace(/(?<=^|:)[\d.]+(?=::|$)/gu, ipv4AsGroups);
  if (/[.%]/u.test(groups) || !ipaddr.IPv6.isValid(groups)) return null;
  return ipaddr.IPv6.parse(groups).toByteArray();
}

function ipv4AsGroups(text: string): string {
  if (!ipaddr.IPv4.isValidFourPartDecimal(text)) return text;
  const groups = ipaddr.IPv4.parse(text).toIPv4MappedAddress().parts.slice(6);
  return groups.map((group) => group.toString(16)).join(":");
}

/**
 * Blocks of RFC 6890. The link-local block contains the cloud metadata service (169.254.169.254):
 * a node with that address would receive its neighbours' credential requests.
 */
const NOT_VIRTUAL = {
  "0.0.0.0/8": "is in the reserved range 0.0.0.0/8",
  "127.0.0.0/8": "is a loopback address, which other machines cannot reach",
  "169.254.0.0/16": "is link-local (169.254.0.0/16)",
  "224.0.0.0/4": "is a multicast address",
  "240.0.0.0/4": "is in the reserved range 240.0.0.0/4",
  "::/128": "is the unspecified address",
  "::1/128": "is the loopback address",
  "fe80::/10": "is link-local",
  "ff00::/8": "is a multicast address",
};

/** Why an address cannot be a virtual IP; null if it can. */
export function whyNotVirtual(
  address: Address,
  options: { allowLoopback: boolean },
): string | null {
  if (address.kind === "name") return null;
  // `process` converts `::ffff:a.b.c.d` to IPv4 (RFC 4291 section 2.5.5.2).
  const ip = ipaddr.process(ipaddr.fromByteArray([...address.bytes]).toString());
  if (options.allowLoopback && ip.range() === "loopback") return null;
  for (const [block, reason] of Object.entries(NOT_VIRTUAL)) {
    const [network, length] = ipaddr.parseCIDR(block);
    if (network.kind() === ip.kind() && ip.match(network, length)) return reason;
  }
  return null;
}
