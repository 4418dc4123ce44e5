/** Detects reports that newer evidence has invalidated before their time limit. */
import type { HeartbeatLink, ModuleReport } from "../contract/agent/report.ts";
import type { ModuleOnNode, WitnessView } from "../contract/status/snapshot.ts";
import type { NodeId, UnixMs } from "../shared/ids.ts";
import { isRunning, isServing } from "./lifecycle.ts";

export type Leadership = Pick<WitnessView, "epoch" | "primary"> & {
  readonly inSync: readonly NodeId[];
};

/** The witness record, or a serving node's newer epoch that the witness has yet to adopt. */
export function currentLeadership(
  witness: Leadership | null,
  nodes: readonly ModuleOnNode[],
): Leadership | null {
  let newest = witness;
  for (const { report, silent } of nodes) {
    if (silent || report?.quorum == null || !isServing(report.state)) continue;
    if (newest === null || report.quorum.epoch > newest.epoch) newest = report.quorum;
  }
  return newest;
}

/** STOP and WAIT claim no role, so they stay valid when the epoch changes. */
const claimsOldRole = (report: ModuleReport | null, epoch: number): boolean =>
  report?.quorum != null && isRunning(report.state) && report.quorum.epoch < epoch;

/** Marks reports that claim a role in an earlier epoch, so that no client shows them as current. */
export function markSuperseded(
  witness: Leadership | null,
  nodes: readonly ModuleOnNode[],
): ModuleOnNode[] {
  const epoch = currentLeadership(witness, nodes)?.epoch ?? 0;
  return nodes.map((node) =>
    !node.silent && claimsOldRole(node.report, epoch)
      ? { ...node, silent: true, superseded: true, problems: [] }
      : node,
  );
}

type LinkReport = {
  readonly nodeId: NodeId;
  readonly receivedAtMs: UnixMs;
  readonly links: readonly HeartbeatLink[];
};

/** A node's last report can arrive this long after its last heartbeat. */
const LAST_REPORT_MARGIN_MS = 1_200;

/**
 * True if `observer` has lost the heartbeats of `node`, and `node` has not reported since. A node
 * that is only partitioned from its peer reports the loss too, which makes it current again.
 */
export function isLostByPeer(node: LinkReport, observer: LinkReport): boolean {
  const links = observer.links.filter(({ peer }) => peer === node.nodeId);
  if (links.some(({ up }) => up) || observer.receivedAtMs <= node.receivedAtMs) return false;
  if (!node.links.some(({ peer, up }) => up && peer === observer.nodeId)) return false;
  const sinceHeartbeatMs = Math.min(...links.map(({ lastHeardMs }) => lastHeardMs ?? Infinity));
  return node.receivedAtMs < observer.receivedAtMs - sinceHeartbeatMs + LAST_REPORT_MARGIN_MS;
}
