/** The first-run checklist. Pure. */
import type { ClusterState } from "../api/cluster-state.ts";
import { isFirstStart, needsAttention } from "./attention.ts";

export interface SetupStep {
  readonly title: string;
  readonly text: string;
  readonly isDone: boolean;
  /** Null until the earlier steps that it needs are done. */
  readonly link: { readonly text: string; readonly href: string } | null;
}
type SetupState = Pick<ClusterState, "clusterId" | "nodes" | "modules">;

/** `cluster` is null before there is one. */
export function setupSteps(cluster: SetupState | null): readonly SetupStep[] {
  const { nodes = [], modules = [] } = cluster ?? {};
  const home = `/c/${cluster?.clusterId}`;
  const [first] = modules;
  const joined = nodes.filter(({ enrolled }) => enrolled).length;
  const inCluster = (text: string, page: string) =>
    cluster === null ? null : { text, href: `${home}/${page}` };
  const toModule =
    first === undefined ? null : inCluster(`Open ${first.id}`, `modules/${first.id}`);
  const hasFailedOver = modules.some(
    ({ lastFailover }) => (lastFailover?.kind ?? "start") !== "start",
  );
  const isProtected = modules.some(({ health }) => health === "Protected");
  const hasMirror = modules.some(({ configuration }) => configuration.mode === "mirror");
  const steps: SetupStep[] = [
    {
      title: "Create a cluster",
      text: "A cluster is a group of machines that protect each other.",
      isDone: cluster !== null,
      link: { text: "Create cluster", href: "/clusters/create" },
    },
    {
      title: "Add two nodes",
      text: `Paste one line into each Linux machine.${joined === 1 ? " One has joined." : ""}`,
      isDone: joined >= 2 || isProtected,
      link: inCluster("Add node", "add-node"),
    },
    {
      title: "Protect a server",
      text: "Move a running server onto the nodes. For a template or a .safe file, use Create module below.",
      isDone: first !== undefined,
      link: nodes.length === 0 ? null : inCluster("Choose a server", "protect"),
    },
    {
      title: "Start the module",
      text: "Wait until it is Protected. In a cloud, first select an address driver in Settings.",
      isDone: isProtected || hasFailedOver,
      link: toModule,
    },
  ];
  if (first !== undefined && !hasMirror) return steps;
  return [
    ...steps,
    {
      title: "Test a failover",
      text: "Switch over to the other node before clients depend on the service.",
      isDone: hasFailedOver,
      link: isProtected ? toModule : null,
    },
  ];
}

/** False during an incident, when the overview must show the problem first. */
export const isSettingUp = (cluster: SetupState): boolean =>
  setupSteps(cluster).some(({ isDone }) => !isDone) &&
  cluster.modules.every((module) => !needsAttention(module) || isFirstStart(module));
