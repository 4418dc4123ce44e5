/** Derives from the health checks that the nodes have received whether a load balancer reaches them. Pure. */
import type { ModuleReport } from "../contract/agent/report.ts";
import {
  addressDriverOf,
  BY_MODULE,
  ByModuleSettings,
  type ClusterSettings,
  mainMoverOf,
} from "../contract/cluster/configuration.ts";
import type { PreflightFinding } from "../contract/diagnostics/preflight.ts";
import type { AddressView } from "../contract/status/address-view.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { newProblem, type Problem } from "../problems/problem.ts";
import { isServing } from "./lifecycle.ts";
import { type ProbeState, probeState } from "./probe-state.ts";

type Node = Pick<ModuleOnNode, "nodeId" | "report" | "silent">;

/**
 * `cloud`: the settings name a balancer that follows the probe. `own`: the operator's balancer, which
 * might check something else, so missing health checks fail only doctor.
 */
export type Balancer = "cloud" | "own";

const stateOf = ({ report }: Node): ProbeState => probeState(report?.balancerProbes);
const reporting = (nodes: readonly Node[]): Node[] =>
  nodes.filter(({ silent, report }) => !silent && report !== null && report.mode !== "light");

/** The driver `none` is also the fallback for a module that has no address. */
function hasChosenNone(cluster: ClusterSettings, moduleId: string): boolean {
  if (cluster.addressDriver !== BY_MODULE) return (cluster.endpoints ?? []).length === 0;
  return moduleId in (ByModuleSettings.safeParse(cluster.addressSettings).data?.modules ?? {});
}

const lacksVip = (nodes: readonly Node[]): boolean =>
  nodes.every(({ report }) => (report?.vips ?? []).length === 0);

/** Null if the module's clients do not depend on the probe. */
export function balancerOf(
  cluster: ClusterSettings,
  moduleId: string,
  nodes: readonly Node[],
): Balancer | null {
  if (mainMoverOf(cluster, moduleId) === "probe") return "cloud";
  const { driver, public: second } = addressDriverOf(cluster, moduleId);
  if (driver === "none") {
    const endpoints = cluster.endpoints?.filter(({ module }) => module === moduleId) ?? [];
    if (endpoints.some(({ isPublic }) => !isPublic || second === undefined)) return "cloud";
    if (second === undefined && hasChosenNone(cluster, moduleId)) return "own";
  } else if (driver !== "arp" || !lacksVip(nodes)) return null;
  return reporting(nodes).some((node) => stateOf(node) === "arriving") ? "own" : null;
}

function probeText({ nodeId, report }: Node): string {
  const probes = report?.balancerProbes;
  if (probes === undefined) return `${nodeId} has not reported its health checks`;
  const { port, source } = probes;
  if (port === null) return `${nodeId} does not listen for health checks (port 9010 by default)`;
  const target = `port ${port} of ${nodeId}`;
  const state = probeState(probes);
  // No text has the age, which would change an alert with every report.
  if (state === "arriving") return `health checks from ${source} reach ${target}`;
  if (state === "pending") return `waiting for health checks on ${target}`;
  return `the load balancer's health checks ${source === undefined ? "do not" : "no longer"} reach ${target}`;
}

function consequence(nodeId: string, { mode, state }: ModuleReport): string {
  return mode === "mirror" && !isServing(state)
    ? `a failover to ${nodeId} would not work`
    : `the load balancer treats ${nodeId} as down`;
}

const isProblem = (balancer: Balancer | null, node: Node): boolean =>
  stateOf(node) === "missing" || (balancer === "cloud" && stateOf(node) === "pending");

export function balancerProblems(balancer: Balancer | null, node: Node): Problem[] {
  return reporting([node]).flatMap(({ nodeId, report }) => {
    if (balancer === null || report === null || !isProblem(balancer, node)) return [];
    if (stateOf(node) === "pending") return newProblem("healthChecksPending", probeText(node));
    const text = `${probeText(node)}, so ${consequence(nodeId, report)}`;
    const port = report.balancerProbes?.port ?? null;
    const code = balancer === "cloud" ? "healthChecksMissing" : "ownHealthChecksMissing";
    return port === null
      ? newProblem(`${code}: no listener`, text, { nodeId })
      : newProblem(code, text, { nodeId, port, moduleId: report.moduleId });
  });
}

/** Omits the nodes whose problem has a finding of its own. */
export function balancerFindings(
  balancer: Balancer | null,
  nodes: readonly Node[],
): PreflightFinding[] {
  return (balancer === null ? [] : reporting(nodes))
    .filter((node) => !isProblem(balancer, node))
    .map((node) => ({
      subject: `health checks on ${node.nodeId}`,
      outcome: stateOf(node) === "arriving" ? "green" : "unknown",
      text: probeText(node),
    }));
}

/** Confirms an address behind a balancer only while health checks reach all nodes that serve it. */
export function withProbeEvidence(
  address: AddressView,
  balancer: Balancer | null,
  nodes: readonly Node[],
): AddressView {
  const hasDriver = !["none", "arp"].includes(address.driver);
  const isFarm = nodes.some(({ report }) => report?.mode === "farm");
  if (balancer === null) {
    const isEmpty = address.driver === "none" || (!hasDriver && isFarm && lacksVip(nodes));
    return isEmpty ? { ...address, state: "none", text: "" } : address;
  }
  if (hasDriver && address.state !== "confirmed") return address;
  const serving = reporting(nodes).filter(
    ({ nodeId, report }) =>
      report !== null && isServing(report.state) && (address.wantedNode ?? nodeId) === nodeId,
  );
  const unconfirmed = serving.filter((node) => stateOf(node) !== "arriving");
  if (unconfirmed.length > 0) {
    const missing = unconfirmed.filter((node) => stateOf(node) === "missing");
    const state = balancer === "cloud" && missing.length > 0 ? "failed" : "unknown";
    return { ...address, state, text: textOf(missing.length > 0 ? missing : unconfirmed) };
  }
  // For a mirror, the driver also waits until the primary's start has ended.
  if (hasDriver || serving.length === 0 || (!isFarm && address.state !== "confirmed"))
    return address;
  return { ...address, state: "confirmed", text: textOf(serving) };
}

const textOf = (nodes: readonly Node[]): string => nodes.map(probeText).join("; ").slice(0, 1000);
