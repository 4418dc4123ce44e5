/** The self-test of addresses and nftables rules. Call `enterScratchNetwork` first. */
import { errnoName } from "../../platform/linux/errno.ts";
import { systemCall } from "../../platform/linux/library.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { leaseText, rulesText, sharedHardwareAddress, sharesText } from "../farm/packet-rules.ts";
import { addAddress, removeAddress } from "../vip/netlink.ts";
import { NEW_CONNECTIONS, rejectionText } from "../vip/service-gate.ts";
import { runOrThrow } from "./run-or-throw.ts";

const CLONE_NEWNET = 0x4000_0000;
const NAME = "self-test";
const ADDRESS_BYTES = Uint8Array.of(192, 0, 2, 1);
const ADDRESS = ADDRESS_BYTES.join(".");

const unshare = systemCall<[flags: number]>("int unshare(int)");

/** Moves this thread and its future children to an empty network namespace. 0 or -errno. */
export const enterScratchNetwork = (): number => unshare(CLONE_NEWNET);

export async function testAddress(): Promise<void> {
  for (const change of [addAddress, removeAddress]) {
    const result = change(interfaceIndex("lo"), ADDRESS_BYTES, 32);
    if (result < 0) throw new Error(`netlink: ${errnoName(result)}`);
    const isListed = (await runOrThrow("ip", "address", "show", "dev", "lo")).includes(ADDRESS);
    if (isListed !== (change === addAddress)) throw new Error("ip does not show the change");
  }
}

export async function testPortRules(): Promise<void> {
  await runOrThrow("nft", rejectionText(NAME, [5432], NEW_CONNECTIONS));
  const listing = await runOrThrow("nft", `list table inet ${NAME}`);
  if (!listing.includes("reject")) throw new Error("nft does not list the rule that it accepted");
}

export async function testFarmRules(): Promise<void> {
  const addresses = [
    { address: ADDRESS, interfaceName: "lo", hardwareAddress: sharedHardwareAddress(ADDRESS) },
  ];
  const sets = [
    sharesText(NAME, [{ buckets: [0, 1], orphans: [1] }]),
    leaseText(NAME, addresses, true, 3_000),
  ].join("\n");
  // A farm writes its sets together with the rules, and then alone at each renewal.
  await runOrThrow("nft", rulesText(NAME, addresses, []) + sets);
  await runOrThrow("nft", sets);
}
