import {
  agentSupports,
  isManagedRelease,
  unmanagedRemedy,
  unmanagedText,
} from "#model/contract/agent/capabilities.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

/** An agent before 0.5.0 may accept a request for a feature that it lacks, and run it wrongly. */
export async function releaseRefusal(
  cp: ControlPlane,
  clusterId: string,
  nodes: readonly string[],
): Promise<ApiFailure | null> {
  const old = (await cp.reports.list(clusterId)).find(
    ({ id, value }) => nodes.includes(id) && !isManagedRelease(value.report.agentVersion),
  );
  if (old === undefined) return null;
  const text = unmanagedText(old.id, old.value.report.agentVersion);
  return failure("conflict", text, unmanagedRemedy(old.id));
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
