/** The agent's endpoints for local commands and for load balancers. */

import type { PortCheck } from "../../cluster/checks/port-check.ts";
import { startProbe } from "../../modules/probe/probe-server.ts";
import { MachineDisks } from "../../tasks/machine/disk/machine-disks.ts";
import type { NodeTask } from "../../tasks/node-task.ts";
import { PackageHolds } from "../../tasks/packages/package-holds.ts";
import { Rehearsals } from "../../tasks/rehearsal/rehearsals.ts";
import type { Agent } from "../agent.ts";
import { agentMetrics } from "../agent-metrics.ts";
import { openLocalApi } from "../local-api.ts";
import { runNodeVerb } from "../node-verbs.ts";
import { reloadIdentity } from "./certificate.ts";
import { IS_SYSTEMD_SERVICE, log, type Runtime, reloadOf } from "./runtime.ts";

export function serveLocalApi(
  agent: Agent,
  runtime: Runtime,
  portCheck: PortCheck,
  tasks: readonly NodeTask[],
): ReturnType<typeof openLocalApi> {
  const rehearsals = tasks.find((task) => task instanceof Rehearsals);
  const machineDisks = tasks.find((task) => task instanceof MachineDisks);
  const { settings, identity } = runtime;
  const reload = reloadOf(runtime) ?? (() => process.emit("SIGHUP", "SIGHUP"));
  const holds = IS_SYSTEMD_SERVICE ? new PackageHolds(agent, reload) : null;
  return openLocalApi({
    stateDirectory: settings.stateDirectory,
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    report: () => agent.report(),
    reloadIdentity: () => reloadIdentity(runtime, agent.problems),
    onPackageHook: async () => await holds?.onHook(),
    checkPorts: async () => portCheck.run((await agent.report()).links),
    command: (moduleId, request) => agent.command(moduleId, request, "local"),
    rehearse: rehearsals && ((moduleId, request) => rehearsals.visit(moduleId, request)),
    grow: machineDisks && ((order) => machineDisks.grow(order)),
    verb: (request) => runNodeVerb(agent, request),
  });
}

export async function serveProbe(agent: Agent, { settings, identity }: Runtime): Promise<void> {
  if (settings.probe === null) return agent.probeLog.listen(null);
  const probe = await startProbe({
    ...settings.probe,
    answer: (moduleId) => agent.probe(moduleId),
    weight: (moduleId) => agent.weight(moduleId),
    onRequest: (moduleId, source) => agent.probeLog.record(moduleId, source),
    metrics: settings.hasMetrics ? agentMetrics(identity, () => agent.report()) : undefined,
  });
  if (!probe.ok) log(`E probe: ${probe.error}; load balancers will see this node as down`);
  agent.probeLog.listen(probe.ok ? probe.value.port : null);
}
