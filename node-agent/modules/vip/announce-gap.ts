/**
 * Keeps a virtual IP resolvable while no node has it. After 3 s without an ARP reply, a client's own
 * kernel or its router fails the connection with EHOSTUNREACH. This node discards the packets that
 * its announcements attract, and the clients retransmit them.
 */
import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { GAP_MS_MAX } from "#model/checking/connection-wait.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { announce, findOtherHolder } from "./announcement.ts";
import { addressBytes, hardwareAddress } from "./interfaces.ts";
import type { HeldAddress } from "./virtual-address.ts";

/** Before each probe, which takes 500 ms. Most switchovers end before the first announcement. */
const PAUSE_MS = 250;

/** The current gap of each address. It outlasts the version of the module that began it. */
const gaps = new Map<string, symbol>();

/** Call it when this node takes the address, because no probe finds a machine on the same node. */
export function endGap(address: string): void {
  gaps.delete(address);
}

/**
 * Ends as soon as any host has the address. Each announcement directly follows an unanswered probe,
 * and the new holder repeats its own, so one that crosses the takeover is corrected in 100 ms.
 */
export async function announceGap(
  { address, interfaceName }: HeldAddress,
  isWanted: () => boolean,
): Promise<void> {
  const bytes = addressBytes(address);
  const mac = hardwareAddress(interfaceName, networkInterfaces());
  if (bytes === null || mac === null) return;
  const index = interfaceIndex(interfaceName);
  const gap = Symbol();
  gaps.set(address, gap);
  const isOver = (): boolean =>
    gaps.get(address) !== gap ||
    !isWanted() ||
    Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address));
  for (const endMs = performance.now() + GAP_MS_MAX; performance.now() < endMs;) {
    await sleep(PAUSE_MS, undefined, { ref: false });
    if (isOver() || (await findOtherHolder(index, mac, bytes)) !== null || isOver()) return;
    announce(index, mac, bytes);
  }
}
