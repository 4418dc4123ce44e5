/**
 * Opens and closes the path of a machine that is on the node's network with its own MAC address. Its
 * router drops all that it sends unless their link is in `OPEN_GROUP`. No step starts a program.
 */
import { existsSync } from "node:fs";
import { OPEN_GROUP, TO_LAN, TO_MACHINE } from "#model/machine/network/network-plan.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { inNetwork } from "../../platform/linux/network-namespace.ts";
import { interfaceIndex } from "../../platform/linux/packet-socket.ts";
import { linkGroup, setLinkGroup, setLinkUp } from "./netlink.ts";

/** `router` is the path of the router's namespace. Returns null or the error. */
export function setGate(router: string, isOpen: boolean): string | null {
  if (!isOpen && !existsSync(router)) return null;
  try {
    const result = inNetwork(router, () => {
      const [machine, lan] = [interfaceIndex(TO_MACHINE), interfaceIndex(TO_LAN)];
      if (!isOpen) return machine === 0 ? 0 : setLinkGroup(machine, 0);
      return setLinkUp(lan) || setLinkGroup(machine, OPEN_GROUP);
    });
    return result < 0 ? errnoName(result) : null;
  } catch (error) {
    return describeError(error);
  }
}

/** Also true if the gate cannot be read, so that a fence tries to close it. */
export function mayBeOpen(router: string): boolean {
  try {
    return inNetwork(router, () => {
      const machine = interfaceIndex(TO_MACHINE);
      return machine !== 0 && linkGroup(machine) !== 0;
    });
  } catch {
    return existsSync(router);
  }
}
