/** Turns forwarding on for a node's machines, and off after the last one. The record is in memory. */
import { rmSync, writeFileSync } from "node:fs";
import { LINK_PREFIX } from "#model/machine/network/network-plan.ts";
import type { Forwarding } from "#model/machine/network/node-rules.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import {
  configuredInterfaces,
  networkSetting,
  setNetworkSetting,
} from "../../../platform/proc/network-settings.ts";

/** The names of the interfaces that forward only because of a machine, one per line. */
const RECORD = "/run/mirrorfarm-machines.forwarding";
/** Stands for IPv6 there, which forwards on all interfaces or none. No interface can have this name. */
const VERSION_6 = "::";

const recorded = (): string[] => readOrEmpty(RECORD).split("\n").filter(Boolean);

function trySetting(name: string, value: string): void {
  try {
    setNetworkSetting(name, value);
  } catch {
    // The interface has just been removed.
  }
}

/** Each interface must stay a host's, or it would drop the routes that it has from advertisements. */
function forwardVersion6(): void {
  const names = ["default", ...configuredInterfaces("ipv6")];
  const listening = names.filter((name) => networkSetting(`ipv6/conf/${name}/accept_ra`) === "1");
  for (const name of listening) trySetting(`ipv6/conf/${name}/accept_ra`, "2");
  setNetworkSetting("ipv6/conf/all/forwarding", "1");
  for (const name of names) trySetting(`ipv6/conf/${name}/forwarding`, "0");
  for (const name of listening) trySetting(`ipv6/conf/${name}/accept_ra`, "1");
}

/** Another program has turned forwarding on for all interfaces, which a machine never does. */
const isWanted = (name: string): boolean =>
  networkSetting(name === VERSION_6 ? "ipv6/conf/default/forwarding" : "ipv4/ip_forward") === "1";

export function machinesForwarding(): Forwarding {
  const own = recorded().filter((name) => !isWanted(name));
  return {
    interfaces: own.filter((name) => name !== VERSION_6),
    isVersion6: own.includes(VERSION_6),
  };
}

const withoutForwarding = (): string[] =>
  configuredInterfaces("ipv4").filter(
    (name) => name !== "lo" && networkSetting(`ipv4/conf/${name}/forwarding`) === "0",
  );

const isVersion6Off = (): boolean => networkSetting("ipv6/conf/all/forwarding") === "0";

/** What a machine needs to forward, and would not forward without machines. */
export function forwardingForMachines(hasVersion6: boolean): Forwarding {
  const { interfaces, isVersion6 } = machinesForwarding();
  const off = withoutForwarding().filter((name) => !name.startsWith(LINK_PREFIX));
  return {
    interfaces: [...new Set([...interfaces, ...off])],
    isVersion6: hasVersion6 && (isVersion6 || isVersion6Off()),
  };
}

/** Call it regularly, because interfaces come and go. */
export function enableForwarding(hasVersion6: boolean): void {
  const off = withoutForwarding();
  const addsVersion6 = hasVersion6 && isVersion6Off();
  const added = [
    ...off.filter((name) => !name.startsWith(LINK_PREFIX)),
    ...(addsVersion6 ? [VERSION_6] : []),
  ];
  const all = [...new Set([...recorded(), ...added])];
  if (added.length > 0) writeFileSync(RECORD, all.map((name) => `${name}\n`).join(""));
  for (const name of off) trySetting(`ipv4/conf/${name}/forwarding`, "1");
  if (addsVersion6) forwardVersion6();
}

/** Has no effect while the node has another machine's link. */
export function restoreForwarding(): void {
  if (configuredInterfaces("ipv4").some((name) => name.startsWith(LINK_PREFIX))) return;
  const { interfaces, isVersion6 } = machinesForwarding();
  if (isVersion6) trySetting("ipv6/conf/all/forwarding", "0");
  for (const name of interfaces) trySetting(`ipv4/conf/${name}/forwarding`, "0");
  rmSync(RECORD, { force: true });
}
