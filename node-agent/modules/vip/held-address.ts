import type { FenceTargets } from "../../platform/fence-order.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { addressBytes } from "./interfaces.ts";
import { setGate } from "./machine-gate.ts";
import { removeAddress } from "./netlink.ts";

type Held = FenceTargets["addresses"][number];

/** Removes an address, or cuts its machine off, without a program. Returns null or the error. */
export function removeHeld(held: Held): string | null {
  const error = held.router === undefined ? removeFromNode(held) : setGate(held.router, false);
  return error && `${held.address} on ${held.interfaceName}: ${error}`;
}

function removeFromNode({ address, prefixLength, interfaceName }: Held): string | null {
  const bytes = addressBytes(address);
  const index = interfaceIndex(interfaceName);
  // An interface that is gone has taken its addresses with it.
  if (bytes === null || index === 0) return null;
  const result = removeAddress(index, bytes, prefixLength);
  return result < 0 ? errnoName(result) : null;
}
