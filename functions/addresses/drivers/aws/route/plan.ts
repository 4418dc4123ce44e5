/** Plans the route changes that point the virtual IP at the primary. */

import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";

export interface RouteTarget {
  readonly address: string;
  readonly routeTables: readonly string[];
  /** Interface by node. */
  readonly interfaces: ReadonlyMap<string, string>;
}

export interface ObservedRoute {
  /** Null if the target is not an interface, such as a gateway. */
  readonly interfaceId: string | null;
  /** False for a blackhole: the target is deleted or stopped. */
  readonly isActive: boolean;
}
export interface ObservedRouting {
  /** By existing route table; null if the table has no route to the address. */
  readonly routes: ReadonlyMap<string, ObservedRoute | null>;
  /** The source/destination check of each existing interface of a node or a blackhole route. */
  readonly checksDestination: ReadonlyMap<string, boolean>;
}

export interface SetRoute {
  readonly routeTableId: string;
  readonly interfaceId: string;
  readonly address: string;
  readonly isReplaced: boolean;
}

/** One finding per table, so that tables are updated concurrently and fail independently. */
export function planRoutes(
  target: RouteTarget,
  { nodeId }: DesiredAddress,
  { routes, checksDestination }: ObservedRouting,
): readonly Finding<SetRoute>[] {
  const { address, routeTables, interfaces } = target;
  const interfaceId = interfaces.get(nodeId);
  if (interfaceId === undefined) {
    const text = `the address settings have no interface for ${nodeId}: add nodes.${nodeId}`;
    return [needsOperator(address, text)];
  }
  const obstacle = routingObstacle(interfaceId, nodeId, checksDestination);
  if (obstacle !== null) return [needsOperator(address, obstacle)];
  return routeTables.map((id) => {
    const route = routes.get(id);
    if (route === undefined) {
      return needsOperator(id, `the route table ${id} does not exist: correct routeTables`);
    }
    return planRoute(target, id, route, { nodeId, interfaceId }, checksDestination);
  });
}

function planRoute(
  { address, interfaces }: RouteTarget,
  id: string,
  route: ObservedRoute | null,
  { nodeId, interfaceId }: { readonly nodeId: string; readonly interfaceId: string },
  checksDestination: ObservedRouting["checksDestination"],
): Finding<SetRoute> {
  const action = { routeTableId: id, interfaceId, address, isReplaced: route !== null };
  if (route === null) {
    return { id, state: "differs", text: `${id} has no route to ${address}`, action };
  }
  const owner = [...interfaces].find(([, nic]) => nic === route.interfaceId)?.[0];
  // Left by a deleted cluster. A stopped instance also makes a blackhole, but keeps its interface.
  const isDeleted = route.interfaceId !== null && !checksDestination.has(route.interfaceId);
  if (owner === undefined && !route.isActive && isDeleted) {
    const text = `${id} routes ${address} to the deleted interface ${route.interfaceId}`;
    return { id, state: "differs", text, action };
  }
  if (owner === undefined) {
    const where = route.interfaceId ?? "another target";
    const text = `${id} routes ${address} to ${where}, which is not a node of this module: remove that route`;
    return needsOperator(id, text);
  }
  if (owner !== nodeId) {
    return { id, state: "differs", text: `${id} routes ${address} to ${owner}`, action };
  }
  if (!route.isActive) {
    const text = `${id} routes ${address} to ${nodeId}, but the route is a blackhole: the instance is stopped or the interface detached`;
    return { id, state: "differs", text, problem: { kind: "wait", text } };
  }
  // Warn now about problems that would break a later failover.
  const obstacles = [...interfaces].flatMap(
    ([node, nic]) => routingObstacle(nic, node, checksDestination) ?? [],
  );
  return agrees(id, `${address} is routed to ${nodeId}`, obstacles);
}

/** Why routed packets would not reach the node; null if they would. */
function routingObstacle(
  interfaceId: string,
  nodeId: string,
  checksDestination: ObservedRouting["checksDestination"],
): string | null {
  const isChecked = checksDestination.get(interfaceId);
  if (isChecked === false) return null;
  if (isChecked === undefined) {
    return `${interfaceId} of ${nodeId} does not exist in this Region: correct nodes.${nodeId}`;
  }
  return (
    `${interfaceId} of ${nodeId} has source/destination checking enabled: disable it with ` +
    `aws ec2 modify-network-interface-attribute --no-source-dest-check --network-interface-id ${interfaceId}`
  );
}
