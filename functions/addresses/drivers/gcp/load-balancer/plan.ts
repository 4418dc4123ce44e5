/** Compares a load balancer's backend health with the nodes that should serve. */

import type { DesiredAddress, DesiredFarm, FarmNode } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";
import { instancePath, isLinkTo, type Machine } from "../gcp-settings.ts";

export interface GcpBalancerTarget {
  readonly project: string;
  readonly backendService: string;
  /** By node. */
  readonly machines: ReadonlyMap<string, Machine>;
}

export interface ObservedBackend {
  /** The instance URL. */
  readonly instance: string;
  readonly isHealthy: boolean;
}
export interface ObservedGcpBalancer {
  readonly backends: readonly ObservedBackend[];
  readonly hasHealthChecks: boolean;
  /** If false, all backends receive traffic when none is healthy. */
  readonly dropsWhenUnhealthy: boolean;
}

/** Never returns an action: the health check alone moves the traffic. */
export function planGcpBalancer(
  target: GcpBalancerTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedGcpBalancer | null,
): readonly Finding<never>[] {
  const { backendService: id, machines } = target;
  const problem = configurationProblem(target, nodeId, observed);
  if (observed === null || problem !== null) return [needsOperator(id, problem ?? "")];
  const isHealthy = (node: string): boolean =>
    backendOf(target, node, observed)?.isHealthy === true;
  const others = [...machines.keys()].filter((node) => node !== nodeId);
  const stray = others.filter(isHealthy);
  if (isHealthy(nodeId) && stray.length === 0) {
    const obstacles = others.flatMap((node) => configurationProblem(target, node, observed) ?? []);
    const warning = observed.dropsWhenUnhealthy
      ? ""
      : "; all nodes receive traffic when none is healthy: mark one backend --failover and set --drop-traffic-if-unhealthy";
    return [agrees(id, `${id} reports only ${nodeId} healthy${warning}`, obstacles)];
  }
  const text = isHealthy(nodeId)
    ? `${id} also reports ${stray.join(", ")} healthy: its health check must use the agent's probe`
    : `${id} does not report ${nodeId} healthy yet: its health check must reach the agent's probe`;
  return [{ id, state: "differs", text, problem: { kind: "wait", text } }];
}

/** Preflight for a secondary. It is always unhealthy, and Google reports no reason. */
export function preflightGcpBalancer(
  target: GcpBalancerTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedGcpBalancer | null,
): readonly Finding<never>[] {
  const { backendService: id } = target;
  const problem = configurationProblem(target, nodeId, observed);
  if (problem !== null) return [needsOperator(id, problem)];
  const text = `${nodeId} is a backend of ${id}; its health check can only be verified while it is primary`;
  return [{ id, state: "unknown", text }];
}

/** All nodes of a farm are backends, and their health checks decide which receive traffic. */
export function planGcpFarmBalancer(
  target: GcpBalancerTarget,
  { nodes }: DesiredFarm,
  observed: ObservedGcpBalancer | null,
): readonly Finding<never>[] {
  const { backendService: id } = target;
  const problems = [
    ...new Set(nodes.flatMap(({ nodeId }) => configurationProblem(target, nodeId, observed) ?? [])),
  ];
  if (observed === null || problems.length > 0) return [needsOperator(id, problems.join("; "))];
  const isHealthy = ({ nodeId }: FarmNode) =>
    backendOf(target, nodeId, observed)?.isHealthy === true;
  const strays = nodes.filter((node) => node.weight === 0 && isHealthy(node));
  const serving = nodes.filter(({ weight }) => weight !== null && weight > 0);
  const unhealthy = serving.filter((node) => !isHealthy(node));
  const text = [
    ...(unhealthy.length === 0 ? [] : [`${id} does not report ${namesOf(unhealthy)} healthy yet`]),
    ...(strays.length === 0 ? [] : [`${id} still sends to ${namesOf(strays)} too`]),
  ].join("; ");
  if (text !== "") return [{ id, state: "differs", text, problem: { kind: "wait", text } }];
  if (serving.length > 0) {
    return [{ id, state: "agrees", text: `${id} reports ${namesOf(serving)} healthy` }];
  }
  return [{ id, state: "unknown", text: "no node reports that it is serving" }];
}
const namesOf = (nodes: readonly FarmNode[]): string =>
  nodes.map(({ nodeId }) => nodeId).join(", ");

/** Why the balancer could not forward to this node alone; null if no problem is known. */
function configurationProblem(
  target: GcpBalancerTarget,
  node: string,
  observed: ObservedGcpBalancer | null,
): string | null {
  const { backendService: id } = target;
  if (observed === null)
    return `backend service ${id} not found in the nodes' region: correct its name`;
  if (!observed.hasHealthChecks) {
    return `${id} has no health check, so it sends to all nodes: add one that uses the agent's probe`;
  }
  if (backendOf(target, node, observed) !== null) return null;
  return `${node} is not a backend of ${id}: add its instance group or endpoint`;
}

function backendOf(
  { project, machines }: GcpBalancerTarget,
  node: string,
  { backends }: ObservedGcpBalancer,
): ObservedBackend | null {
  const machine = machines.get(node);
  if (machine === undefined) return null;
  const path = instancePath(machine);
  return backends.find(({ instance }) => isLinkTo(instance, project, path)) ?? null;
}
