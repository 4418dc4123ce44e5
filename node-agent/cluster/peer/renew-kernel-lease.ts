import {
  type KernelLease,
  LEASE_ETHER_TYPE,
  leaseFrame,
} from "#model/machine/network/kernel-lease.ts";
import { interfaceIndex, openSender, send } from "../../platform/linux/packet-socket.ts";

/** It stays open, because closing such a socket waits for the kernel. */
let socket = -1;

/** Never blocks. A frame that cannot be sent is followed by the next. */
export function renewKernelLease({ mac, interfaces }: KernelLease, remainingMs: number): void {
  if (socket < 0) socket = openSender();
  const frame = leaseFrame(mac, remainingMs);
  for (const name of interfaces) send(socket, interfaceIndex(name), LEASE_ETHER_TYPE, frame);
}
