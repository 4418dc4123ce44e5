/** Refuses what model/states/supported-actions.ts rules out, before any node is asked. */
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { whyNotInPlayground } from "#model/module/playground.ts";
import {
  type CapableNode,
  type ClusterAction,
  IN_PLAYGROUND,
  isPlayground,
  type ModuleAction,
  whyUnsupported,
  whyUnsupportedFor,
} from "#model/states/supported-actions.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { releaseRefusal } from "./release-refusal.ts";

const readNodes = async (cp: ControlPlane, clusterId: string): Promise<CapableNode[]> =>
  (await cp.reports.list(clusterId)).map(({ id, value }) => ({
    id,
    capabilities: value.report.capabilities,
  }));

const refusalFor = (reason: string | null): ApiFailure | null =>
  reason === null ? null : failure("refused", reason);

export const clusterActionRefusal = async (
  cp: ControlPlane,
  clusterId: string,
  action: ClusterAction,
): Promise<ApiFailure | null> => refusalFor(whyUnsupported(action, await readNodes(cp, clusterId)));

/** A module without a view has been removed meanwhile, which the caller reports. */
export const moduleActionRefusal = async (
  cp: ControlPlane,
  clusterId: string,
  action: ModuleAction,
  view: ModuleView | null,
): Promise<ApiFailure | null> =>
  (await releaseRefusal(cp, clusterId)) ??
  (view && refusalFor(whyUnsupportedFor(action, await readNodes(cp, clusterId), view)));

export async function playgroundRefusal(
  cp: ControlPlane,
  clusterId: string,
  config: ModuleConfig,
): Promise<ApiFailure | null> {
  const reason = whyNotInPlayground(config);
  if (reason === null || !isPlayground(await readNodes(cp, clusterId))) return null;
  return refusalFor(`${IN_PLAYGROUND}, so ${reason}`);
}
