/** Finds the applications that would keep running on the node, on its outdated files. */
import type { RunningSystem } from "../../contract/protect/machine.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";
import { type Division, isSsh, isSshUnit } from "./divide-units.ts";

type Process = { readonly id: number; readonly parentId: number; readonly name: string };

/** The node's own units leave these running. A name has at most 15 characters. */
const HELPER =
  /^(?:dhclient.*|dhcpcd|udhcpc|wpa_supplicant|pppd|dnsmasq|teamd|mdmon|mount\..*|sshd.*|dropbear|(?:ssh|gpg)-agent|dirmngr|ssm-.*|google_.*|core_plugin)$/u;

/**
 * The processes of a unit that are not its own: those that have detached from it, and those that it
 * has started and that listen. A one-time job that has not ended is waiting for all of its children.
 */
export function findGuests<P extends Process>(
  { unit, mainId, isOneshot }: { unit: string; mainId: number; isOneshot: boolean },
  processes: readonly P[],
  listening: ReadonlySet<number>,
): P[] {
  const mainName = processes.find(({ id }) => id === mainId)?.name;
  return processes.filter(({ id, parentId, name }) => {
    if (id === mainId || HELPER.test(name) || unit.startsWith(name)) return false;
    const isDetached = !processes.some((one) => one.id === parentId);
    return isDetached || isOneshot || (listening.has(id) && name !== mainName);
  });
}

export const isLoopback = (address: string): boolean => /^127\.|^::1$/u.test(address);

/** Each text names a program and its unit. `kept` units stay by the operator's decision. */
export function leftBehind(
  { units, listeners }: RunningSystem,
  { staying }: Pick<Division, "staying">,
  kept: readonly string[],
): string[] {
  const hosts = units
    .filter((one) => staying.includes(one) || isSshUnit(one.unit))
    .filter(({ unit, isClaimed }) => !isClaimed && !kept.includes(unit))
    .filter(({ unit }) => !/^mirrorfarm|^snap\.|^containerd\./u.test(unit));
  return hosts.flatMap(({ unit, guests = [] }) => {
    const served = listeners.filter(
      (one) =>
        one.unit === unit &&
        !isEphemeral(one.port) &&
        (guests.includes(one.program) ||
          (one.protocol === "tcp" && !isLoopback(one.address) && !isSsh(one))),
    );
    const names = [
      ...served.map(
        ({ program, protocol, port }) => `${program} (${protocol.toUpperCase()} ${port})`,
      ),
      ...guests.filter((name) => !served.some(({ program }) => program === name)),
    ];
    return [...new Set(names)].map((name) => `${name} in ${unit}`);
  });
}
