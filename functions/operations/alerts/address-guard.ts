/**
 * Guards against server-side request forgery. A cluster's admin chooses where alerts go, but the
 * control plane connects from its owner's network. Only public addresses are reachable, unless the
 * owner has allowed a range.
 */
import { lookup } from "node:dns/promises";
import ipaddr from "ipaddr.js";

/** Azure's host agent has a public address. */
const AZURE_PLATFORM = "168.63.129.16";

/** CIDR notation, or one address. */
function parseRange(text: string): ReturnType<typeof ipaddr.parseCIDR> | null {
  const [address = "", bits] = text.split("/");
  // ipaddr.js would also read "10" and "010.0.0.0", which mean other things to other programs.
  if (!ipaddr.IPv4.isValidFourPartDecimal(address) && !ipaddr.IPv6.isValid(address)) return null;
  const cidr = bits === undefined ? `${text}/${address.includes(":") ? 128 : 32}` : text;
  return ipaddr.isValidCIDR(cidr) ? ipaddr.parseCIDR(cidr) : null;
}

export const isRange = (text: string): boolean => parseRange(text) !== null;

/** Null if all values of `--alert-allow` are valid. */
export function alertRangesProblem(ranges: readonly string[]): string | null {
  const invalid = ranges.find((range) => !isRange(range));
  if (invalid === undefined) return null;
  return `invalid --alert-allow ${invalid}: expected an IP address or a range, such as 10.0.5.0/24`;
}

/** Null if the address may be connected to; otherwise its class, such as `private`. */
export function refusedClass(text: string, allowed: readonly string[]): string | null {
  if (!ipaddr.isValid(text)) return "invalid";
  const address = ipaddr.process(text);
  const isIn = (range: string): boolean => {
    const parsed = parseRange(range);
    return parsed?.[0].kind() === address.kind() && address.match(parsed);
  };
  if (allowed.some(isIn)) return null;
  const range = address.range();
  if (range === "loopback" || range === "private") return range;
  if (range === "linkLocal") return "link-local";
  if (range === "uniqueLocal" || range === "carrierGradeNat") return "private";
  const isGlobal = address.kind() === "ipv4" ? !isIn(AZURE_PLATFORM) : isIn("2000::/3");
  return range === "unicast" && isGlobal ? null : "reserved";
}

export const ALLOW_REMEDY =
  "the control plane's owner can allow its range with mirrorfarm server --alert-allow CIDR, " +
  "or alertAllow in deployment.json";

export type Lookup = (host: string) => Promise<readonly { readonly address: string }[]>;
const systemLookup: Lookup = (host) => lookup(host, { all: true });

/**
 * The host's permitted addresses; throws if it has none. Connect to these and not to the name, which
 * could resolve differently the next time.
 */
export async function resolveAllowed(
  host: string,
  allowed: readonly string[],
  resolve: Lookup = systemLookup,
): Promise<readonly string[]> {
  const found = (await resolve(host)).map(({ address }) => address);
  const permitted = found.filter((address) => refusedClass(address, allowed) === null);
  if (permitted.length > 0) return permitted;
  throw new Error(`${host} is a ${refusedClass(found[0] ?? "", allowed)} address: ${ALLOW_REMEDY}`);
}

/** Connection options that replace name resolution with these addresses. */
export const pinnedTo = (addresses: readonly string[]) => ({
  autoSelectFamily: true,
  lookup(
    _host: string,
    _options: unknown,
    done: (error: null, found: { address: string; family: number }[]) => void,
  ): void {
    const found = addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
    setImmediate(done, null, found);
  },
});

/** Without the brackets of an IPv6 address. */
export const hostOf = (url: URL): string => url.hostname.replace(/^\[|\]$/g, "");
