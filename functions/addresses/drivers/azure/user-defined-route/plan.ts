/** Plans the route changes that point the virtual IP at the primary. */

import * as z from "zod/mini";
import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { type Finding, needsOperator } from "../../planned-driver.ts";
import type { ObservedResource } from "../azure-connection.ts";
import {
  agreesUnlessFailed,
  type Nics,
  nameOf,
  nicOf,
  primaryConfiguration,
  unlessBusy,
} from "../resources.ts";

/** A loose schema, so that unknown properties are written back unchanged. */
export const Route = z.looseObject({
  id: z.string(),
  etag: z.optional(z.string()),
  properties: z.looseObject({
    addressPrefix: z.optional(z.string()),
    nextHopIpAddress: z.optional(z.string()),
    provisioningState: z.optional(z.string()),
  }),
});
export type Route = z.infer<typeof Route>;

export interface RouteTarget {
  readonly address: string;
  readonly routeTables: readonly string[];
  /** Interface by node. */
  readonly interfaces: ReadonlyMap<string, string>;
}
export interface ObservedRouting {
  /** By id; null: there is no such table. */
  readonly tables: ReadonlyMap<string, ObservedResource<readonly Route[]> | null>;
  readonly nics: Nics;
}
export interface WriteRoute {
  readonly table: string;
  readonly route: Route;
}

/** One finding per table, so that tables are updated concurrently and fail independently. */
export function planRoutes(
  target: RouteTarget,
  desired: DesiredAddress,
  { tables, nics }: ObservedRouting,
): readonly Finding<WriteRoute>[] {
  const { address, routeTables, interfaces } = target;
  const own = nicOf(nics, interfaces, desired.nodeId, address);
  if ("state" in own) return [own];
  const obstacle = routingObstacle(nics, interfaces, desired.nodeId);
  if (obstacle !== null) return [needsOperator(address, obstacle)];
  return routeTables.map((id) => {
    const table = tables.get(id) ?? null;
    const name = nameOf(id);
    if (table === null) {
      return needsOperator(name, `the route table ${name} does not exist: correct routeTables`);
    }
    return unlessBusy([table], planTable(target, desired, nics, { id, routes: table.body }));
  });
}

function planTable(
  { address, interfaces }: RouteTarget,
  { nodeId, moduleId }: DesiredAddress,
  nics: Nics,
  { id: table, routes }: { readonly id: string; readonly routes: readonly Route[] },
): Finding<WriteRoute> {
  const id = nameOf(table);
  const addressPrefix = `${address}/32`;
  const nextHopIpAddress = nextHopOf(nics, nodeId);
  const found = routes.find(({ properties }) => properties.addressPrefix === addressPrefix);
  const previous = found ?? { id: `${table}/routes/mirrorfarm-${moduleId}`, properties: {} };
  const hop = { addressPrefix, nextHopType: "VirtualAppliance", nextHopIpAddress };
  const route = { ...previous, properties: { ...previous.properties, ...hop } };
  const action = { table, route };
  if (found === undefined) {
    return { id, state: "differs", text: `${id} has no route to ${address}`, action };
  }
  const { nextHopIpAddress: currentHop, provisioningState } = found.properties;
  const owner = [...interfaces.keys()].find((node) => nextHopOf(nics, node) === currentHop);
  if (owner === undefined || currentHop === undefined) {
    const text = `${id} routes ${address} to ${currentHop ?? "another next hop"}, which is not a node of this module: remove that route`;
    return needsOperator(id, text);
  }
  if (owner !== nodeId) {
    return { id, state: "differs", text: `${id} routes ${address} to ${owner}`, action };
  }
  // Warn now about problems that would break a later failover.
  const obstacles = [...interfaces.keys()].flatMap(
    (node) => routingObstacle(nics, interfaces, node) ?? [],
  );
  const text = `${address} is routed to ${nodeId}`;
  return agreesUnlessFailed(id, text, provisioningState, action, obstacles);
}

const nextHopOf = (nics: Nics, node: string): string | undefined => {
  const nic = nics.get(node);
  return nic === undefined
    ? undefined
    : primaryConfiguration(nic.body)?.properties.privateIPAddress;
};

/** Why routed packets would not reach the node; null if they would. */
function routingObstacle(
  nics: Nics,
  interfaces: ReadonlyMap<string, string>,
  node: string,
): string | null {
  const nic = nics.get(node);
  const name = nameOf(interfaces.get(node) ?? "");
  if (nic === undefined) return `the interface ${name} of ${node} does not exist`;
  if (nic.body.properties.enableIPForwarding === true) return null;
  return (
    `the interface ${name} of ${node} has IP forwarding disabled: enable it ` +
    `with az network nic update --ip-forwarding true --ids ${nic.body.id}`
  );
}
