/**
 * Adds and removes addresses with rtnetlink(7). A takeover waits for this step, and running `ip`
 * takes tens of milliseconds on a busy machine, while a netlink message takes microseconds.
 */
import { ERRNO } from "../../platform/linux/errno.ts";
import { close } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import {
  bindCall,
  receive,
  sendCall,
  setsockoptCall,
  socketCall,
} from "../../platform/linux/socket.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_CLOEXEC = 0o2000000;
const SOCK_NONBLOCK = 0o4000;
const SOL_SOCKET = 1;
const SO_RCVBUFFORCE = 33;
const NOTIFICATION_BYTES_MAX = 4 * 1024 * 1024;
const NETLINK_ROUTE = 0;
export const NETLINK_NETFILTER = 12;
const NFNL_SUBSYS_NFTABLES = 10;
const NFNL_MSG_BATCH_BEGIN = 16;
const NFNL_MSG_BATCH_END = 17;
const NFT_MSG_DELTABLE = 2;
const NFTA_TABLE_NAME = 1;
const NFPROTO_INET = 1;
const RTM_NEWLINK = 16;
const RTM_GETLINK = 18;
const RTM_NEWADDR = 20;
const RTM_DELADDR = 21;
const RTM_NEWQDISC = 36;
const RTM_DELQDISC = 37;
const TC_H_ROOT = 0xffff_ffff;
const MUTE_HANDLE = 0x6d66_0000;
/** The attributes TCA_KIND "pfifo", and TCA_OPTIONS with a limit of 0. */
const EMPTY_QUEUE = [(1 << 16) | 10, 0x6669_6670, 0x6f, (2 << 16) | 8, 0];
const NLM_F_REQUEST = 1;
const NLM_F_ACK = 4;
const NLM_F_REPLACE = 0x100;
const NLM_F_CREATE = 0x400;
const NLMSG_ERROR = 2;
const IFA_ADDRESS = 1;
const IFA_LOCAL = 2;
/** No duplicate address detection: an IPv6 address would stay unusable for a second or more. */
const IFA_F_NODAD = 2;
const IFA_CACHEINFO = 6;
/** That attribute, with a preferred lifetime of 0 and an endless valid one. */
const NEVER_PREFERRED = Uint32Array.of((IFA_CACHEINFO << 16) | 20, 0, 0xffff_ffff, 0, 0);
const IFLA_GROUP = 27;
const IFF_UP = 1;
const HEADER_BYTES = 16;
const LINK_BYTES = 16;
const MESSAGE_BYTES = 8;
const MSG_DONTWAIT = 0x40;

/**
 * Returns 0, also if the address is already present, or -errno. The kernel selects a deprecated IPv6
 * address as a source only if it has no other.
 */
export function addAddress(
  index: number,
  address: Uint8Array,
  prefixLength: number,
  isDeprecated = false,
): number {
  const flags = NLM_F_CREATE | NLM_F_REPLACE;
  const message = Buffer.concat([
    addressMessage(RTM_NEWADDR, flags, index, address, prefixLength),
    ...(isDeprecated ? [new Uint8Array(NEVER_PREFERRED.buffer)] : []),
  ]);
  message.writeUInt32LE(message.length);
  return exchange(NETLINK_ROUTE, message);
}

/** Returns 0, also if the address is already absent, or -errno. */
export function removeAddress(index: number, address: Uint8Array, prefixLength: number): number {
  const result = exchange(
    NETLINK_ROUTE,
    addressMessage(RTM_DELADDR, 0, index, address, prefixLength),
  );
  const isGone = result === -ERRNO.EADDRNOTAVAIL || result === -ERRNO.ENODEV;
  return isGone ? 0 : result;
}

/** Returns 0 or -errno. */
export const setLinkUp = (index: number): number =>
  exchange(NETLINK_ROUTE, linkMessage(RTM_NEWLINK, index, IFF_UP));

/** Returns 0 or -errno. */
export const setLinkGroup = (index: number, group: number): number =>
  exchange(NETLINK_ROUTE, linkMessage(RTM_NEWLINK, index, 0, [(IFLA_GROUP << 16) | 8, group]));

/**
 * A muted interface receives, but its queue has no room for any frame. Afterwards it has the default
 * queue. Returns 0 or -errno.
 */
export function setLinkMuted(index: number, isMuted: boolean): number {
  const [type, flags] = isMuted ? [RTM_NEWQDISC, NLM_F_CREATE | NLM_F_REPLACE] : [RTM_DELQDISC, 0];
  const header = [0, ((NLM_F_REQUEST | NLM_F_ACK | flags) << 16) | type, 1, 0];
  // struct tcmsg: family, interface, handle, parent, info.
  const words = Uint32Array.of(...header, 0, index, MUTE_HANDLE, TC_H_ROOT, 0, ...EMPTY_QUEUE);
  words[0] = words.byteLength;
  const result = exchange(NETLINK_ROUTE, new Uint8Array(words.buffer));
  const isAbsent = !isMuted && (result === -ERRNO.ENOENT || result === -ERRNO.EINVAL);
  return isAbsent ? 0 : result;
}

/** Returns the interface's group, or -errno. */
export const linkGroup = (index: number): number =>
  exchange(NETLINK_ROUTE, linkMessage(RTM_GETLINK, index, 0), (reply) => {
    for (let at = HEADER_BYTES + LINK_BYTES; at + 8 <= reply.length;) {
      if (reply.readUInt16LE(at + 2) === IFLA_GROUP) return reply.readUInt32LE(at + 4);
      at += Math.max(4, Math.ceil(reply.readUInt16LE(at) / 4) * 4);
    }
    return -ERRNO.EPROTO;
  });

/** struct nlmsghdr, struct ifinfomsg and the attributes, as words. It sets `flags`, and clears none. */
function linkMessage(
  type: number,
  index: number,
  flags: number,
  attributes: readonly number[] = [],
): Uint8Array {
  const header = [0, ((NLM_F_REQUEST | NLM_F_ACK) << 16) | type, 1, 0];
  const words = Uint32Array.of(...header, 0, index, flags, flags, ...attributes);
  words[0] = words.byteLength;
  return new Uint8Array(words.buffer);
}

/** A non-blocking socket that receives the notifications of a multicast group, or -errno. */
export function subscribe(protocol: number, group: number): number {
  const fd = socketCall(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
  if (fd < 0) return fd;
  const size = new Uint8Array(Uint32Array.of(NOTIFICATION_BYTES_MAX).buffer);
  setsockoptCall(fd, SOL_SOCKET, SO_RCVBUFFORCE, size, size.length);
  // struct sockaddr_nl: family, port, groups.
  const address = new Uint8Array(Uint32Array.of(AF_NETLINK, 0, 1 << (group - 1)).buffer);
  const bound = bindCall(fd, address, address.length);
  if (bound === 0) return fd;
  close(fd);
  return bound;
}

/** Deletes an nftables table of the family inet; 0 or -errno. */
export function deleteInetTable(name: string): number {
  const text = cString(name);
  const attribute = Buffer.alloc(4 + Math.ceil(text.length / 4) * 4);
  attribute.writeUInt16LE(4 + text.length, 0);
  attribute.writeUInt16LE(NFTA_TABLE_NAME, 2);
  attribute.set(text, 4);
  const batch = [
    nftMessage(NFNL_MSG_BATCH_BEGIN, 0),
    nftMessage((NFNL_SUBSYS_NFTABLES << 8) | NFT_MSG_DELTABLE, NLM_F_ACK, attribute),
    nftMessage(NFNL_MSG_BATCH_END, 0),
  ];
  return exchange(NETLINK_NETFILTER, Buffer.concat(batch));
}

/** struct nlmsghdr, struct nfgenmsg and the attributes. */
function nftMessage(type: number, flags: number, attributes: Uint8Array = Buffer.of()): Buffer {
  const family = Buffer.of(NFPROTO_INET, 0, 0, NFNL_SUBSYS_NFTABLES);
  const message = Buffer.concat([Buffer.alloc(HEADER_BYTES), family, attributes]);
  message.writeUInt32LE(message.length, 0);
  message.writeUInt16LE(type, 4);
  message.writeUInt16LE(NLM_F_REQUEST | flags, 6);
  return message;
}

function exchange(
  protocol: number,
  message: Uint8Array,
  read: (reply: Buffer) => number = errorIn,
): number {
  const fd = socketCall(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
  if (fd < 0) return fd;
  try {
    const sent = sendCall(fd, message, message.length, 0);
    if (sent < 0) return sent;
    // The kernel has queued its answer when send(2) returns, so there is nothing to wait for.
    const reply = Buffer.alloc(512);
    const length = receive(fd, reply, reply.length, MSG_DONTWAIT);
    return length < 0 ? length : read(reply.subarray(0, length));
  } finally {
    close(fd);
  }
}

/** struct nlmsghdr, struct ifaddrmsg and the two attributes that `ip address` sends too. */
function addressMessage(
  type: number,
  flags: number,
  index: number,
  address: Uint8Array,
  prefixLength: number,
): Uint8Array {
  const attributeBytes = 4 + address.length;
  const message = new Uint8Array(HEADER_BYTES + MESSAGE_BYTES + 2 * attributeBytes);
  const view = new DataView(message.buffer);
  view.setUint32(0, message.length, true);
  view.setUint16(4, type, true);
  view.setUint16(6, NLM_F_REQUEST | NLM_F_ACK | flags, true);
  view.setUint32(8, 1, true);
  view.setUint8(16, address.length === 4 ? AF_INET : AF_INET6);
  view.setUint8(17, prefixLength);
  view.setUint8(18, address.length === 4 ? 0 : IFA_F_NODAD);
  view.setUint32(20, index, true);
  [IFA_LOCAL, IFA_ADDRESS].forEach((attribute, position) => {
    const at = HEADER_BYTES + MESSAGE_BYTES + position * attributeBytes;
    view.setUint16(at, attributeBytes, true);
    view.setUint16(at + 2, attribute, true);
    message.set(address, at + 4);
  });
  return message;
}

/** NLMSG_ERROR carries -errno, and 0 as the acknowledgement (netlink(7)). */
function errorIn(reply: Uint8Array): number {
  const view = new DataView(reply.buffer, reply.byteOffset);
  return view.getUint16(4, true) === NLMSG_ERROR
    ? view.getInt32(HEADER_BYTES, true)
    : -ERRNO.EPROTO;
}
