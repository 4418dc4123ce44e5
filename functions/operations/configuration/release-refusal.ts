import { agentSupports, understandsPublicSettings } from "#model/contract/agent/capabilities.ts";
import type { CommandKind } from "#model/contract/agent/commands.ts";
import { ByModuleSettings, type ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { releaseProblems } from "#model/states/release-problem.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { isReportStale } from "../../witness/reports.ts";

/** An operator needs these to keep a service running, and to upgrade its nodes by hand. */
export const UNGATED_COMMANDS: ReadonlySet<CommandKind> = new Set([
  "start",
  "stop",
  "restart",
  "drain",
  "switchover",
  "force-primary",
  "full-resync",
  "verify",
  "verify-cancel",
  "maintenance-on",
  "maintenance-off",
]);

/**
 * Refuses a change or a job while the cluster has an unsupported agent, which might accept it and
 * run it wrongly. An unreachable node may be lost and need replacing, so it counts only if it is
 * one of the `recipients`, which get the change when they return.
 */
export async function releaseRefusal(
  cp: ControlPlane,
  clusterId: string,
  recipients: readonly string[] = [],
): Promise<ApiFailure | null> {
  const [problem] = (await cp.reports.list(clusterId))
    .filter(({ id, value }) => recipients.includes(id) || !isReportStale(value, cp.clock.nowMs()))
    .flatMap(({ id, value }) => releaseProblems(id, value.report));
  return problem === undefined ? null : failure("conflict", problem.text, problem.remedy);
}

/** Null if the nodes can run a machine. A node without a report is left to the caller. */
export async function machineRefusal(
  cp: ControlPlane,
  clusterId: string,
  nodes: readonly string[],
): Promise<ApiFailure | null> {
  const unfit = (await cp.reports.list(clusterId)).find(
    ({ id, value }) => nodes.includes(id) && !agentSupports(value.report, "machineRuntime"),
  );
  if (unfit === undefined) return null;
  const message = `${unfit.id} cannot run a machine, which needs Linux and release 0.7.0`;
  return failure("otherRelease", message, "upgrade Mirrorfarm on both nodes first");
}

/** Null unless the settings have a `public` driver that a node would misread. Every node gets them. */
export async function publicDriverRefusal(
  cp: ControlPlane,
  { id: clusterId, nodes, addressSettings }: ClusterSettings,
): Promise<ApiFailure | null> {
  const modules = ByModuleSettings.safeParse(addressSettings).data?.modules ?? {};
  if (Object.values(modules).every((entry) => entry.public === undefined)) return null;
  const old = (await cp.reports.list(clusterId)).find(
    ({ id, value }) =>
      nodes.some((node) => node.id === id) && !understandsPublicSettings(value.report.agentVersion),
  );
  if (old === undefined) return null;
  const message = `${old.id} runs Mirrorfarm ${old.value.report.agentVersion}, but a public address in the address settings needs 0.7.0`;
  return failure("otherRelease", message, "upgrade Mirrorfarm on all nodes of the cluster first");
}
