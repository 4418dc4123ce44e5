import type { LastServed, Predecessor } from "#model/contract/access/enrolment.ts";
import type { Versioned } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE, type ReportRecord } from "../../state/records.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";

/**
 * Describes the modules of the node's previous machine; null if there was none. Without this, a
 * replacement's empty disk would look like a node that never had data. A node's first machine joins
 * a mirror that its peer already serves in the same way.
 */
export async function predecessorOf(
  cp: Pick<ControlPlane, "records" | "clusters" | "incumbents" | "wanted" | "reports">,
  clusterId: string,
  nodeId: string,
): Promise<Predecessor | null> {
  const incumbent = await cp.incumbents.read(clusterId, nodeId);
  const cluster = await cp.clusters.read(EVERYWHERE, clusterId);
  const ranBeforeRecovery = cluster?.value.recovery?.nodes.some(({ id }) => id === nodeId) ?? false;
  // The generation becomes 1 when the node's first agent makes contact.
  const isFirst = (incumbent?.value.generation ?? 0) === 0 && !ranBeforeRecovery;
  const reports = await cp.reports.list(clusterId);
  const runs = (id: string): boolean =>
    reports.some(({ value }) =>
      value.report.modules.some(({ moduleId, state }) => moduleId === id && state !== "STOP"),
    );
  // A report would not do: the primary's agent restarts when its peer gets an address.
  const hasPrimary = async (id: string): Promise<boolean> =>
    (await witnessRows(cp.records).read(clusterId, id))?.value.primary != null;
  const modules: Predecessor["modules"] = [];
  const startedFarms: string[] = [];
  for (const { id, mode, nodes } of cluster?.value.modules ?? []) {
    if (!nodes.includes(nodeId)) continue;
    const isWanted = (await cp.wanted.read(clusterId, id))?.value.isWanted ?? runs(id);
    if (isFirst && !(isWanted && (await hasPrimary(id)))) continue;
    if (mode === "mirror")
      modules.push({ id, isWanted, lastServed: lastServedBy(reports, nodeId, id) });
    else if (isWanted) startedFarms.push(id);
  }
  return isFirst && modules.length === 0 ? null : { modules, startedFarms };
}

/** Allows for the interval between reports, and for the lag in a copy's `currentAtMs`. */
const REPORT_GAP_MS_MAX = 30_000;

/** Undefined unless the node was the mirror's last primary. The node confirms that by a vote. */
function lastServedBy(
  reports: readonly Versioned<ReportRecord>[],
  nodeId: string,
  moduleId: string,
): LastServed | undefined {
  const copies = reports.flatMap(({ id, value }) =>
    value.report.modules.flatMap((report) =>
      report.moduleId === moduleId ? { ...value, id, report } : [],
    ),
  );
  const own = copies.find(({ id }) => id === nodeId);
  if (own === undefined) return undefined;
  const { quorum, replication } = own.report;
  if (quorum?.historyId == null || replication?.identities === undefined) return undefined;
  const { epoch, historyId } = quorum;
  const isSuperseded = copies.some(({ report }) => (report.quorum?.epoch ?? 0) > epoch);
  // The peer received writes long after this report, whose disk identities would therefore also
  // match an outdated disk snapshot.
  const isStale = copies.some(({ report, offsetMs, receivedAtMs }) => {
    const currentAtMs = Math.min((report.replication?.currentAtMs ?? 0) + offsetMs, receivedAtMs);
    return currentAtMs > own.receivedAtMs + Math.max(own.quietMs ?? 0, REPORT_GAP_MS_MAX);
  });
  return isSuperseded || isStale
    ? undefined
    : { epoch, historyId, identities: replication.identities };
}
