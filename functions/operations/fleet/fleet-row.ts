/** A cluster's row in the fleet table, built from its own records without the event log. */

import { hash } from "node:crypto";
import { type ChannelView, FLEET } from "#model/contract/status/alerts.ts";
import type { FleetDoctor, FleetRow } from "#model/contract/status/fleet.ts";
import { pendingUpgrades } from "#model/jobs/pending-upgrades.ts";
import { OUTCOMES } from "#model/states/findings.ts";
import { HEALTH_RANK, isRedundant } from "#model/states/module-health.ts";
import { problemsOf } from "#model/states/problems.ts";
import { whyUnsupported } from "#model/states/supported-actions.ts";
import manifest from "../../../package.json" with { type: "json" };
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { readChannelViews } from "../alerts/channels.ts";
import {
  readRecordedChecks,
  recordedVerdicts,
  type Verdict,
} from "../preflight/recorded-verdict.ts";
import { statusFindings } from "../preflight/status-findings.ts";
import { summarize } from "../status/cluster-summary.ts";
import { byId, type ClusterStatus, readStatus, statusOf } from "../status/read-status.ts";
import { upgradeReports } from "../versions/upgrade-reports.ts";
import { backupSafeguard, rehearsalSafeguard } from "./mirror-safeguards.ts";

function alertsOf(views: readonly ChannelView[]): { channels: string[]; isFailing: boolean } {
  const receivers = views.filter(({ isHeartbeat }) => isHeartbeat !== true);
  const isFailing = receivers.some(({ lastAttempt }) => lastAttempt?.error != null);
  return { channels: receivers.map(({ id }) => id), isFailing };
}

/** Rows are stored without the channels of all clusters. The returned function adds them. */
export async function fleetChannelsAdder(cp: ControlPlane): Promise<(row: FleetRow) => FleetRow> {
  const fleet = alertsOf(await readChannelViews(cp, FLEET));
  return (row) => {
    if (row.safeguards === undefined || fleet.channels.length === 0) return row;
    const { channels, isFailing } = row.safeguards.alerts;
    const alerts = { channels, hasFleetChannel: true, isFailing: isFailing || fleet.isFailing };
    return { ...row, safeguards: { ...row.safeguards, alerts } };
  };
}

/** The health of a module that is not Protected has a reason already, so a Protected one goes first. */
function doctorOf(verdicts: readonly Verdict[]): FleetDoctor | undefined {
  const rank = ({ module, cause }: Verdict): number =>
    10 * OUTCOMES.indexOf(cause?.outcome ?? "green") +
    (isRedundant(module) ? -1 : HEALTH_RANK[module.health]);
  const [worst] = verdicts.toSorted((a, b) => rank(a) - rank(b));
  if (worst === undefined) return undefined;
  const { module, cause } = worst;
  if (cause === undefined) return { outcome: "green" };
  const text = isRedundant(module) ? `${cause.subject}: ${cause.text}` : module.why;
  return { outcome: cause.outcome, cause: `${module.id}: ${text}`.slice(0, 1000) };
}

function rowOf(
  cluster: ClusterRecord,
  { modules, nodes, reports }: ClusterStatus,
  nowMs: number,
  channels: readonly ChannelView[] = [],
): FleetRow {
  const mirrors = modules.filter(({ configuration }) => configuration.mode === "mirror");
  const versions = nodes.flatMap(({ agentVersion }) => agentVersion ?? []);
  const pending = pendingUpgrades(manifest.version, upgradeReports(cluster, reports));
  const whyNoPatch = whyUnsupported("patch", nodes);
  return {
    ...summarize(cluster.settings.id, [...nodes, ...modules]),
    moduleNames: modules.map(({ id }) => id),
    ...(pending.length > 0 && { pendingUpgrades: pending }),
    ...(whyNoPatch !== null && { whyNoPatch }),
    safeguards: {
      versions: [...new Set(versions)].sort(),
      backup: backupSafeguard(mirrors),
      rehearsal: rehearsalSafeguard(mirrors, nowMs),
      alerts: { ...alertsOf(channels), hasFleetChannel: false },
    },
  };
}

export async function readRow(cp: ControlPlane, cluster: ClusterRecord): Promise<FleetRow> {
  const clusterId = cluster.settings.id;
  const [status, checks, channels] = await Promise.all([
    readStatus(cp, clusterId, cluster),
    readRecordedChecks(cp, clusterId),
    readChannelViews(cp, cluster),
  ]);
  const doctor = doctorOf(recordedVerdicts(cp, cluster, status, checks));
  return { ...rowOf(cluster, status, cp.clock.nowMs(), channels), ...(doctor && { doctor }) };
}

/** Changes when the reports or the passing of time change the row. Reads only the reports. */
export async function readFingerprint(cp: ControlPlane, cluster: ClusterRecord): Promise<string> {
  const reports = byId(await cp.reports.list(cluster.settings.id));
  const nowMs = cp.clock.nowMs();
  const status = statusOf({ cluster, reports, nowMs });
  // Without the other records, some checks always fail, and would hide the first cause.
  const causes = status.modules.map((module) =>
    statusFindings({ settings: cluster.settings, module, nodes: status.nodes, nowMs }, null)
      .filter(({ outcome }) => outcome !== "green")
      .map(({ subject, outcome }) => [subject, outcome]),
  );
  const paths = status.modules.map(({ nodes }) => problemsOf(nodes).map(({ path }) => path));
  const inputs = [cluster.version, rowOf(cluster, status, nowMs), causes, paths];
  return hash("sha256", JSON.stringify(inputs), "base64url").slice(0, 12);
}

/** A row that is not backed by current records. */
export const asUnknown = ({ safeguards, doctor, ...row }: FleetRow, why: string): FleetRow => ({
  ...row,
  health: "Unknown",
  why,
  modules: row.moduleNames.length === 0 ? {} : { Unknown: row.moduleNames.length },
});

export const unreadableRow = (cluster: ClusterRecord): FleetRow =>
  asUnknown(
    rowOf(cluster, statusOf({ cluster, nowMs: 0 }), 0),
    "The cluster's status could not be read.",
  );
