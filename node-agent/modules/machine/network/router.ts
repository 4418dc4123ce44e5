/** Builds, updates and removes a machine's router. */
import { mkdirSync, rmSync } from "node:fs";
import {
  deletions,
  machineRoutes,
  nodeLinkCommands,
  replacements,
  routerCommands,
  routerRoutes,
  routerSettings,
} from "#model/machine/network/link-commands.ts";
import {
  type NetworkPlan,
  TO_LAN,
  TO_MACHINE,
  TO_NODE,
  TO_PEER,
} from "#model/machine/network/network-plan.ts";
import { NODE_FAMILIES, nodeTableOf } from "#model/machine/network/node-rules.ts";
import { routerRules } from "#model/machine/network/router-rules.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { inNetwork } from "../../../platform/linux/network-namespace.ts";
import { interfaceIndex } from "../../../platform/linux/packet-socket.ts";
import { setNetworkSetting } from "../../../platform/proc/network-settings.ts";
import { NftTables } from "../../vip/nft-tables.ts";
import { pathsOf } from "../machine-paths.ts";
import { disconnectMachine, isConnected } from "./connect-machine.ts";
import { restoreForwarding } from "./forwarding.ts";
import { linkOf } from "./names.ts";
import { configure, createNamespace, removeNamespace, runIn } from "./namespaces.ts";

export async function buildRouter(moduleId: string, plan: NetworkPlan): Promise<void> {
  const { folder, router } = pathsOf(moduleId);
  await removeRouter(moduleId, plan.link);
  mkdirSync(folder, { recursive: true });
  await createNamespace(router);
  inNetwork(router, () => {
    for (const [name, value] of Object.entries(routerSettings(plan)))
      setNetworkSetting(name, value);
  });
  await configure(null, nodeLinkCommands(plan, router));
  await configure(router, routerCommands(plan));
  await runIn(router, "nft", routerRules(plan));
  // For a resolver on the node's loopback, and for the node's own connections to its ports.
  setNetworkSetting(`ipv4/conf/${plan.link}/route_localnet`, "1");
  replaceFile(pathsOf(moduleId).plan, JSON.stringify(plan), {});
}

/** Applies other routes and resolvers, also to a running machine. */
export async function updateRouter(
  moduleId: string,
  before: NetworkPlan,
  plan: NetworkPlan,
): Promise<void> {
  const paths = pathsOf(moduleId);
  replaceFile(paths.plan, JSON.stringify(plan), {});
  if (routerRules(plan) !== routerRules(before))
    await runIn(paths.router, "nft", routerRules(plan));
  for (const [namespace, routesOf] of [
    [paths.router, routerRoutes],
    [paths.network, machineRoutes],
  ] as const) {
    // An operator may have deleted the route already.
    await configure(namespace, deletions(routesOf(before), routesOf(plan))).catch(() => undefined);
    if (isConnected(moduleId)) await configure(namespace, replacements(routesOf(plan)));
  }
}

/** Removes all that the node has for a machine's network. */
export async function removeNetwork(moduleId: string): Promise<void> {
  await removeRouter(moduleId, linkOf(moduleId));
  restoreForwarding();
  await new NftTables(nodeTableOf(moduleId), NODE_FAMILIES, () => undefined).remove();
  rmSync(pathsOf(moduleId).folder, { recursive: true, force: true });
}

async function removeRouter(moduleId: string, link: string): Promise<void> {
  const { router, plan } = pathsOf(moduleId);
  await disconnectMachine(moduleId);
  rmSync(plan, { force: true });
  // A namespace ends some time after its last user, and would keep these addresses in use until then.
  for (const name of linksIn(router, [TO_LAN, TO_PEER, TO_MACHINE]))
    await configure(router, `link delete ${name}`);
  if (interfaceIndex(link) !== 0) await configure(null, `link delete ${link}`);
  await removeNamespace(router);
  // The scripts of release 0.6.0 have left this table.
  await new NftTables(`mirrorfarm-closed-${moduleId}`, ["ip"], () => undefined).remove();
}

function linksIn(router: string, names: readonly string[]): string[] {
  try {
    return inNetwork(router, () => names.filter((name) => interfaceIndex(name) !== 0));
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code !== "ENOENT") throw error;
    return [];
  }
}

/** An operator, or the removal of the node's interface, can delete a link. */
export function isRouterComplete(moduleId: string, { lan }: NetworkPlan): boolean {
  const links = [TO_MACHINE, TO_NODE, ...(lan === null ? [] : [TO_LAN])];
  return linksIn(pathsOf(moduleId).router, links).length === links.length;
}
