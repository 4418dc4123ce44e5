/**
 * A copy of the module's lease in nftables. If all of a node's processes hang, nothing fences its
 * machine, whose kernel would go on answering with the addresses that the other node has taken.
 * A frame renews the copy, which needs neither a program nor a transaction.
 */
import { chain, type Lines } from "./rule-text.ts";

/** IEEE 802's type for local experiments. */
export const LEASE_ETHER_TYPE = 0x88b5;
const FRAME_BYTES = 60;
/** A rule has a fixed timeout. A frame selects the longest that ends within the lease, or else ends it. */
const TIMEOUTS_MS = [
  ...Array.from({ length: 44 }, (_, step) => Math.round(50 * 1.15 ** step)),
  // A standing vote never expires.
  30 * 86_400_000,
];

/** The interfaces on which the node sends the frames. They are addressed to the machine's `mac`. */
export type KernelLease = { readonly mac: string; readonly interfaces: readonly string[] };

/** The same for every packet. */
const KEY = "meta mark & 0";
export const WITHOUT_LEASE = `${KEY} != @lease`;

/** `ether daddr` would not match on the loopback interface. */
export const renewal = (mac: string): string =>
  `meta protocol ${LEASE_ETHER_TYPE} @ll,0,48 0x${mac.replaceAll(":", "")} goto renew`;

/** For a table of the family netdev. */
export const leaseRules: Lines = [
  "set lease { type mark; flags dynamic, timeout; size 1024; }",
  chain(
    "renew",
    null,
    TIMEOUTS_MS.map(
      (ms, step) =>
        `@ll,112,8 ${step} update @lease { ${KEY} timeout ${Math.floor(ms / 1000)}s${ms % 1000}ms } drop`,
    ),
    `${KEY} @lease delete @lease { ${KEY} }`,
    "drop",
  ),
];

export function leaseFrame(mac: string, remainingMs: number): Uint8Array {
  const step = TIMEOUTS_MS.findLastIndex((ms) => ms <= remainingMs);
  const address = mac.split(":").map((byte) => Number.parseInt(byte, 16));
  const frame = new Uint8Array(FRAME_BYTES);
  frame.set([...address, ...address, LEASE_ETHER_TYPE >> 8, LEASE_ETHER_TYPE, step]);
  return frame;
}
