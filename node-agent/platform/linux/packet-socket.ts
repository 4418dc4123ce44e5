/** Sends Ethernet frames on one interface, past routing and the firewall. */
import { cString, systemCall } from "./library.ts";
import { socketCall } from "./socket.ts";

const AF_PACKET = 17;
const SOCK_RAW = 3;
const SOCK_CLOEXEC = 0o2000000;
export const MSG_DONTWAIT = 0x40;
const LINK_ADDRESS_BYTES = 20;

const sendTo = systemCall<
  [fd: number, data: Uint8Array, size: number, flags: number, to: Uint8Array, toSize: number]
>("long sendto(int, const void *, ulong, int, const void *, uint)");
const nameToIndex = systemCall<[name: Uint8Array]>("uint if_nametoindex(const void *)");

/** if_nametoindex(3): 0 when there is no such interface in this network namespace. */
export const interfaceIndex = (name: string): number => nameToIndex(cString(name));

/** With protocol 0, the socket receives nothing (packet(7)). Returns it, or -errno. */
export const openSender = (): number => socketCall(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);

export function send(fd: number, index: number, protocol: number, frame: Uint8Array): number {
  const to = linkAddress(index, protocol);
  return sendTo(fd, frame, frame.length, MSG_DONTWAIT, to, to.length);
}

/** struct sockaddr_ll (packet(7)). */
export function linkAddress(index: number, protocol: number): Uint8Array {
  const bytes = new Uint8Array(LINK_ADDRESS_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint16(0, AF_PACKET, true);
  view.setUint16(2, protocol);
  view.setInt32(4, index, true);
  view.setUint8(11, 6);
  bytes.fill(0xff, 12, 18);
  return bytes;
}
