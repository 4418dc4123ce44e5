/** Moves the machine's interface between the router and the network namespace of one boot. */
import { existsSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import {
  connectCommands,
  interfaceCommands,
  machineCommands,
  nodeRouteCommands,
} from "#model/machine/network/link-commands.ts";
import {
  GATEWAY,
  INSIDE,
  type NetworkPlan,
  resolverText,
  TO_LAN,
} from "#model/machine/network/network-plan.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { inNetwork } from "../../../platform/linux/network-namespace.ts";
import { hasNeighbour } from "../../../platform/proc/network.ts";
import { pathsOf } from "../machine-paths.ts";
import { findRunningMachine } from "../running-machine.ts";
import { configure, createNamespace, readPlan, removeNamespace, runIn } from "./namespaces.ts";

export const isConnected = (moduleId: string): boolean => existsSync(pathsOf(moduleId).network);

/** Each boot gets a new namespace, without the firewall and the bridges of the last one. */
export async function connectMachine(moduleId: string): Promise<void> {
  const { router, network, shared } = pathsOf(moduleId);
  const plan = readPlan(moduleId);
  if (plan === null) throw new Error("the machine's network is missing: see the module's log");
  if (isConnected(moduleId)) await disconnectMachine(moduleId);
  await createNamespace(network);
  await configure(router, connectCommands(plan, network));
  await Promise.all([
    configure(network, machineCommands(plan)),
    configure(null, nodeRouteCommands(plan)),
  ]);
  writeFileSync(`${shared}/resolv.conf`, resolverText(plan, readOrEmpty("/etc/resolv.conf")));
}

/** Does what a network manager would, if the machine's interface has been down. */
export async function restoreInterface(moduleId: string, plan: NetworkPlan): Promise<void> {
  const machine = findRunningMachine(moduleId);
  if (machine === null || hasNeighbour(machine.initId, GATEWAY)) return;
  const { network } = pathsOf(moduleId);
  // It lists only the interfaces that are up. An operator may have moved the address to a bridge.
  const addresses = inNetwork(network, networkInterfaces)[plan.interfaceName] ?? [];
  if (addresses.some(({ cidr }) => cidr === plan.addresses[0]))
    await configure(network, interfaceCommands(plan));
}

/** Safe to repeat. A link that is missing needs no step, and the agent builds it again. */
export async function disconnectMachine(moduleId: string): Promise<void> {
  const { router, network } = pathsOf(moduleId);
  const plan = readPlan(moduleId);
  // The machine may have renamed its interface.
  const giveBack = `link set dev if${INSIDE.index} netns ${router} name ${INSIDE.name}`;
  await Promise.allSettled([
    isConnected(moduleId) && configure(network, giveBack),
    // A macvlan that is up would take the frames of this node's other machines to that MAC address.
    plan?.lan && configure(router, `link set dev ${TO_LAN} down`),
    plan?.lan && runIn(null, "ip", "route", "flush", "dev", plan.link, "proto", "static"),
    plan?.lan &&
      plan.vip6 &&
      runIn(null, "ip", "-6", "route", "flush", "dev", plan.link, "proto", "static"),
  ]);
  await removeNamespace(network);
}
