/** Run by virtual-address.test.ts in a new network namespace. Prints its observations as JSON. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { close } from "../../../platform/linux/file.ts";
import { interfaceIndex } from "../../../platform/linux/packet-socket.ts";
import { bindCall, receive, socketCall } from "../../../platform/linux/socket.ts";
import { findOtherHolder } from "../announcement.ts";
import { macText } from "../frames.ts";
import { addressBytes, hardwareAddress } from "../interfaces.ts";
import { VirtualAddress, type VirtualAddressPlan } from "../virtual-address.ts";

const ip = (...args: string[]): string => execFileSync("ip", args, { encoding: "utf8" });
const macOf = (name: string): string => networkInterfaces()[name]?.[0]?.mac ?? "";

/** Opens a packet socket that receives one protocol on an interface. */
function listenOn(name: string, protocol: number): number {
  const fd = socketCall(17, 3, 0);
  const address = new Uint8Array(20);
  const view = new DataView(address.buffer);
  view.setUint16(0, 17, true);
  view.setUint16(2, protocol);
  view.setInt32(4, interfaceIndex(name), true);
  bindCall(fd, address, address.length);
  return fd;
}

/** Collects frames of `size` bytes until there are `count`, or two seconds have passed. */
async function framesOn(fd: number, count: number, size = 42): Promise<readonly string[]> {
  const frames: string[] = [];
  for (let waited = 0; waited < 400 && frames.length < count; waited += 1) {
    const frame = new Uint8Array(128);
    const length = receive(fd, frame, frame.length, 0x40);
    if (length === size) frames.push(Buffer.from(frame.subarray(0, size)).toString("hex"));
    else if (length <= 0) await sleep(5);
  }
  return frames;
}

/** The duplicate check's result before and after the far end of the veth pair gets the address. */
async function holders(address: string, prefix: string): Promise<readonly (string | null)[]> {
  const bytes = addressBytes(address) ?? new Uint8Array();
  const find = async () => {
    const mac = hardwareAddress("near", networkInterfaces()) ?? new Uint8Array();
    const found = await findOtherHolder(interfaceIndex("near"), mac, bytes);
    return found === null ? null : macText(found);
  };
  const before = await find();
  ip("address", "add", `${address}/${prefix}`, "dev", "far", "nodad");
  // The kernel activates an IPv6 address asynchronously, so the first probe may be too early.
  const after = (await find()) ?? (await find()) ?? (await find());
  ip("address", "del", `${address}/${prefix}`, "dev", "far");
  return [before, after];
}

const plan: VirtualAddressPlan = {
  address: "10.9.0.50",
  prefixLength: 32,
  interfaceName: null,
  tcpReset: true,
  reroute: null,
};

/** Counts the frames of up to two announcements. */
async function framesAfterHold(hasLease: boolean): Promise<number> {
  const vip = new VirtualAddress(plan, { hasLease: () => hasLease });
  const listener = listenOn("far", 0x0806);
  vip.hold();
  const { length } = await framesOn(listener, 4);
  close(listener);
  await vip.release(true);
  return length;
}

async function run(): Promise<Record<string, unknown>> {
  ip("link", "set", "lo", "up");
  ip("link", "add", "near", "type", "veth", "peer", "name", "far");
  ip("address", "add", "10.9.0.1/24", "dev", "near");
  ip("link", "set", "near", "up");
  ip("link", "set", "far", "up");
  const vip = new VirtualAddress(plan);
  const before = vip.observe();
  const listener = listenOn("far", 0x0806);
  const held = vip.hold();
  const frames = await framesOn(listener, 2);
  const again = vip.hold();
  const during = vip.observe();
  const shown = ip("-4", "-oneline", "address", "show", "dev", "near");
  const released = await vip.release();
  const after = vip.observe();
  const releasedAgain = await vip.release(true);
  const elsewhere = new VirtualAddress({ ...plan, address: "10.77.0.1" }).hold();
  const named = new VirtualAddress({ ...plan, address: "10.77.0.1", interfaceName: "near" });
  const namedHeld = named.hold();
  await named.release(true);
  const missing = new VirtualAddress({ ...plan, interfaceName: "none" }).hold();
  const version6 = new VirtualAddress({
    ...plan,
    address: "fd00::50",
    prefixLength: 128,
    interfaceName: "near",
  });
  const listener6 = listenOn("far", 0x86dd);
  const version6Held = version6.hold();
  const frames6 = await framesOn(listener6, 1, 86);
  const version6Seen = version6.observe();
  await version6.release(true);
  close(listener);
  close(listener6);
  const byLease = [await framesAfterHold(true), await framesAfterHold(false)];
  // Both ends are in one namespace, so each must answer ARP only for its own addresses.
  writeFileSync("/proc/sys/net/ipv4/conf/all/arp_ignore", "1");
  const others = await holders("10.9.0.60", "32");
  const others6 = await holders("fd00::60", "128");
  const mac = macOf("near");
  const left = ip("-oneline", "address", "show", "dev", "near");
  return {
    before,
    held,
    frames,
    again,
    during,
    shown,
    released,
    after,
    releasedAgain,
    elsewhere,
    namedHeld,
    missing,
    version6Held,
    version6Seen,
    left,
    mac,
    frames6,
    byLease,
    others,
    others6,
    farMac: macOf("far"),
  };
}

process.stdout.write(JSON.stringify(await run()));
