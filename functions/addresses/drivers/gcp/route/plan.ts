/** Plans the route changes that move the virtual IP without a gap. */

import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";
import { instancePath, isLinkTo, type Machine, pathOf } from "../gcp-settings.ts";

export interface GcpRouteTarget {
  readonly project: string;
  readonly address: string;
  /** By node. */
  readonly machines: ReadonlyMap<string, Machine>;
}

export interface ObservedRoute {
  readonly name: string;
  readonly network: string;
  /** The next hop's instance URL; null for another kind of next hop. */
  readonly instance: string | null;
  /** The lowest wins. */
  readonly priority: number;
}
export interface ObservedMachine {
  /** The network of the first interface. */
  readonly network: string;
  /** False: Google drops packets for addresses that are not the machine's own. */
  readonly canIpForward: boolean;
  readonly isRunning: boolean;
}
export interface ObservedGcpRouting {
  /** The routes to the address in all networks of the project. */
  readonly routes: readonly ObservedRoute[];
  /** By node; null: it does not exist. */
  readonly machines: ReadonlyMap<string, ObservedMachine | null>;
}

export type ChangeRoutes =
  | {
      readonly kind: "insert";
      readonly name: string;
      readonly network: string;
      readonly address: string;
      readonly to: Machine;
      readonly priority: number;
    }
  | { readonly kind: "delete"; readonly names: readonly string[] };

const FIRST_PRIORITY = 1000;

/**
 * Routes are immutable, so a preferred route to the primary is inserted before the others are
 * deleted. The address always has a route.
 */
export function planGcpRoute(
  target: GcpRouteTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedGcpRouting,
): readonly Finding<ChangeRoutes>[] {
  const { project, address: id, machines } = target;
  const to = machines.get(nodeId);
  if (to === undefined) {
    const text = `the address settings have no instance for ${nodeId}: add nodes.${nodeId}`;
    return [needsOperator(id, text)];
  }
  const machine = observed.machines.get(nodeId) ?? null;
  const obstacle = routingObstacle(nodeId, to, machine);
  if (machine === null || obstacle !== null) return [needsOperator(id, obstacle ?? "")];
  const { network } = machine;
  const routes = observed.routes.filter((route) => pathOf(route.network) === pathOf(network));
  const pointsTo = ({ instance }: ObservedRoute, vm: Machine): boolean =>
    instance !== null && isLinkTo(instance, project, instancePath(vm));
  const foreign = routes.find((route) => ![...machines.values()].some((m) => pointsTo(route, m)));
  if (foreign !== undefined) {
    const text = `route ${foreign.name} for ${id} does not point to a node of this module: delete that route`;
    return [needsOperator(id, text)];
  }
  const own = routes.find((route) => pointsTo(route, to));
  const names = routes.filter((route) => route !== own).map(({ name }) => name);
  const where = nodesOf(routes, machines, pointsTo);
  if (own === undefined) {
    const best = Math.min(...routes.map(({ priority }) => priority), FIRST_PRIORITY + 1);
    // Nothing outranks priority 0. The new route then takes effect when the old ones are deleted.
    const priority = best > 0 ? best - 1 : FIRST_PRIORITY;
    const name = freeName(id, observed.routes);
    const action: ChangeRoutes = { kind: "insert", name, network, address: id, to, priority };
    return [{ id, state: "differs", text: `${id} is routed to ${where}`, action }];
  }
  if (names.length > 0) {
    const text = `${id} is routed to ${where}; expected only ${nodeId}`;
    return [{ id, state: "differs", text, action: { kind: "delete", names } }];
  }
  if (!machine.isRunning) {
    const text = `${id} is routed to ${nodeId}, whose instance is not running`;
    return [{ id, state: "differs", text, problem: { kind: "wait", text } }];
  }
  // Warn now about problems that would break a later failover.
  const obstacles = [...machines].flatMap(
    ([node, vm]) => routingObstacle(node, vm, observed.machines.get(node) ?? null) ?? [],
  );
  return [agrees(id, `${id} is routed to ${nodeId}`, obstacles)];
}

function nodesOf(
  routes: readonly ObservedRoute[],
  machines: GcpRouteTarget["machines"],
  pointsTo: (route: ObservedRoute, machine: Machine) => boolean,
): string {
  const nodes = [...machines].filter(([, vm]) => routes.some((route) => pointsTo(route, vm)));
  return nodes.length === 0 ? "no node" : nodes.map(([node]) => node).join(", ");
}

/** Route names are unique per project, and `routes` has all of its routes to this address. */
function freeName(address: string, routes: readonly ObservedRoute[]): string {
  const taken = new Set(routes.map(({ name }) => name));
  const prefix = `mirrorfarm-${address.replaceAll(".", "-")}`;
  let number = 1;
  while (taken.has(`${prefix}-${number}`)) number += 1;
  return `${prefix}-${number}`;
}

/** Why routed packets would not reach the node; null if they would. */
function routingObstacle(
  node: string,
  machine: Machine,
  observed: ObservedMachine | null,
): string | null {
  const { zone, instance } = machine;
  if (observed === null) return `instance ${instance} not found in ${zone}: correct nodes.${node}`;
  if (observed.canIpForward) return null;
  return (
    `${instance} of ${node} has IP forwarding disabled: set canIpForward with ` +
    `gcloud compute instances export and update-from-file`
  );
}
