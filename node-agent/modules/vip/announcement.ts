/**
 * Sends gratuitous ARP and neighbour advertisements, and probes for a duplicate address. Without an
 * announcement, neighbours keep sending to the old node's MAC address until their cache entry
 * expires, which takes a minute or more (arp(7)).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { close } from "../../platform/linux/file.ts";
import { linkAddress, MSG_DONTWAIT, openSender, send } from "../../platform/linux/packet-socket.ts";
import { bindCall, receive } from "../../platform/linux/socket.ts";
import { addressProbe, announcements, holderIn } from "./frames.ts";

const ETH_P_ARP = 0x0806;
const ETH_P_IPV6 = 0x86dd;
const SOURCE_AT = 6;
const FRAME_BYTES_MAX = 128;

/** Long enough for a busy neighbour to answer. */
const REPLY_MS_MAX = 500;
const POLL_MS = 20;
/** Frames read per poll. */
const FRAMES_MAX = 500;

/** Announces that `address` is at `mac`, in frames from `source`. Returns 0 or -errno. */
export function announce(
  index: number,
  mac: Uint8Array,
  address: Uint8Array,
  source: Uint8Array = mac,
): number {
  const fd = openSender();
  if (fd < 0) return fd;
  try {
    for (const frame of announcements(mac, address)) {
      frame.set(source, SOURCE_AT);
      const sent = send(fd, index, protocolOf(address), frame);
      if (sent < 0) return sent;
    }
    return 0;
  } finally {
    close(fd);
  }
}

/**
 * The MAC address of another host on this link that has the address. Null if none answers in time,
 * or if the probe cannot be sent. With `isReplyOnly`, only a frame to `mac` counts.
 */
export async function findOtherHolder(
  index: number,
  mac: Uint8Array,
  address: Uint8Array,
  isReplyOnly = false,
): Promise<Uint8Array | null> {
  const protocol = protocolOf(address);
  const fd = openSender();
  if (fd < 0) return null;
  try {
    const link = linkAddress(index, protocol);
    if (bindCall(fd, link, link.length) < 0) return null;
    if (send(fd, index, protocol, addressProbe(mac, address)) < 0) return null;
    for (let waitedMs = 0; waitedMs < REPLY_MS_MAX; waitedMs += POLL_MS) {
      await sleep(POLL_MS);
      const other = readHolder(fd, mac, address, isReplyOnly);
      if (other !== null) return other;
    }
    return null;
  } finally {
    close(fd);
  }
}

function readHolder(
  fd: number,
  mac: Uint8Array,
  address: Uint8Array,
  isReplyOnly: boolean,
): Uint8Array | null {
  const frame = new Uint8Array(FRAME_BYTES_MAX);
  for (let read = 0; read < FRAMES_MAX; read += 1) {
    const length = receive(fd, frame, frame.length, MSG_DONTWAIT);
    if (length <= 0) return null;
    if (isReplyOnly && mac.some((byte, at) => byte !== frame[at])) continue;
    const holder = holderIn(frame.subarray(0, length), address);
    // The socket also receives this machine's own frames.
    if (holder?.some((byte, at) => byte !== mac[at]) === true) return holder;
  }
  return null;
}

const protocolOf = ({ length }: Uint8Array): number => (length === 4 ? ETH_P_ARP : ETH_P_IPV6);
